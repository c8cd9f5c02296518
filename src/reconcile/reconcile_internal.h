/* reconcile_internal.h: what the files of src/reconcile share. A function that takes a struct
 * reconcile and fails leaves the reason in r->error. Times are seconds since 1970. */
#ifndef HOOKONCE_RECONCILE_INTERNAL_H
#define HOOKONCE_RECONCILE_INTERNAL_H

#include "reconcile/reconcile.h"
#include <json-c/json_object.h>
#include <stdio.h>

struct reconcile_provider {
    const char *name;
    const char *api;     /* NULL: the configuration must name it */
    int rate_limit_wait; /* seconds of the first backoff at a rate limit without Retry-After */
    int listed_days;     /* how far back the provider lists events */
    bool lists_one_hook; /* the list has one webhook's deliveries, not the account's events */
    enum status (*run)(struct reconcile *r);
    const char *id_member, *id_header; /* where a receipt has the provider's id; one is NULL */

    /* These may be NULL. */
    const struct list_api *list;        /* for reconcile_list */
    const char *sandbox;                /* api of the test environment */
    const char *live_key, *sandbox_key; /* prefixes of api_key */
    const char *token_path;             /* exchanges api_key for an access token */
};

/* An event in the provider's list. */
struct provider_event {
    char id[256];
    char key[256], former_key[256]; /* in the inbox, by id and previous_id; "": not computed */
    bool key_is_certain;            /* a request with the event would get the same key */
    char type[256];
    char version[64]; /* the event's api_version; "": none */
    int64_t created;  /* seconds since 1970 */
    int livemode;     /* 1, 0, or -1 if unknown */
    const char *text; /* the event's bytes in the response; NULL: the list has none */
    size_t len;
    int64_t delivery;  /* GitHub's delivery id, to request a redelivery */
    bool redelivered;  /* that delivery is itself a redelivery */
    int64_t failures;  /* how many webhooks have not acknowledged it; 0: none, or unknown */
    bool acknowledged; /* the provider says that no webhook still lacks it */
    enum provider_event_state {
        EVENT_SETTLED,   /* has a receipt, or is not wanted here */
        EVENT_UNHANDLED, /* missing, and has no handler */
        EVENT_AMBIGUOUS, /* missing, and perhaps not for this endpoint */
        EVENT_HELD,      /* missing, but the route or another program may have had it */
        EVENT_MISSING    /* missing, and to be applied */
    } state;
};

/* The events of one type that are left out; an element of r->ambiguous_types, for example. */
struct ambiguous_type {
    char type[256];
    int64_t count, first, last;
};

enum { HOUR = 3600, DAY = 86400 };

/* reconcile_api.c */

/* Sends an authenticated request; body NULL: GET. Retries with backoff, and renews an expired
 * access token. ST_CONF: api has moved. ST_REFUSED: there was no complete 2xx response otherwise.
 * The caller releases response->body, also after a failure. */
enum status reconcile_request(struct reconcile *r, const char *url, const char *headers,
                              const char *body, struct web_response *response) MUST_CHECK;

/* Adds a text to a set, which starts as NULL and ends with json_object_put. ST_NOMEM. */
enum status reconcile_set_add(struct json_object **set, const char *text, bool *added) MUST_CHECK;
/* Adds a cursor or URL to such a set. ST_REFUSED: the page was visited before. */
enum status reconcile_visit_page(struct reconcile *r, struct json_object **visited,
                                 const char *page) MUST_CHECK;
/* Fails with ST_REFUSED because the next page cannot be followed. */
enum status reconcile_bad_paging(struct reconcile *r) MUST_CHECK;

/* After a failed request, returns whether further requests would fail too. */
bool reconcile_failure_is_general(const struct web_response *response) MUST_CHECK;
/* Waits and shows the progress. A request to stop ends the wait at once. */
void reconcile_wait(struct reconcile *r, int ms);
/* Reads a time in UTC, "2026-12-17T05:53:37Z", as seconds since 1970. 0: no time was read. */
int64_t reconcile_read_time(const char *text) MUST_CHECK;
/* Returns the time of the oldest event that the provider still lists. */
int64_t reconcile_oldest_listed(const struct reconcile *r);
/* Returns the time from which the run covers events: the start of its period, unless the provider
 * no longer lists that far back. */
int64_t reconcile_covered_from(const struct reconcile *r);
/* Writes a reason into r->error and returns the status. */
enum status reconcile_fail(struct reconcile *r, enum status status, const char *format, ...)
    PRINTF_LIKE(3, 4);
/* Formats a notice for r->say. */
void reconcile_say(const struct reconcile *r, const char *format, ...) PRINTF_LIKE(2, 3);

/* reconcile_period.c */

/* Unless start_given, moves r->since back to the start of a gap, but not to before the endpoint's
 * first receipt. The part of the gap that the run cannot cover is a shortfall. Fills r->route and
 * r->receipts_from. */
