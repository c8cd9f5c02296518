/* hookonce forward NAME: backfills a forward with stored events. */
#include "admin/backfill.h"
#include "cli/names.h"
#include "conf/tenant.h"
#include "forward_verbs.h"
#include "progress.h"

#include <inttypes.h>
#include <stdio.h>

enum { REASON, SKIP };
static const struct cmd_option options[] = {
    [REASON] = {"note", "TEXT", "the reason, for the audit log"},
    [SKIP] = {"skip", NULL, "send nothing, and record the events as skipped"},
    {0},
};

static enum status forward_check(struct command *c)
{
    if (c->count != 1)
        return cmd_fail(
            ST_USAGE,
            "forward needs one name, or a subcommand such as list: see hookonce forward --help");
    if (c->since == 0)
        return cmd_fail(ST_USAGE, "forward needs --since TIME, such as --since 2h");
    if (c->value[SKIP] != NULL && (c->value[REASON] == NULL || c->value[REASON][0] == '\0'))
        return cmd_fail(ST_USAGE,
                        "forward --skip needs --note TEXT: the reason, for the audit log");
    return ST_OK;
}

static enum status check_sink(const struct command *c, const struct conf_sink *sink)
{
    if (sink == NULL || tenant_of(c->args[0]) != NULL)
        return names_fail(ST_REFUSED, NAMES_FORWARD, c->conf, c->args[0]);
    if (sink->wrong != NULL)
        return cmd_fail(ST_CONF, "%s", sink->wrong);
    if (sink->forwarded == NULL)
        return cmd_fail(ST_REFUSED, "no endpoint forwards to %s: add forward = %s to one",
                        sink->name, sink->name);
    if (sink->forwarded->wrong != NULL)
        return cmd_fail(ST_CONF, "%s", sink->forwarded->wrong);
    return ST_OK;
}

static void print_excluded(int64_t count, const char *why)
{
    if (count > 0)
        printf("%" PRId64 " excluded: %s\n", count, why);
}

static enum status confirm_and_apply(struct command *c, struct backfill *backfill)
{
    struct description d;
    enum status status;

    describe_backfill(c->db, backfill, &d);
    print_excluded(backfill->existing, "already forwarded");
    print_excluded(backfill->purged, "purged or erased");
    print_excluded(backfill->superseded, "superseded by a newer event");
    cmd_notes(&d);
    if (backfill->missing == 0) {
        printf("nothing to %s\n", d.words->verb);
        return ST_OK;
    }
    if (!cmd_confirmed(c, backfill->missing, "event", d.words->effect, &status))
        return status;
    status = backfill_apply(c->db, backfill, cmd_actor(c, c->value[REASON]));
    printf("%" PRId64 " %s for %s\n", backfill->created, d.words->done, backfill->sink->name);
    return status;
}

static enum status forward(struct command *c)
{
    struct backfill backfill = {.sink = conf_sink(c->conf, c->args[0]),
                                .period = c->period,
                                .skips = c->value[SKIP] != NULL,
                                .progress = progress_of_backfill};
    enum status status = check_sink(c, backfill.sink);

    if (status == ST_OK)
        status = backfill_select(c->db, &backfill);
    if (status == ST_OK)
        status = confirm_and_apply(c, &backfill);
    if (status == ST_OK && !c->dry_run)
        status = backfill_record(c->db, &backfill);
    backfill_release(&backfill);
    return status;
}

const struct cmd cmd_forward = {
    .name = "forward",
    .args = "NAME",
    .summary = "backfill, list, retry, skip, pause or resume forwards",
    .text = "With a NAME, queues the stored events since --since that match that forward's\n"
            "filters and were never sent to it, oldest first. Asks for confirmation. Safe to\n"
            "interrupt and rerun. forward = URL has the name of its endpoint.",
    .options = options,
    .subcommands = forward_verbs,
    .needs = CMD_CONF | CMD_URL | CMD_DB | CMD_YES | CMD_DRY | CMD_PERIOD,
    .seconds = 3600,
    .check = forward_check,
    .run = forward,
};
