#include "change_events.h"

#include "admin/forwards.h"
#include "admin/pause.h"
#include "cli/ids.h"
#include "conf/tenant.h"

#include <inttypes.h>
#include <stdio.h>
#include <string.h>

/* An empty selection is a failure if ids were given. */
static enum status report_empty(const struct command *c, enum events_action action,
                                const char *hint)
{
    const struct events_wording *wording = events_wording(action);

    if (c->count == 1 && !c->piped)
        return cmd_fail(ST_REFUSED, "there is no event %s that %s", c->args[0],
                        wording->requirement);
    if (c->count > 0)
        return cmd_fail(ST_REFUSED, "there is no such event that %s", wording->requirement);
    printf("nothing to %s%s\n", wording->verb, hint);
    return ST_OK;
}

void change_events_check_dispatcher(struct db *db)
{
    if (events_lack_dispatcher(db))
        (void)cmd_fail(
            ST_OK,
            "no dispatcher is running: to send the forwards now, run hookonce dispatch --drain");
}

/* Warns about forwards that will be resent or discarded. Also warns with --yes, so that a repeated
 * effect is never silent. */
static void warn_forwards(const struct events_change *change)
{
    int64_t replays = change->forwards.replays, count = change->forwards.count;

    if (replays > 0)
        (void)cmd_fail(
            ST_OK,
            "this resends %" PRId64
            " delivered forward%s with a new Hookonce-Key and deletes any hookonce_once mark, "
            "so the application repeats the effect; --handler-only avoids that",
            replays, replays == 1 ? "" : "s");
    if (change->forwards.risky > 0)
        (void)cmd_fail(ST_OK, FORWARDS_RISKY_WARNING, change->forwards.risky);
    if (change->action == EVENTS_SKIP && count > 0)
        (void)cmd_fail(ST_OK, "this discards %" PRId64 " unsent forward%s", count,
                       count == 1 ? "" : "s");
}

/* Returns whether two names select a common endpoint. */
static bool overlap(const char *a, const char *b)
{
    return tenant_of(a) != NULL && tenant_of(b) != NULL ? strcmp(a, b) == 0
                                                        : tenant_same_section(a, b);
}

static void warn_paused(const struct command *c)
{
    const char *endpoint = c->value[ENDPOINT];
    struct db_rows *pauses;

    if (pauses_list(c->db, &pauses) != ST_OK || pauses == NULL)
        return;
    for (int row = 0; row < db_rows_count(pauses); row++) {
        if (endpoint == NULL || overlap(endpoint, db_value(pauses, row, PAUSED_ENDPOINT)))
            (void)cmd_fail(ST_OK, "endpoint %s is paused: its events wait for hookonce resume",
                           db_value(pauses, row, PAUSED_ENDPOINT));
    }
    db_rows_free(pauses);
}

static enum status confirm_and_apply(struct command *c, const struct events_change *change)
{
    const struct events_wording *wording = events_wording(change->action);
    char missing[64];
    int64_t changed;
    enum status status;

    snprintf(missing, sizeof(missing), "nothing to %s for", wording->verb);
    ids_warn_missing(&change->selection, missing);
    warn_forwards(change);
    if (!cmd_confirmed(c, change->selection.count, "receipt", wording->effect, &status))
        return status;
    status = events_apply(c->db, change, cmd_actor(c, c->value[NOTE]), &changed);
    if (status != ST_OK)
        return status;
    printf("%" PRId64 " %s\n", changed, wording->done);
    if (changed < change->selection.count)
        (void)cmd_fail(ST_OK, "%" PRId64 " not updated: changed concurrently",
                       change->selection.count - changed);
    if (change->action == EVENTS_SKIP || changed == 0)
        return ST_OK;
    warn_paused(c);
    if (change->forwards.count > 0)
        change_events_check_dispatcher(c->db);
    if (change->receipts > 0 && events_lack_worker(c->db))
        (void)cmd_fail(ST_OK,
                       "no worker is running: to process them now, run hookonce worker --drain");
    return ST_OK;
}

enum status change_events(struct command *c, enum events_action action, const char *hint)
{
    struct buf ids;
    enum status status = ids_read(c, IDS_EVENTS, &ids);
    struct events_change change = {
        .action = action,
        .handler_only = c->value[HANDLER_ONLY] != NULL,
        .filter = {.endpoint = c->value[ENDPOINT],
                   .type = c->value[TYPE],
                   .state = c->value[STATE],
                   .cause = c->value[CAUSE],
                   .ids = ids.data,
                   .since = c->since * EVENTS_SECOND,
                   .until = c->until * EVENTS_SECOND},
    };

    if (status == ST_OK)
        status = events_select(c->db, c->conf, &change);
    if (change.excluded > 0)
        (void)cmd_fail(
            ST_OK, "%" PRId64 " excluded by the endpoint's livemode or account setting%s",
            change.excluded, c->conf == NULL ? " at delivery: --config checks them again" : "");
    if (change.forwards.superseded > 0)
        (void)cmd_fail(ST_OK, FORWARDS_SUPERSEDED_NOTE, change.forwards.superseded);
    if (status == ST_OK && change.selection.count == 0 && action != EVENTS_SKIP)
        warn_paused(c);
    if (status == ST_OK)
        status = change.selection.count == 0 ? report_empty(c, action, hint)
                                             : confirm_and_apply(c, &change);
    events_release(&change);
    buf_release(&ids);
    return status;
}
