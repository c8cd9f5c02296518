/* hookonce backup restore --only-copies: stores the copies and notes in the configured database,
 * which may be in use. */
#include "restore.h"

#include "admin/sinks.h"
#include "cli/cmd.h"
#include "command/backup/restore_in_place.sql.h"
#include "postgres/db_read_only.h"

#include <stdio.h>

/* Finds one of an application's tables. The caller frees the row, whose value is null without. */
static enum status examine_database(struct db *db, struct db_rows **application)
{
    int64_t has_table = 0;

    TRY(db_ready(db));
    TRY(db_require_writable(db));
    TRY(db_count(db, restore_has_notes_table_sql, NULL, &has_table));
    if (has_table == 0)
        return restore_fail(ST_REFUSED,
                            "the schema is too old: run hookonce migrate. Nothing was changed");
    return restore_query_objects(db, restore_application_table_sql, NULL, application);
}

static void print_overtaken(const struct db_rows *rows, int *steps)
{
    if (db_rows_count(rows) == 0)
        return;
    printf("%d. The routes have already got later events that may be about the same customers or "
           "objects as these. If one would set an old state, discard it with %s forward skip:\n",
           ++*steps, cmd_program());
    for (int row = 0; row < db_rows_count(rows); row++)
        printf("     %s\n", db_value(rows, row, DB_ONLY_COLUMN));
}

static enum status report(const struct restoration *r, struct db *db, const char *table)
{
    SCOPED(db_rows) *overtaken = NULL;
    int steps = 0;

    TRY(db_query(db, restore_overtaken_sql, NULL, &overtaken));
    restore_print_results(r, &steps);
    if (table != NULL)
        printf("%d. The database has an application's tables, such as %s, which have gone back "
               "too. So the forwards that it lacks are sent again, even if they were delivered. "
               "If a route without marks still has their effects, find them with %s forward list, "
               "and skip them.\n",
               ++steps, table, cmd_program());
    print_overtaken(overtaken, &steps);
    restore_print_resume(r, &steps);
    printf("%d. Take a new dump:\n     %s backup run\n", ++steps, cmd_program());
    return ST_OK;
}

/* The pause keeps new events behind the restored ones, and gives an operator time to check those.
 */
enum status restore_in_place(struct restoration *r, const struct conf *conf, struct db *db)
{
    SCOPED(db_rows) *application = NULL;
    char endpoints[RESTORE_ENDPOINTS_MAX], sinks[RESTORE_SINKS_MAX];
    struct restore_result adopted;
    int64_t paused;

    TRY(examine_database(db, &application));

    const char *table = db_value(application, 0, DB_ONLY_COLUMN);

    TRY(sinks_pause_restored(db, restore_sinks(conf, sinks), &r->actor, &paused));
    /* After a snapshot, nothing else may have noticed that the messages' ids have gone back. */
    TRY(restore_adopt(db, RESTORE_UNKNOWN, restore_endpoints(conf, endpoints), &adopted));
    TRY(restore_replay(r, conf, db, REPLAY_COUNTS | (table != NULL ? REPLAY_RESENDS_FORWARDS : 0)));
    TRY(db_query(db, restore_requeue_by_arrival_sql, NULL, NULL));
    return report(r, db, table);
}
