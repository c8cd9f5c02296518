#include "admin/findings.h"
#include "alert_records.h"
#include "alert_store.h"
#include "common/digest.h"
#include "conf/tenant.h"

#include <stdlib.h>
#include <string.h>

static const char file[] = "alerts.json";

static const struct record_field alert_fields[] = {
    {RECORD_TEXT(alert, code)},
    {RECORD_TEXT(alert, subject)},
    {RECORD_TEXT(alert, names), .optional = true},
    {RECORD_NUMBER(alert, of_forwards, 1), .optional = true},
    {RECORD_TEXT(alert, causes)},
    {RECORD_NUMBER(alert, severity, SEVERITY_CRITICAL)},
    {RECORD_NUMBER(alert, event, ALERT_EVENTS - 1)},
    {RECORD_TIME(alert, opened_at)},
    {RECORD_TIME(alert, announced_at), .optional = true},
    {RECORD_TIME(alert, absent_since)},
    {RECORD_TIME(alert, narrower_since), .optional = true},
    {RECORD_TIME(alert, resolved_at)},
    {RECORD_NUMBER(alert, flapping, 1)},
    {RECORD_NUMBER(alert, snoozed, 1)},
    {RECORD_NUMBER(alert, pending, ALL_CHANNELS)},
    {RECORD_NUMBER(alert, notified, ALL_CHANNELS)},
    {0},
};
static const struct record_field channel_fields[] = {
    {RECORD_NUMBER(alert_channel, id, UINT32_MAX)},
    {RECORD_TIME(alert_channel, sent_at)},
    {RECORD_TIME(alert_channel, failing_since)},
    {RECORD_TIME(alert_channel, failed_at)},
    {RECORD_TEXT(alert_channel, error)},
    {0},
};
static const struct record_field run_fields[] = {{RECORD_TIME(alert_state, ran_at)}, {0}};

/* Loads or saves the file: action is records_load or records_save. */
static enum status transfer(__typeof__(records_load) *action, const struct conf *conf,
                            struct alert_state *state, struct alert_list *channels,
                            struct alert_list *runs)
{
    const struct record_set sets[] = {
        {"runs", run_fields, sizeof(struct alert_state), runs},
        {"channels", channel_fields, sizeof(struct alert_channel), channels},
        {"alerts", alert_fields, sizeof(struct alert), &state->alerts},
        {0},
    };

    return action(conf, file, sets, state->error);
}

struct alert *alert_at(const struct alert_state *state, int i)
{
    return (struct alert *)state->alerts.of + i;
}

struct snooze *snooze_at(const struct alert_state *state, int i)
{
    return (struct snooze *)state->snoozes.of + i;
}

/* Renumbers an alert's channel bits. origin has each configured channel's position in the stored
 * state, or -1 for a new channel, which has yet to be told about every open alert. */
static void move_bits(struct alert *a, const int *origin, int count)
{
    int64_t pending = 0, notified = 0;

    for (int i = 0; i < count; i++) {
        pending |= (origin[i] < 0 ? a->event != ALERT_RESOLVED : (a->pending >> origin[i]) & 1)
                   << i;
        notified |= (origin[i] < 0 ? 0 : (a->notified >> origin[i]) & 1) << i;
    }
    a->pending = pending;
    a->notified = notified;
}

uint32_t alert_channel_id(const struct conf_channel *channel)
{
    return (uint32_t)(digest_quick(channel->target.written.text) + channel->type);
}

/* Channels may have been added, removed or reordered since the last run. */
static void match_channels(const struct conf_alerts *conf, const struct alert_list *list,
                           struct alert_state *state)
{
    const struct alert_channel *stored = list->of;
    int origin[CONF_CHANNELS_MAX] = {0};

    for (int i = 0; i < conf->count; i++) {
        state->channels[i].id = alert_channel_id(&conf->channels[i]);
        origin[i] = -1;
        for (int n = 0; n < list->count && n < CONF_CHANNELS_MAX; n++) {
            if (stored[n].id == state->channels[i].id) {
                state->channels[i] = stored[n];
                origin[i] = n;
            }
        }
    }
    for (int i = 0; i < state->alerts.count; i++)
        move_bits(alert_at(state, i), origin, conf->count);
}

enum status alert_state_load(const struct conf *conf, struct alert_state *state)
{
    struct alert_list channels = {0}, runs = {0};
    enum status status, snoozes;

    *state = (struct alert_state){0};
    if (conf == NULL || (conf->alerts.line == 0 && conf->alerts.count == 0))
        return ST_OK;
    snoozes = snoozes_load(conf, &state->snoozes, state->error);
    status = transfer(records_load, conf, state, &channels, &runs);
    if (runs.count > 0)
        state->ran_at = ((const struct alert_state *)runs.of)->ran_at;
    match_channels(&conf->alerts, &channels, state);
    free(channels.of);
    free(runs.of);
    return status != ST_OK ? status : snoozes;
}

enum status alert_state_save(const struct conf *conf, struct alert_state *state)
{
    struct alert_list channels = {.of = state->channels, .count = conf->alerts.count};
    struct alert_list runs = {.of = state, .count = 1};

    return transfer(records_save, conf, state, &channels, &runs);
}

void alert_state_release(struct alert_state *state)
{
    free(state->alerts.of);
    free(state->snoozes.of);
    state->alerts = state->snoozes = (struct alert_list){0};
}

const struct snooze *snooze_find(const struct alert_state *state, const char *code,
                                 const char *subject)
{
    const struct snooze *longest = NULL;

    for (int i = 0; i < state->snoozes.count; i++) {
        const struct snooze *s = snooze_at(state, i);

        if ((strcmp(s->code, SNOOZE_ALL) == 0 || strcmp(s->code, code) == 0) &&
            (s->subject[0] == '\0' || tenant_selects(s->subject, subject)) &&
            (longest == NULL || s->until > longest->until))
            longest = s;
    }
    return longest;
}

const char *alert_name(const struct alert *alert)
{
    return alert->names[0] != '\0' && strchr(alert->names, ' ') == NULL ? alert->names
                                                                        : alert->subject;
}

bool alert_is_snoozed(const struct alert_state *state, const struct alert *alert)
{
    char names[ALERT_NAMES_MAX], *rest = names;
    bool all = true;

    memcpy(names, alert->names, sizeof(names));
    while (all && rest != NULL)
        all = snooze_find(state, alert->code, strsep(&rest, " ")) != NULL;
    return all || snooze_find(state, alert->code, alert->subject) != NULL;
}
