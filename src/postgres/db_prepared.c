#include "db_prepared.h"

#include "common/clock.h"
#include "common/digest.h"
#include "common/version.h"

#include <inttypes.h>
#include <stdio.h>
#include <string.h>

#define PREFIX "hookonce_"

enum {
    /* A pooler has several server sessions, and each may lack a name. After so many consecutive
       queries have found it, it is assumed to be in all of them. The number is large, because a
       process may get the same few sessions for a long time. */
    CONFIRMED = 64,
    QUIET_MS = 1000 /* behind a pooler, the names are queried again after a longer pause */
};

/* Uses no operator: the search_path may still be another program's. */
const char prepared_sql[] = "SELECT name FROM pg_catalog.pg_prepared_statements";

/* Names a statement by a hash of the text: equal names stand for equal statements in every
 * process. The release counts too, because another one may give the same text other parameters, and
 * a pooler's sessions outlast an upgrade. */
static size_t name_by_text(struct prepared *prepared)
{
    return (size_t)snprintf(prepared->name, sizeof(prepared->name), PREFIX "%016" PRIx64,
                            digest_quick(prepared->sql) ^ digest_quick(HOOKONCE_VERSION));
}

static struct prepared *find_prepared(struct db *db, const char *sql)
{
    struct prepared *prepared = db->prepared, *end = prepared + db->prepared_count;

    while (prepared < end && prepared->sql != sql)
        prepared++;
    return prepared < end ? prepared : NULL;
}

/* Records a statement on its first use. Returns NULL when there is no more room. */
static struct prepared *note_prepared(struct db *db, const char *sql)
{
    if (db->prepared_count == SESSION_STATEMENTS)
        return NULL;
    db->prepared[db->prepared_count] = (struct prepared){.sql = sql};
    return &db->prepared[db->prepared_count++];
}

/* The pooler may have opened sessions that lack the names. Lowering the counts below CONFIRMED
 * makes the next transactions query the names again. */
static void limit_confirmations(struct db *db, int most)
{
    for (struct prepared *prepared = db->prepared; prepared < db->prepared + db->prepared_count;
         prepared++) {
        if (prepared->confirmations > most)
            prepared->confirmations = most;
    }
}

bool prepared_begin(struct db *db)
{
    int64_t now = clock_ms();

    if (now - db->begun > QUIET_MS)
        limit_confirmations(db, CONFIRMED - 1);
    db->begun = now;
    db->names_queried = false;
    return !db->unprepared;
}

void prepared_expect(struct db *db, const char *sql)
{
    if (find_prepared(db, sql) == NULL)
        (void)note_prepared(db, sql);
}

bool prepared_unconfirmed(struct db *db, const char *sql)
{
    const struct prepared *prepared;

    if (!db->shared)
        return false;
    prepared = find_prepared(db, sql);
    /* a statement that occurs twice in this transaction is prepared on its second use */
    if (prepared == NULL)
        prepared = note_prepared(db, sql);
    return prepared != NULL && (prepared->confirmations < CONFIRMED || prepared->name[0] == '\0');
}

void prepared_update(struct db *db, const PGresult *names)
{
    int count = db->pq->PQntuples(names), row;

    db->names_queried = true;
    for (struct prepared *prepared = db->prepared; prepared < db->prepared + db->prepared_count;
         prepared++) {
        name_by_text(prepared);
        for (row = 0; row < count; row++) {
            if (strcmp(db->pq->PQgetvalue(names, row, DB_ONLY_COLUMN), prepared->name) == 0)
                break;
        }
        if (row == count)
            prepared->name[0] = '\0';
        prepared->confirmations =
            row == count ? 0 : prepared->confirmations + (prepared->confirmations < CONFIRMED);
    }
}

struct prepared *prepared_recall(struct db *db, const char *sql)
{
    struct prepared *prepared = find_prepared(db, sql);

    db->warm = true;
    if (prepared == NULL)
        (void)note_prepared(db, sql);
    return prepared;
}

void prepared_name(struct db *db, struct prepared *prepared)
{
    size_t len = name_by_text(prepared);

    prepared->parses++;
    /* PgBouncer notes a name even if the server skips the Parse: a second try needs a new one */
    if (!db->shared && prepared->parses > 1)
        snprintf(prepared->name + len, sizeof(prepared->name) - len, "_%u", prepared->parses);
}

void prepared_forget_names(struct db *db)
{
    for (int i = 0; i < db->prepared_count; i++)
        db->prepared[i] = (struct prepared){.sql = db->prepared[i].sql};
}

bool prepared_name_failed(struct db *db)
{
    if (db->unprepared || db->conn == NULL ||
        (!db_failed_with(db, "26000") && !db_failed_with(db, "42P05")))
        return false;
    /* stop preparing when the name is the pooler's own, or when querying the names did not help */
    if (strstr(db->failure.message, PREFIX) == NULL || db->names_queried)
        db->unprepared = true;
    db->shared = true;
    limit_confirmations(db, 0);
    return true;
}
