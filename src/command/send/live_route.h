/* live_route.h: a stored event that a command sends to the route of a configured forward. That
 * route applies real events, so the event gets its real key, and the request is recorded. Any other
 * route counts as a development server. Failures are reported on stderr. */
#ifndef HOOKONCE_SEND_LIVE_ROUTE_H
#define HOOKONCE_SEND_LIVE_ROUTE_H

#include "cli/cmd.h"
#include "outbox/forward_request.h"
#include "trial_key.h"

struct live_route {
    const char *url, *event_id;           /* borrowed */
    const struct conf_endpoint *endpoint; /* that has the event; may be NULL until it is found */
    const struct conf_sink *sink; /* NULL: the URL is no forward's, or the event is not stored */
    struct forward_identity identity;
    bool edited; /* the body to send is not the stored one */
};

/* Finds the forward to route->url in c->conf. Of several, it is the one that has the event. named:
 * the forward that the user has chosen, or NULL. */
enum status live_route_find(const struct command *c, const char *named, struct live_route *route);

/* Sets route->edited for a body from a file. JSON may differ in its layout. */
enum status live_route_compare(const struct command *c, const char *body, size_t len,
                               struct live_route *route);

/* Gives the trial the event's real key, unless the user has named another or edited the
 * event: its mark would make the route skip the real one. Asks at a terminal if
 * the route may apply the event, and records the request. Does nothing without route->sink. */
enum status live_route_confirm(struct command *c, const struct live_route *route,
                               struct trial_key *trial);

/* Only records the request, in the event's history and in the audit log. */
enum status live_route_record(struct command *c, const struct live_route *route, bool real_key);

#endif
