/* Notes the settings of an endpoint and its forwards that are valid, but may not do what their
 * author expects. */
#include "conf/rotation.h"
#include "conf_keys.h"
#include "provider/request_context.h"
#include "provider/resign.h"

#include <string.h>

static void note_unsigned(struct conf_reader *r, const struct conf_endpoint *e)
{
    const char *obstacle = resign_obstacle(&e->policy);
    char note[CONF_ERROR_MAX];

    if (obstacle == NULL)
        return;
    snprintf(note, sizeof(note), "events from %s cannot be re-signed: %s%s",
             e->policy.scheme->provider, obstacle,
             e->api_key != NULL ? ". Events that reconcile fetches have no signature at all" : "");
    conf_note(r, e->forwards.written[0].line, note);
}

/* Only the user knows which URL the route verifies, so either value of sign_url settles it. */
bool conf_sink_may_sign_wrong_url(const struct conf_sink *sink)
{
    const struct conf_endpoint *e = sink->forwarded;
    const bool has_endpoints_url = e->rule != RULE_NONE && sink == e->forwards.sinks[0];

    return scheme_signs(e->policy.scheme, "{url}") && resign_possible(&e->policy) &&
           sink->type == SINK_HTTP && sink->sign_url == SIGN_URL_UNSET && !has_endpoints_url;
}

static void note_signed_url(struct conf_reader *r, const struct conf_endpoint *e)
{
    char note[CONF_ERROR_MAX];

    for (int i = 0; i < e->forwards.count; i++) {
        const struct conf_sink *sink = e->forwards.sinks[i];

        if (!conf_sink_may_sign_wrong_url(sink))
            continue;
        snprintf(note, sizeof(note),
                 "%s signs the URL, and forwards are signed for the endpoint's url. If the route "
                 "verifies its own URL, set sign_url = forward in [%s %s]; otherwise "
                 "sign_url = endpoint removes this note",
                 e->policy.scheme->provider, conf_sink_section(sink), sink->name);
        conf_note(r, e->forwards.written[i].line, note);
    }
}

/* Returns how a sink that sends one event at a time can serve its tenants side by side. */
static const char *tenants_advice(const struct conf_sink *sink)
{
    if (sink->type != SINK_HTTP)
        return "A higher concurrency with order = all sends one event at a time for each tenant";
    if (conf_sink_related(sink) != NULL)
        return "Without concurrency = 1, different tenants' events may overlap, and so may one tenant's unrelated events, unless the route confirms; order = all prevents the latter";
    return "Without concurrency = 1, each tenant gets one event at a time";
}

static void note_one_turn_for_tenants(struct conf_reader *r, const struct conf_endpoint *e)
{
    char note[CONF_ERROR_MAX];

    for (int i = 0; e->has_tenants && i < e->forwards.count; i++) {
        const struct conf_sink *sink = e->forwards.sinks[i];

        if (!sink->takes_turns || sink->concurrency > 1)
            continue;
        snprintf(note, sizeof(note),
                 "[%s %s] sends one event at a time for all tenants together, so one tenant's slow "
                 "route can delay the others. %s",
                 conf_sink_section(sink), sink->name, tenants_advice(sink));
        conf_note(r, e->forwards.written[i].line, note);
    }
}

static void note_several_secrets(struct conf_reader *r, const struct conf_endpoint *e)
{
    char note[CONF_ERROR_MAX];

    if (e->written.count == 0 || (e->written.count == 1 && e->policy.secrets.count <= 1) ||
        rotation_is_open(e))
        return;
    if (e->preset != NULL && e->preset->subaccounts)
        return;
    snprintf(note, sizeof(note), CONF_SEVERAL_SECRETS, e->name);
    conf_note(r, e->written.of[e->written.count - 1].line, note);
}

/* Returns whether all the events that a forward takes have the same type. */
static bool takes_one_type(const struct conf_sink *sink)
{
    const struct scheme_place *type = sink->forwarded->policy.scheme->type;

    if (type[0].where != NULL && type[1].where == NULL && strncmp(type[0].where, "is:", 3) == 0)
        return true;
    return sink->event_types.count == 1 && strchr(sink->event_types.of[0], '*') == NULL;
}

