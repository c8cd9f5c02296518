/* Compares the restored database with the former one, and prints the remaining steps. */
#include "restore.h"

#include "cli/cmd.h"
#include "cli/installed.h"
#include "command/backup/restore.sql.h"
#include "common/text.h"
#include "conf/tenant.h"
#include "outbox/review_reasons.h"

#include <inttypes.h>
#include <stdio.h>
#include <string.h>

enum { SHOWN_MAX = 20, TEXT_MAX = 1024 };

struct report {
    const struct restoration *r;
    struct db *restored;
    int step;
    bool has_former;                 /* the former database still exists */
    bool is_whole;                   /* it could be read */
    int64_t events, erased, actions; /* that only it has */
};

/* One kind of thing that the former database has, and the restored one lacks. */
struct comparison {
    const char *cursor;  /* declares the cursor "former", whose rows are JSON objects */
    const char *lacking; /* returns a line for each object of an array that is lacking */
    const char *title;
};

static void print_clean(const char *indent, const char *text)
{
    char clean[TEXT_MAX];

    text_clean(clean, sizeof(clean), text, sizeof(clean), 0);
    printf("%s%s\n", indent, clean);
}

/* Sets *is_last after the cursor's end. */
static enum status compare_batch(struct report *t, struct db *former, const struct comparison *c,
                                 int64_t *count, bool *is_last)
{
    SCOPED(db_rows) *batch = NULL, *lines = NULL;
    SCOPED(buf) array = BUF(INT_MAX);
    struct db_params params = {0};

    TRY(db_query(former, "FETCH 5000 FROM former", NULL, &batch));
    *is_last = db_rows_count(batch) == 0;
    buf_text(&array, "[");
    for (int row = 0; row < db_rows_count(batch); row++)
        buf_format(&array, "%s%s", row > 0 ? "," : "", db_value(batch, row, DB_ONLY_COLUMN));
    buf_text(&array, "]");
    TRY(buf_status(&array, ST_NOMEM));
    db_text(&params, array.data);
    TRY(restore_query(t->r, t->restored, c->lacking, &params, &lines));
    for (int row = 0; row < db_rows_count(lines); row++, ++*count) {
        if (*count == 0)
            printf("\n%s:\n", c->title);
        if (*count < SHOWN_MAX || t->r->lists_all)
            print_clean("  ", db_value(lines, row, DB_ONLY_COLUMN));
    }
    return ST_OK;
}

static enum status compare_all(struct report *t, struct db *former, const struct comparison *c,
                               int64_t *count)
{
    TRY(db_script(former, restore_without_indexes_sql));
    TRY(db_query(former, SQL(restore_set_retention, .seconds = INT(t->r->site.keep_receipts)),
                 NULL));
    TRY(restore_query(t->r, former, c->cursor, NULL, NULL));
    for (bool is_last = false; !is_last;)
        TRY(compare_batch(t, former, c, count, &is_last));
    return ST_OK;
}

static enum status compare_former(struct report *t, struct db **former, const struct comparison *c,
                                  int64_t *count)
{
    static const struct db_limits limits = {0};

    TRY(restore_open(t->r, t->r->record.former, former));
    TRY(db_begin(*former, &limits));
    return db_end(*former, compare_all(t, *former, c, count));
}

/* A damaged table is no failure of the restore, and the others may still be readable. */
static void compare(struct report *t, const struct comparison *c, int64_t *count)
{
    SCOPED(db) *former = NULL;
    const enum status status = compare_former(t, &former, c, count);

    if (*count > SHOWN_MAX && !t->r->lists_all)
        printf("  and %" PRId64 " more\n", *count - SHOWN_MAX);
    if (status == ST_OK)
        return;
    t->is_whole = false;
    printf("\n%s cannot all be listed:\n", c->title);
    if (status == ST_NOMEM)
        puts("  out of memory");
    else
        print_clean("  ", db_error(db_error(former)[0] != '\0' ? former : t->restored));
}

static enum status compare_databases(struct report *t)
{
    static const struct comparison events = {restore_former_events_sql,
                                             SQL_TEXT(restore_lacking_events),
                                             "Events that only the former database has"},
                                   erased = {restore_former_erased_sql,
                                             SQL_TEXT(restore_lacking_erasures),
                                             "Events that are erased only in the former database"},
                                   actions = {restore_former_actions_sql,
                                              SQL_TEXT(restore_lacking_actions),
                                              "Skips, pauses and erasures since the dump"};
    int64_t count = 0;

    TRY(db_count(t->restored, SQL(restore_exists, .name = TEXT(t->r->record.former)), &count));
    t->has_former = t->is_whole = count > 0;
    if (!t->has_former)
        return ST_OK;
    compare(t, &events, &t->events);
    compare(t, &erased, &t->erased);
    compare(t, &actions, &t->actions);
    if (t->is_whole && t->events == 0)
        puts("\nThe restored database has every event of the former one.");
    return ST_OK;
}

static void print_step(struct report *t, const char *text)
{
    printf("%d. %s\n", ++t->step, text);
}

/* Prints a command that has one word from a database. */
static void print_command(const char *program, const char *start, const char *word, const char *end)
{
    SCOPED(buf) line = BUF(TEXT_MAX);

    buf_format(&line, "%s %s", program, start);
    if (word != NULL)
        text_shell_word(&line, word);
    buf_text(&line, end);
    if (!buf_failed(&line))
        print_clean("     ", line.data);
}

/* A section with tenants cannot be reconciled as a whole. */
static const struct restore_section *section_of(const struct restore_site *site,
                                                const char *endpoint)
{
    static const struct restore_section unknown = {.recovery = RECOVERY_NONE};

    for (size_t i = 0; i < ARRAY_LEN(site->sections) && site->sections[i].name[0] != '\0'; i++) {
        if (tenant_same_section(site->sections[i].name, endpoint) &&
            site->sections[i].has_tenants == (tenant_of(endpoint) != NULL))
            return &site->sections[i];
    }
    return &unknown;
}

