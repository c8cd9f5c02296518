/* Resolves the reviews of a restore that lacks no event, and prints the remaining steps. */
#include "restore.h"

#include "cli/cmd.h"
#include "cli/installed.h"
#include "command/backup/restore.sql.h"
#include "common/text.h"
#include "outbox/review_reasons.h"

#include <inttypes.h>
#include <stdarg.h>
#include <stdio.h>
#include <unistd.h>

enum { TEXT_MAX = 1024 };

void restore_note_gap(struct restoration *r, const char *format, ...)
{
    va_list args;

    if (r->gap_reason[0] != '\0')
        return;
    va_start(args, format);
    vsnprintf(r->gap_reason, sizeof(r->gap_reason), format, args);
    va_end(args);
}

static enum status check_other_hosts(struct restoration *r, struct db *db)
{
    enum { LISTENS, HOST };
    SCOPED(db_rows) *rows = NULL;
    char host[64] = "";

    gethostname(host, sizeof(host) - 1);
    TRY(restore_query(r, db,
                      SQL(restore_other_hosts, .host = TEXT(host),
                          .since = INT(r->dumped_at - RESTORE_EVIDENCE_SECONDS)),
                      &rows));
    if (db_value(rows, 0, HOST) != NULL)
        restore_note_gap(r, "the host %s has received events too", db_value(rows, 0, HOST));
    if (db_true(rows, 0, LISTENS))
        restore_note_gap(r, "PostgreSQL's listen_addresses lets other hosts store events too");
    return ST_OK;
}

/* A former database that cannot be read proves nothing either way. */
static enum status check_former(struct restoration *r, struct db *db)
{
    SCOPED(db_rows) *events = NULL, *lacking = NULL;
    SCOPED(db) *former = NULL;

    if (r->record.former[0] == '\0' || restore_open(r, r->record.former, &former) != ST_OK ||
        restore_query(r, former, SQL(restore_former_events, .since = INT(r->dumped_at)), &events) !=
            ST_OK)
        return ST_OK;
    TRY(restore_query(
        r, db, SQL(restore_lacking_events, .keys = TEXT(db_value(events, 0, DB_ONLY_COLUMN))),
        &lacking));
    r->results.only_in_former = db_number(lacking, 0, DB_ONLY_COLUMN);
    if (r->results.only_in_former > 0)
        restore_note_gap(r, "the former database has events without a copy");
    return ST_OK;
}

static enum status conclude(struct restoration *r, struct db *db)
{
    TRY(check_former(r, db));
    TRY(check_other_hosts(r, db));
    if (r->gap_reason[0] != '\0')
        return ST_OK;
    return restore_query(
        r, db, SQL(restore_resolve, .reason = TEXT(REVIEW_RESTORE_GAP), .since = INT(r->dumped_at)),
        NULL);
}

static const char *plural(int64_t count)
{
    return count == 1 ? "" : "s";
}

static void print_results(const struct restoration *r)
{
    const struct restore_results *results = &r->results;

    printf("%" PRId64 " event%s since the dump came back", results->returned,
           plural(results->returned));
    if (r->gap_reason[0] == '\0')
        puts(", and none is missing.");
    else
        printf(". Others may be missing, because %s.\n", r->gap_reason);
    if (results->without_effect > 0)
        printf("The handlers' effects of %" PRId64 " event%s are lost, because erase or purge had "
               "removed the content.\n",
               results->without_effect, plural(results->without_effect));
}

/* Prints a command that has one word from a database. */
static void print_command(const char *start, const char *word)
{
    SCOPED(buf) line = BUF(TEXT_MAX);

    buf_text(&line, start);
    text_shell_word(&line, word);
    if (!buf_failed(&line))
        printf("     %s\n", line.data);
}

static void print_resume(const struct restoration *r, bool has_gaps, const char *guide)
{
    printf("Resume the forwards and sinks:\n     %s backup resume\n", cmd_program());
    if (has_gaps)
        printf("   A route without marks may apply some events twice, so first read \"If events "
               "may be missing\" in %s\n",
               guide);
    if (r->results.unknown_forwards > 0)
        printf("   The database lacks %" PRId64 " forward%s that hookonce has delivered since the "
               "dump, as after a backfill. Check with %s forward list that none is sent again.\n",
               r->results.unknown_forwards, plural(r->results.unknown_forwards), cmd_program());
    if (r->results.unknown_messages > 0)
        printf("   Handlers have sent %" PRId64
               " message%s since the dump that the database lacks. "
               "Unless it has an idempotency_key, each is sent again with a new id. To prevent "
               "that, first find it with %s outbox list, and skip it.\n",
               r->results.unknown_messages, plural(r->results.unknown_messages), cmd_program());
}

static enum status print_steps(const struct restoration *r, struct db *db)
{
    SCOPED(db_rows) *reviews = NULL, *paused = NULL;
    char guide[CONF_PATH_MAX], time[TEXT_TIME_MAX];
    int step = 0;

    TRY(restore_query(r, db, SQL(restore_reviews, .reason = TEXT(REVIEW_RESTORE_GAP)), &reviews));
    TRY(restore_query(r, db, restore_own_pauses_sql, NULL, &paused));
    installed_guide(RESTORE_GUIDE, guide);
    puts("\nRemaining steps:");
    if (r->results.spooled > 0)
        printf("%d. Get %" PRId64 " request%s out of the spool, as %s causes advises.\n", ++step,
               r->results.spooled, plural(r->results.spooled), cmd_program());
    if (r->results.stranded > 0)
        printf("%d. Correct the cause, and run %s backup restore --again. Otherwise the next dump "
               "deletes the only copy of %" PRId64 " request%s.\n",
               ++step, cmd_program(), r->results.stranded, plural(r->results.stranded));
    if (r->results.only_in_former > 0)
        printf("%d. Send the %" PRId64 " event%s that only the former database has: see \"Recover "
               "events from the former database\" in %s\n",
               ++step, r->results.only_in_former, plural(r->results.only_in_former), guide);
    for (int row = 0; row < db_rows_count(reviews); row++)
        printf("%d. %s\n", ++step, db_value(reviews, row, DB_ONLY_COLUMN));
    if (db_number(paused, 0, DB_ONLY_COLUMN) > 0) {
        printf("%d. ", ++step);
        print_resume(r, db_rows_count(reviews) > 0, guide);
    }
    printf("%d. Repeat every erase since %s, because the dump still has that data. Then take a new "
           "dump:\n     %s backup run\n",
           ++step, r->dumped_at != 0 ? text_utc(r->dumped_at, time) : "the dump began",
           cmd_program());
    if (r->record.former[0] != '\0') {
        printf("%d. Drop the former database%s:\n", ++step,
               db_rows_count(reviews) > 0 ? ", but only once no event is missing" : "");
        print_command("sudo -u " BACKUP_ADMIN " dropdb ", r->record.former);
    }
    return ST_OK;
}

static enum status report(struct restoration *r, struct db **db)
{
    TRY(restore_open(r, r->site.place.dbname, db));
    if (r->results.are_known) {
        TRY(conclude(r, *db));
        print_results(r);
    }
    return print_steps(r, *db);
}

enum status restore_report(void *restoration)
{
    SCOPED(db) *db = NULL;
    const enum status status = report(restoration, &db);

    return restore_db_result(db, status);
}