static void note_about_latest(struct conf_reader *r, const struct conf_sink *sink, const char *text)
{
    char note[CONF_ERROR_MAX];

    snprintf(note, sizeof(note), "latest = on for forward \"%s\" %s", sink->name, text);
    conf_note(r, sink->lines[conf_key_find(CONF_SINK, "latest")], note);
}

/* Warns where latest = on may discard an event that the route needs. */
static void note_latest(struct conf_reader *r, const struct conf_sink *sink)
{
    if (sink->lines[conf_key_find(CONF_SINK, "order")] == 0 && !sink->has_preset_order)
        note_about_latest(
            r, sink,
            "has no order, so an event supersedes those of all other objects too: "
            "set order = body:PATH to the object's id; order = all removes this note");
    if (!takes_one_type(sink))
        note_about_latest(r, sink,
                          "acts across event types, so an update can supersede a payment. If every "
                          "event carries the whole state, keep one forward. Only if the route acts "
                          "on the type, give each type a forward of its own with event_type; an "
                          "older update can then arrive after a deletion");
    if (sink->forwarded->event_time == NULL)
        note_about_latest(r, sink,
                          "has no event time, so an older event that arrives late supersedes a "
                          "newer one: set event_time = body:PATH or header:NAME in the endpoint; "
                          "event_time = off removes this note");
    if (conf_time_is_unconfirmed(sink))
        note_about_latest(
            r, sink,
            "uses the preset's unconfirmed event time, and a wrong time discards newer "
            "events: check that it grows with each change of an object; setting "
            "event_time in the endpoint removes this note");
}

static void note_refused_context(struct conf_reader *r, const struct conf_endpoint *e)
{
    const char *rest = e->context, *place;
    char note[CONF_ERROR_MAX];
    int len;

    while ((place = request_context_refused(e->policy.scheme, e->forwards.count > 0, &rest,
                                            &len)) != NULL) {
        snprintf(
            note, sizeof(note),
            "context cannot keep %.*s: the endpoint's own signature, cookies, Authorization and names over 72 bytes are "
            "never stored, and other credentials only for a forward. A forward can send a fixed value: set header = NAME: VALUE, or add it to the URL",
            len, place);
        conf_note(r, conf_line_of(e, "context"), note);
    }
}

/* Without a known time of the last retry, the default duplicate_window is a guess. */
static void note_recurring(struct conf_reader *r, const struct conf_endpoint *e)
{
    const int line = conf_line_of(e, "recurring");
    const bool is_presets = line == conf_line_of(e, "provider");

    if (!conf_recurs(e, NULL) || is_presets || e->retry.window > 0 ||
        conf_given(e, "duplicate_window"))
        return;
    if (conf_warning(conf_key_at((size_t)conf_key_find(CONF_ENDPOINT, "recurring")), e->recurring))
        return; /* the value matches no type, and has a note about that */
    if (e->retry.window == RETRY_NONE)
        conf_note(r, line,
                  "the sender never retries, but recurring drops an event that has the same id as "
                  "one of the last five minutes: write id = delivery in place of id and "
                  "recurring, or set duplicate_window if the sender repeats events");
    else
        conf_note(r, line,
                  "recurring drops an event that has the same id as one of the last day, because "
                  "the sender's retries are unknown: set duplicate_window to the time between its "
                  "first attempt and its last");
}

void conf_note_requests(struct conf_reader *r, const struct conf_endpoint *e)
{
    if (e->wrong != NULL || r->status != ST_OK)
        return;
    note_refused_context(r, e);
    note_recurring(r, e);
    if (e->forwards.count == 0)
        return;
    note_unsigned(r, e);
    note_signed_url(r, e);
    note_one_turn_for_tenants(r, e);
    note_several_secrets(r, e);
    for (int i = 0; i < e->forwards.count; i++) {
        if (e->forwards.sinks[i]->latest)
            note_latest(r, e->forwards.sinks[i]);
    }
}