enum { REVIEW, ENDPOINT, SINCE, UNTIL, HAD_NO_EVENT };

static void print_reconcile(const struct db_rows *reviews, int row)
{
    char options[TEXT_MAX];

    snprintf(options, sizeof(options), " --all %s %s",
             db_true(reviews, row, HAD_NO_EVENT) ? "--from" : "--since",
             db_value(reviews, row, SINCE));
    print_command(cmd_program(), "reconcile ", db_value(reviews, row, ENDPOINT), options);
}

static void print_recovery(struct report *t, const struct db_rows *reviews, int row)
{
    const char *endpoint = db_value(reviews, row, ENDPOINT), *since = db_value(reviews, row, SINCE),
               *review = db_value(reviews, row, REVIEW);
    const struct restore_section *section = section_of(&t->r->site, endpoint);
    const bool can_fetch = section->recovery == RECOVERY_RECONCILE && since != NULL;
    char name[CONF_ENDPOINT_MAX + 1], period[2 * TEXT_TIME_MAX + 16], text[TEXT_MAX];

    text_clean(name, sizeof(name), endpoint, sizeof(name), 0);
    snprintf(period, sizeof(period), "%s%s until %s", since != NULL ? " from " : "",
             since != NULL ? since : "", db_value(reviews, row, UNTIL));
    if (section->recovery == RECOVERY_UNSAFE) {
        snprintf(text, sizeof(text),
                 "Check which events of %s%s your application lacks. Do not fetch them all, "
                 "because the front has passed some to the route. Then resolve the review:",
                 name, period);
        print_step(t, text);
        print_command(cmd_program(), "review resolve ", review, " --note checked");
        return;
    }
    if (can_fetch && section->missing_keys[0] == '\0') {
        snprintf(text, sizeof(text),
                 "Fetch the events that %s lacks, which resolves its review:", name);
        print_step(t, text);
        print_reconcile(reviews, row);
        return;
    }
    snprintf(text, sizeof(text),
             "Have the provider of %s resend its events%s%s. Then resolve the review:", name,
             period, can_fetch ? "" : ", which hookonce cannot fetch");
    print_step(t, text);
    print_command(cmd_program(), "review resolve ", review, " --note resent");
    if (can_fetch) {
        printf("   Or add %s to the endpoint in " BACKUP_CONF
               ", and fetch them, which resolves the review:\n",
               section->missing_keys);
        print_reconcile(reviews, row);
    }
}

static void print_former_steps(struct report *t)
{
    char guide[CONF_PATH_MAX];

    if (t->events > 0) {
        print_step(t, "List the events that are still missing:");
        print_command(cmd_program(), "backup compare", NULL, "");
        printf(
            "   To send them from the former database, see \"Recover events without reconcile\" in %s\n",
            installed_guide(RESTORE_GUIDE, guide));
    }
    if (!t->is_whole)
        print_step(
            t,
            "Repeat any skip, pause or erase --unprocessed since the dump. hookonce may have no record of them.");
    else if (t->actions > 0)
        print_step(
            t,
            "Repeat any skip or erase --unprocessed that is listed above. The pauses that were in force are kept.");
}

/* erase keeps an event until it is sent, so this step follows the end of the pauses. */
static void print_erasure_step(struct report *t)
{
    if (t->is_whole && t->erased == 0 && t->actions == 0)
        return;
    print_step(
        t,
        "Once the missing events have arrived and been sent, repeat every erase since the dump, and any command that it prints.");
    puts(
        "   While it reports records as \"not processed or sent yet\", wait and run it again, or the new dump will have them.");
}

static enum status print_steps(struct report *t)
{
    SCOPED(db_rows) *reviews = NULL, *paused = NULL;
    char guide[CONF_PATH_MAX];

    TRY(restore_query(t->r, t->restored, SQL(restore_reviews, .reason = TEXT(REVIEW_RESTORE_GAP)),
                      &reviews));
    TRY(restore_query(t->r, t->restored, restore_own_pauses_sql, NULL, &paused));
    puts("\nRemaining steps:");
    for (int row = 0; row < db_rows_count(reviews); row++)
        print_recovery(t, reviews, row);
    print_former_steps(t);
    if (db_number(paused, 0, DB_ONLY_COLUMN) > 0) {
        print_step(
            t,
            "Resume the forwards and sinks. They will repeat what they have sent since the dump:");
        print_command(cmd_program(), "backup resume", NULL, "");
        printf(
            "   A route with marks, such as those of once(), skips those events. Any other applies them twice, so first read \"Before you resume\" in %s\n",
            installed_guide(RESTORE_GUIDE, guide));
    }
    print_erasure_step(t);
    print_step(t, "Take a new dump:");
    print_command(cmd_program(), "backup run", NULL, "");
    if (t->has_former) {
        print_step(t, t->is_whole && t->events == 0
                          ? "Drop the former database:"
                          : "Drop the former database, but only once no event is missing:");
        print_command("sudo -u " BACKUP_ADMIN, "dropdb ", t->r->record.former, "");
    }
    return ST_OK;
}

static enum status report(struct report *t)
{
    TRY(restore_open(t->r, t->r->site.place.dbname, &t->restored));
    TRY(compare_databases(t));
    return print_steps(t);
}

enum status restore_report(void *restoration)
{
    struct report t = {.r = restoration};
    enum status status;

    status = report(&t);
    status = restore_db_result(t.restored, status);
    db_free(t.restored);
    return status;
}
