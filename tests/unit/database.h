/* What the tests of the database layers share: each test gets a migrated database of its own, on
 * the server that DATABASE_URL names. */
#ifndef HOOKONCE_TESTS_DATABASE_H
#define HOOKONCE_TESTS_DATABASE_H

#include "postgres/db.h"
#include "provider/event.h"

/* Returns the connection string of the test's database, which the first call creates. */
const char *test_conninfo(void);
/* Returns a new session in that database, also in a child process. */
struct db *test_session(void);
/* The number that a query gives. */
long test_number(struct db *db, const char *sql);
/* The text that a query gives, in a buffer that the next call overwrites. */
const char *test_text(struct db *db, const char *sql);
/* Runs statements that must succeed. */
void test_run(struct db *db, const char *sql);
/* An event from a text, signed and verified. Released by the caller before the next one. */
void test_event(const char *text, struct event *event);
/* Milliseconds that a test may spend on one piece of database work. */
#define TEST_BUDGET_MS 20000

#endif
