/* route.h: the route that check-route tests, and the requests that it can be sent. The event is a
 * provider's sample or a stored one. Failures are reported on stderr. */
#ifndef HOOKONCE_CHECK_ROUTE_ROUTE_H
#define HOOKONCE_CHECK_ROUTE_ROUTE_H

#include "command/send/signer.h"
#include "command/send/stored.h"
#include "http/web_multi.h"
#include "outbox/sdk_report.h"

#define ROUTE_IGNORED_TYPE "hookonce_ignored" /* no provider has it, so no route handles it */

struct route_options {
    struct stored_options stored; /* without event_id, only its url and endpoint apply */
    const char *provider, *type, *secret;
    const char *id; /* of the first sample; NULL: a new one */
    const struct cmd_values *overrides;
};

/* Which events the forward sends at the same time. Without a forward, that is not known, and
 * the route is evaluated as for concurrency = unrelated. */
enum route_overlap { OVERLAP_NONE, OVERLAP_UNRELATED, OVERLAP_ANY };

/* Releasing a zeroed struct is legal. */
struct route {
    struct route_options options;
    struct stored stored;
    struct signer signer;
    const struct conf *conf; /* borrowed; may be NULL */
    struct buf url;
    struct secrets key_secrets; /* borrowed */
    struct web_multi *web;
    int64_t started; /* the samples' time */
    bool has_forward;
    bool filters_types; /* the forward would not send ROUTE_IGNORED_TYPE */
    enum route_overlap overlap;
    int concurrency;     /* how many forwards the dispatcher would send at once, at most */
    const char *related; /* the places of its events' keys; borrowed; may be NULL */
    const char *order;   /* the forward's; borrowed; may be NULL */
    bool has_customers;  /* each sample is another customer's */
    int64_t slowest_ms;  /* of the responses so far */
    int event, key;      /* the numbers of the current ones; a stored event is always the same */
};

enum route_request {
    REQUEST_ORDINARY,
    REQUEST_ROLLBACK,
    REQUEST_IGNORED_TYPE,  /* a sample of ROUTE_IGNORED_TYPE with its own id and key; rolled back */
    REQUEST_BAD_SIGNATURE, /* the provider's; the key's is valid */
    REQUEST_FORGED_KEY,   /* asks for a rollback, so that a library that accepts it keeps nothing */
    REQUEST_UNSIGNED_KEY, /* does not, because a library may have rejected only that */
};

struct reply {
    int code; /* 0: there was no response, which only a burst reports */
    bool success;
    enum forward_echo echo;
    bool rolled_back; /* the library says that it has rolled a trial back */
    struct sdk_report sdk;
    char text[EXCERPT_MAX + 80]; /* the status and the excerpt */
};

enum status route_open(struct command *c, const struct route_options *options, struct route *route);
void route_release(struct route *route);

/* Returns whether REQUEST_IGNORED_TYPE can be sent. */
bool route_has_ignored_type(const struct route *route) MUST_CHECK;

/* Sends count copies of the current event at once, with the current key. ST_REFUSED: one got no
 * response, or hookonce itself responded. */
enum status route_send(struct route *route, enum route_request kind, int count,
                       struct reply *replies);

/* Sends count further events at once, each with its own key. The last becomes the current one.
 * Errors as for route_send. */
enum status route_send_different(struct route *route, int count, struct reply *replies);

/* Counts the next events, up to most, until one has no value at the places or shares one with an
 * earlier event. The count is 0 if places is NULL, and for a stored event. */
enum status route_count_distinct(const struct route *route, const char *places, int most,
                                 int *count);

/* Returns the forward's limit, or 16 for a forward that sends one event at a time: its burst shows
 * what a higher limit would do. */
int route_burst_size(const struct route *route) MUST_CHECK;

/* Sends count further events at once, each with its own key and a forced rollback.
 * Stops waiting when the route has been silent for much longer than any response has taken. */
enum status route_burst(struct route *route, int count, struct reply *replies);

#endif
