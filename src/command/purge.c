#include "admin/purge.h"
#include "cli/cmd.h"
#include "common/clock.h"
#include "common/stop.h"
#include "common/text.h"
#include "index_progress.h"
#include "reconcile/reconcile.h"

#include <inttypes.h>
#include <stdio.h>
#include <unistd.h>

#define DAY_MS INT64_C(86400000)
enum {
    BAR_MS = 200,
    LINE_MS = 10000, /* between two lines of progress without a terminal */
};

enum { BLOCKS = PURGE_AGES, FORCE };
static const struct cmd_option options[] = {
    [PURGE_PAYLOADS] = {"payload", "TIME", "retention of processed payloads", CMD_TIME, "30d"},
    [PURGE_KEYS] = {"keys", "TIME", "retention of processed receipts", CMD_TIME, "400d"},
    [PURGE_DEAD_LETTERS] = {"resting", "TIME",
                            "discard and redact older dead letters (default: keep)", CMD_TIME,
                            .also = "dead", .newer = "dead-lettered"},
    [PURGE_MESSAGES] = {"outbox", "TIME", "retention of delivered messages (default: keep)",
                        CMD_TIME},
    [PURGE_REVIEWS] = {"reviews", "TIME", "retention of resolved reviews (default: keep)",
                       CMD_TIME},
    [PURGE_RESPONSES] = {"answers", "TIME", "retention of response counts", CMD_TIME, "60d",
                         .newer = "responses"},
    [BLOCKS] = {"blocks", "N", "table blocks per transaction", CMD_NUMBER, "64", 1, 100000},
    [FORCE] = {"force", NULL, "allow --keys below the 30d redelivery window"},
    {0},
};

static enum status purge_check(struct command *c)
{
    if (c->number[PURGE_PAYLOADS] > c->number[PURGE_KEYS])
        return cmd_fail(ST_USAGE, "--keys must be at least --payload");
    if (c->number[PURGE_KEYS] < RECONCILE_KEYS_DAYS * DAY_MS && c->value[FORCE] == NULL)
        return cmd_fail(ST_USAGE,
                        "--keys below %dd: a late redelivery would be processed as a new event; "
                        "use --force to override",
                        RECONCILE_KEYS_DAYS);
    return ST_OK;
}

struct progress {
    int64_t began, shown; /* clock_ms */
    bool bar, hidden;
};

/* "[#########           ]  45 %  12000 blanked, 300 deleted, 1m 3s left" */
static void show_progress(const struct purge *p, void *context)
{
    struct progress *progress = context;
    int64_t now = clock_ms(), done = p->batches_done;
    int percent = (int)(done * 100 / p->batches);
    int64_t left = done == 0 ? 0 : (now - progress->began) * (p->batches - done) / done / 1000;
    bool bar = progress->bar, last = bar && (done == p->batches || stop_requested());
    char age[TEXT_AGE_MAX];

    if (progress->hidden || (!last && now - progress->shown < (bar ? BAR_MS : LINE_MS)))
        return;
    progress->shown = now;
    if (bar)
        printf("\r[%-30.*s]", percent * 30 / 100, "##############################");
    printf(" %3d %%  %" PRId64 " redacted, %" PRId64 " deleted, %s left%s%s", percent,
           p->counts[PURGED_PAYLOADS], p->counts[PURGED_RECEIPTS], text_age(left, age),
           bar ? "   " : "", bar && !last ? "" : "\n");
    fflush(stdout);
}

static void print_counts(const struct purge *p, const char *would)
{
    const int64_t *count = p->counts;

    if (p->seconds[PURGE_DEAD_LETTERS] != PURGE_NEVER)
        printf("%" PRId64 " dead-lettered receipts %sdiscarded\n", count[PURGED_DEAD_LETTERS],
               would);
    if (p->seconds[PURGE_MESSAGES] != PURGE_NEVER)
        printf("%" PRId64 " messages %sredacted or deleted\n", count[PURGED_MESSAGES], would);
    if (count[PURGED_UNTAKEN] > 0)
        printf("%" PRId64 " messages without a destination %sredacted or deleted\n",
               count[PURGED_UNTAKEN], would);
    if (p->seconds[PURGE_REVIEWS] != PURGE_NEVER)
        printf("%" PRId64 " reviews %sdeleted\n", count[PURGED_REVIEWS], would);
    if (count[PURGED_VARIANTS] > 0)
        printf("%" PRId64 " variants %sredacted or deleted\n", count[PURGED_VARIANTS], would);
    if (p->pending_variants > 0)
        printf("%" PRId64 " variants kept until their review is resolved: see hookonce variants\n",
               p->pending_variants);
    printf("%" PRId64 " payloads %sredacted, %" PRId64 " receipts %sdeleted\n",
           count[PURGED_PAYLOADS], would, count[PURGED_RECEIPTS], would);
}

static enum status purge(struct command *c)
{
    struct progress progress = {clock_ms(), clock_ms(), isatty(STDOUT_FILENO) != 0,
                                c->site != NULL};
    struct purge p = {.conf = c->conf,
                      .batch_blocks = (int)c->number[BLOCKS],
                      .logs_options = c->value[PURGE_PAYLOADS] != NULL, /* for doctor */
                      .progress = show_progress,
                      .context = &progress,
                      .index_progress = isatty(STDERR_FILENO) != 0 ? index_progress : NULL};
    enum status status;

    for (int age = 0; age < PURGE_AGES; age++)
        p.seconds[age] = options[age].usual != NULL || c->value[age] != NULL ? c->number[age] / 1000
                                                                             : PURGE_NEVER;
    if (c->dry_run) {
        status = purge_preview(c->db, &p);
        if (status == ST_OK)
            print_counts(&p, "would be ");
        return status;
    }
    stop_install();
    status = purge_run(c->db, &p, cmd_actor(c, NULL));
    print_counts(&p, "");
    if (status == ST_OK && p.batches_done < p.batches)
        status = cmd_fail(ST_REFUSED, "purge was interrupted: run it again to continue");
    return status;
}

const struct cmd cmd_purge = {
    .name = "purge",
    .summary = "redact or delete data past its retention period",
    .text = "Payloads are redacted first. Receipts are kept longer, so that late redeliveries\n"
            "are still recognized as duplicates. Messages without a destination are deleted\n"
            "after --keys. Safe under live traffic and to interrupt.",
    .options = options,
    .needs = CMD_URL | CMD_DB | CMD_DRY,
    .seconds = PURGE_STEP_MS / 1000,
    .check = purge_check,
    .run = purge,
    .run_sites = cmd_sites_table,
};
