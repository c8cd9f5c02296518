#include "live_route.h"

#include "common/clock.h"
#include "conf/route_url.h"

#include <stdio.h>
#include <string.h>
#include <unistd.h>

enum { DB_MS = 30000, TEXT_MAX = 256 };

bool live_route_exists(const struct conf_endpoint *endpoint, const char *url)
{
    for (int i = 0; i < endpoint->forwards.count; i++) {
        if (route_url_calls(url, endpoint->forwards.sinks[i]))
            return true;
    }
    return false;
}

/* Ranks the forwards that share a route. Their URLs may differ in the query. */
static int rank(const struct conf_sink *sink, const struct forward_identity *identity,
                const char *url, const char *named)
{
    return 4 * identity->queued + 2 * (named != NULL && strcmp(named, sink->name) == 0) +
           (strcmp(url, sink->policy.url) == 0);
}

enum status live_route_find(struct db *db, const char *url, const char *named,
                            struct live_route *route)
{
    const struct conf_endpoint *e = route->endpoint;
    int best = -1;

    route->sink = NULL;
    db_until(db, clock_ms() + DB_MS);
    for (int i = 0; i < e->forwards.count; i++) {
        const struct conf_sink *sink = e->forwards.sinks[i];
        struct forward_identity identity;
        enum status status = route_url_calls(url, sink)
                                 ? forward_identify(db, e, route->event_id, sink, &identity)
                                 : ST_REFUSED;

        if (status != ST_OK && status != ST_REFUSED)
            return cmd_db_fail(db, status);
        if (status == ST_OK && rank(sink, &identity, url, named) > best) {
            best = rank(sink, &identity, url, named);
            route->sink = sink;
            route->identity = identity;
        }
    }
    return ST_OK;
}

/* The entry names the forward in place of the options that were typed, which may hold secrets. */
enum status live_route_record(struct command *c, const struct live_route *route, bool real_key)
{
    struct actor *actor = cmd_actor(c, NULL);
    char verb[TEXT_MAX];
    enum status status;

    if (route->sink == NULL)
        return ST_OK;
    snprintf(actor->command, sizeof(actor->command), "%s", c->cmd->name);
    actor_append(actor, "event", route->event_id);
    actor_append(actor, "forward", route->sink->name);
    snprintf(verb, sizeof(verb), "sent directly to %s with %s key", route->sink->name,
             real_key ? "its own" : "a new");
    db_until(c->db, clock_ms() + DB_MS);
    status = audit_record_event(c->db, actor, verb, route->endpoint->policy.scheme->provider,
                                route->endpoint->name, route->event_id);
    if (status == ST_OK)
        return ST_OK;
    (void)cmd_db_fail(c->db, status);
    return cmd_fail(status,
                    "nothing was sent: a request to the route of forward %s must be recorded",
                    route->sink->name);
}

/* A script cannot be asked, so it gets the same words as a warning. */
static enum status confirm(const struct live_route *route, const struct trial_key *trial)
{
    char risk[TEXT_MAX];

    snprintf(risk, sizeof(risk),
             "this is the route of forward %s, which may apply the event twice: %s",
             route->sink->name,
             trial->name != NULL ? "--key gives it a new key" : "it has confirmed no mark for it");
    if (!isatty(STDIN_FILENO))
        return cmd_fail(ST_OK, "warning: %s", risk);
    fflush(stdout);
    fprintf(stderr, "hookonce: %s. Continue? [y/N] ", risk);
    return cmd_reads_yes(stdin) ? ST_OK : cmd_fail(ST_REFUSED, "nothing was sent");
}

enum status live_route_admit(struct command *c, const struct live_route *route,
                             struct trial_key *trial)
{
    bool real_key = trial->name == NULL;
    enum status status = ST_OK;

    trial->real = route->sink != NULL && real_key ? route->identity.key : NULL;
    if (route->sink == NULL)
        return ST_OK;
    if (real_key && route->identity.confirmed)
        (void)cmd_fail(ST_OK,
                       "forward %s has applied this event, so its route will skip it; to run it "
                       "again, add --key with a new name",
                       route->sink->name);
    else
        status = confirm(route, trial);
    return status == ST_OK ? live_route_record(c, route, real_key) : status;
}
