/* db_prepared.h: which statements are prepared in the server's session, for the files db*.c alone.
 * A pooler may hand the session to another client after each transaction. PgBouncer with
 * max_prepared_statements prepares in each session what the clients need: no name is missing. Any
 * other pooler passes the names on, so a session has the statements that any client prepared there.
 * Then a transaction first queries the session's names, until most sessions have them. */
#ifndef HOOKONCE_DB_PREPARED_H
#define HOOKONCE_DB_PREPARED_H

#include "db_session.h"

/* Lists the session's prepared statements. */
extern const char prepared_sql[];

/* Notes that a transaction begins. Returns whether the transaction may use names. A pooler closes
 * idle sessions, and a new session lacks the names: so after a pause they are queried again. */
bool prepared_begin(struct db *db) MUST_CHECK;
/* Returns whether the session's names must be queried before this statement is sent. Call
 * prepared_unconfirmed for each statement of a transaction: one query serves all. */
bool prepared_unconfirmed(struct db *db, const char *sql) MUST_CHECK;
/* Records the result of prepared_sql. */
void prepared_update(struct db *db, const PGresult *names);

/* Returns the entry of a statement that was used before. NULL: send the text unprepared. A
 * statement is prepared on its second use, so a process of one transaction pays nothing. */
struct prepared *prepared_recall(struct db *db, const char *sql) MUST_CHECK;
/* Gives a name to a statement that is about to be prepared. */
void prepared_name(struct db *db, struct prepared *prepared);
/* For a new connection to the same server: keeps only which statements were used. */
void prepared_forget_names(struct db *db);

/* Returns whether a transaction failed because a name was missing, or existed already. Then send
 * the transaction again: it will query the names, or use none. */
bool prepared_name_failed(struct db *db) MUST_CHECK;

/* Has a statement prepared on its first use, instead of its second. */
void prepared_expect(struct db *db, const char *sql);

#endif