enum status reconcile_begin(struct reconcile *r) MUST_CHECK;
/* Records the period in webhook_reconciled, if the run has left nothing missing. */
enum status reconcile_record(struct reconcile *r) MUST_CHECK;

/* reconcile_route.c */

struct period {
    int64_t from, until; /* both inclusive */
    char type[256];      /* of the events that its review was about; may end in * */
};
/* Returns whether an operator has resolved a review that held back the event. */
bool reconcile_is_resolved(const struct reconcile *r,
                           const struct provider_event *event) MUST_CHECK;
/* Returns whether a period overlaps that of such a review, of any type. */
bool reconcile_overlaps_resolved(const struct reconcile *r, int64_t from, int64_t until) MUST_CHECK;
/* Returns whether a webhook's URL is the endpoint's key url, or has its host and path. */
bool reconcile_leads_here(const struct reconcile *r, const char *url) MUST_CHECK;
/* Returns whether a URL reaches the endpoint's route, unless a web server's rule intervenes. */
bool reconcile_is_route_url(const struct conf_endpoint *e, const char *url) MUST_CHECK;
/* Returns whether a missing or ambiguous event must not be sent, because the route or an earlier
 * program may have had it. Updates r->route.needs_operator and r->held_early. */
bool reconcile_holds_back(struct reconcile *r, const struct provider_event *event) MUST_CHECK;

/* reconcile_shortfall.c */

#define SHORTFALL_PREFIX  "reconcile." /* with a shortfall's name, the event_id of its review */
#define SHORTFALL_WEBHOOK "webhook"    /* the webhook may not have led to the endpoint */

/* A reason why a run may have left out events. */
struct shortfall {
    const char *name;    /* with type or --all, identifies its review */
    const char *type;    /* NULL: events of any type */
    int64_t from, until; /* 0: it concerns no period */
    bool whole_period;   /* it does not lapse when the provider no longer lists the period */
    bool needs_operator; /* as in struct route_history */
    bool is_held;        /* its command sends held events, and so must not fetch later ones */
    bool is_failure;     /* it counts even if an operator has accepted it before */
    const char *error;
    const char *before_rerun; /* introduces the command that makes up for it; NULL: none does */
    const char *advice;       /* follows that command */
};

/* Counts a shortfall and opens its review, unless an operator has accepted it. Prints nothing. */
enum status reconcile_shortfall(struct reconcile *r, const struct shortfall *s) MUST_CHECK;
/* Reports that the provider's list cannot supply all of the endpoint's events, and sets
 * r->unlisted. */
enum status reconcile_unlisted(struct reconcile *r, const char *error) MUST_CHECK;
/* Ends a run that has the given status: reports its failure and its ambiguous events, or resolves
 * the reviews that it has made up for. Returns the run's status. */
enum status reconcile_account_for(struct reconcile *r, enum status status) MUST_CHECK;

/* reconcile_inbox.c */

/* Runs a query, and reconnects first if the session was lost during a long wait. */
enum status reconcile_query(struct reconcile *r, const char *sql, const struct db_params *params,
                            struct db_rows **rows) MUST_CHECK;
/* Returns the parameters that every statement has: provider and endpoint. */
struct reconciled_values reconcile_bind(const struct reconcile *r);
/* Sets the state of each event. */
enum status reconcile_compare(struct reconcile *r, struct provider_event *events,
                              int count) MUST_CHECK;
/* Notes an ambiguous or held event for its review. Ignores other events. */
void reconcile_leave_out(struct reconcile *r, const struct provider_event *event);
/* Counts the event as found, and by its state. */
void reconcile_count(struct reconcile *r, const struct provider_event *event);
/* Counts an item of the list as failed; id may be "". Returns ST_OK: the other events are still
 * recovered. */
enum status reconcile_unreadable(struct reconcile *r, const char *id);
/* Tells whether the endpoint has received thin events, from 30 days before r->since on, or may get
 * some for which a handler is bound. */
enum status reconcile_had_thin(struct reconcile *r, bool *had) MUST_CHECK;
/* Tells whether the endpoint has received events of live mode, from 30 days before r->since on. */
enum status reconcile_had_live(struct reconcile *r, bool *had) MUST_CHECK;
/* Warns once if the event's API version is not the usual one of the endpoint's webhooks. */
enum status reconcile_check_version(struct reconcile *r,
                                    const struct provider_event *event) MUST_CHECK;
void reconcile_seen_types_free(struct reconcile_seen_types *seen_types);

/* reconcile_keys.c */

/* Returns whether the endpoint's receipts may have other keys than the provider's ids. */
bool reconcile_has_own_keys(const struct reconcile *r) MUST_CHECK;
/* Sets the keys and the type that an event would get from a request. Statuses as in event_parse. */
enum status reconcile_read_keys(const struct reconcile *r, const struct http_request *request,
                                const struct buf *body, struct provider_event *out) MUST_CHECK;
