#include "change_events.h"

#include "cli/ids.h"
#include "cli/names.h"

#include <inttypes.h>
#include <stdio.h>

static enum status confirm_and_apply(struct command *c, const struct events_change *change,
                                     const struct description *d, const char *hint)
{
    const struct action_words *words = d->words;
    const int64_t count = change->selection.count;
    int64_t changed;
    enum status status;

    if (count == 0 && c->count > 0)
        return ids_none(c, d, "event", words->requirement);
    if (count == 0) {
        printf("nothing to %s%s\n", words->verb, hint);
        return ST_OK;
    }
    if (!cmd_action_confirmed(c, d, "receipt", &status))
        return status;
    status = events_apply(c->db, change, cmd_actor(c, c->value[NOTE]), &changed);
    if (status != ST_OK)
        return status;
    printf("%" PRId64 " %s\n", changed, words->done);
    if (changed < count)
        cmd_warn("%" PRId64 " not updated: changed concurrently", count - changed);
    return ST_OK;
}

enum status change_events(struct command *c, enum events_action action, const char *hint)
{
    struct description d = {0};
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
                   .ids_piped = c->piped,
                   .since = c->since * EVENTS_SECOND,
                   .until = c->until * EVENTS_SECOND},
    };

    (void)names_warn_endpoint(c, c->value[ENDPOINT]);
    if (status == ST_OK)
        status = events_select(c->db, c->conf, &change);
    if (status == ST_OK)
        status = describe_events(c->db, c->conf, &change, &d);
    cmd_notes(&d);
    if (status == ST_OK)
        status = confirm_and_apply(c, &change, &d, hint);
    events_release(&change);
    buf_release(&ids);
    return status;
}