/* Does that with the event's text. ST_CONF: the key depends on what the list does not have, such
 * as headers or the exact bytes. */
enum status reconcile_identify(struct reconcile *r, struct provider_event *event) MUST_CHECK;

/* reconcile_deliver.c */

/* Delivers a missing event through the responder, and reports the outcome. */
void reconcile_deliver(struct reconcile *r, const struct provider_event *event);

/* Holds missing events until their list has been read, to deliver them oldest first. The events
 * wait in an unlinked temporary file; memory holds only their times and offsets. Zeroed, it is
 * empty. */
struct backlog {
    FILE *file;
    struct buf index;
};

/* Counts a compared event, and copies it with its text if it is missing. Of events with equal
 * times, the last one taken is the oldest. */
enum status backlog_take(struct reconcile *r, struct backlog *b, const struct provider_event *event,
                         int64_t time) MUST_CHECK;
/* Delivers the events that are still missing. A dry run reports them instead. */
enum status backlog_deliver(struct reconcile *r, struct backlog *b) MUST_CHECK;
void backlog_release(struct backlog *b);

/* reconcile_subscriptions.c */

enum subscribed {
    SUBSCRIBED_NO,
    SUBSCRIBED_MAYBE, /* the provider does not say */
    SUBSCRIBED_YES
};
/* A webhook at the provider. */
struct subscription {
    bool matches;    /* its URL or secret is the endpoint's */
    bool leads_here; /* it matches, and so does its URL */
    bool at_route;   /* reconcile_is_route_url */
    bool disabled;
    bool thin; /* gets Stripe's thin events */
    bool own;  /* gets the account's own events, not only connected accounts' or simulated ones */
    bool connected;  /* gets the events of Stripe's connected accounts */
    bool undated;    /* the provider does not say when it was changed */
    int64_t changed; /* seconds since 1970 */
    int64_t created; /* likewise; 0: unknown */
    struct json_object *types;
};
/* The webhooks to which the provider may have sent an event. Zeroed, they are unknown. */
struct recipients {
    int count;
    bool route;             /* one has the route's URL */
    bool endpoint;          /* the endpoint has a webhook with a URL of its own, */
    bool endpoint_changed;  /* which was changed after the event */
    bool replaced;          /* that webhook is disabled, and another one gets the event */
    int64_t others_changed; /* the latest change of the others */
};
/* Empties r->subscriptions and r->webhooks, which means that they are unknown. ST_NOMEM. */
enum status subscriptions_reset(struct reconcile *r) MUST_CHECK;
/* Adds a copy to r->webhooks, and if it matches to r->subscriptions, with its own reference to
 * types. ST_NOMEM. */
enum status subscriptions_add(struct reconcile *r, const struct subscription *s) MUST_CHECK;
/* Returns whether the provider sent events of the type to the endpoint at the time created.
 * With r->sends_held, the user vouches that no other program has handled the events, so a later
 * change of the subscription does not matter. */
enum subscribed subscriptions_cover(const struct reconcile *r, const char *type, int64_t created);
struct recipients subscriptions_recipients(const struct reconcile *r,
                                           const struct provider_event *event);
bool subscriptions_have_route(const struct subscriptions *subscriptions);
bool subscriptions_known(const struct subscriptions *subscriptions);
/* Returns whether Stripe says that the endpoint gets thin events. */
bool subscriptions_have_thin(const struct subscriptions *subscriptions);
/* The same for the thin events of connected accounts. */
bool subscriptions_have_connected_thin(const struct subscriptions *subscriptions);
/* Returns when the newest of the webhooks was created; 0: unknown. */
int64_t subscriptions_newest(const struct subscriptions *subscriptions);
/* Returns whether a type belongs to thin events: v1.… or v2.…. */
bool reconcile_is_thin(const char *type);
/* Returns whether a type is the pattern, or begins with what precedes the pattern's *. */
bool reconcile_type_matches(const char *pattern, const char *type) MUST_CHECK;
void subscriptions_free(struct subscriptions *subscriptions);

/* reconcile_connect.c */

/* Calls recover for each of Stripe's accounts whose events the endpoint takes, with r->account
 * set to it. */
enum status reconcile_each_account(struct reconcile *r,
                                   enum status (*recover)(struct reconcile *r)) MUST_CHECK;
/* Like backlog_take, for an event from the list of r->account. */
enum status reconcile_take_connected(struct reconcile *r, struct backlog *b,
                                     const struct provider_event *event) MUST_CHECK;

/* The providers' run functions: reconcile_stripe.c, list_events.c and reconcile_github.c */

enum status reconcile_stripe(struct reconcile *r) MUST_CHECK;
enum status reconcile_list(struct reconcile *r) MUST_CHECK;
enum status reconcile_github(struct reconcile *r) MUST_CHECK;

#endif
