/* reconcile_internal.h: what the files of src/reconcile share. A function that takes a struct
 * reconcile and fails leaves the reason in r->error. Times are seconds since 1970. */
#ifndef HOOKONCE_RECONCILE_INTERNAL_H
#define HOOKONCE_RECONCILE_INTERNAL_H

#include "common/jsonobject.h"
#include "reconcile/reconcile.h"
#include <stdio.h>

struct reconcile_provider {
    const char *name;
    const char *api;     /* NULL: the configuration must name it */
    int rate_limit_wait; /* seconds of the first backoff at a rate limit without Retry-After */
    int listed_days;     /* how far back the provider lists events */
    bool lists_one_hook; /* the list has one webhook's deliveries, not the account's events */
    bool redelivers;     /* a run only asks for an event, which arrives later or never */
    enum status (*run)(struct reconcile *r);
    const char *id_member, *id_header; /* where a receipt has the provider's id; one is NULL */

    /* These may be NULL. */
    const struct list_api *list;        /* for reconcile_list */
    const char *sandbox;                /* api of the test environment */
    const char *live_key, *sandbox_key; /* prefixes of api_key */
    const char *token_path;             /* exchanges api_key for an access token */
};

/* Why an event without a receipt is not sent. */
enum hold {
    HOLD_NONE,
    HOLD_DECIDED,        /* an operator has resolved its review, or skipped its failed request */
    HOLD_OTHER_WAY,      /* it may have gone to the route directly, or through another webhook */
    HOLD_NOT_TAKEN,      /* the same, and the endpoint's webhook does not take its type today */
    HOLD_NO_ARRIVAL,     /* only a later delivery can show that its webhook leads here */
    HOLD_EARLY,          /* it is older than the receipts, when another program was in charge */
    HOLD_UNCERTAIN_TYPE, /* the webhooks do not show whether its type was subscribed then */
    HOLD_UNKNOWN_TYPE,   /* the endpoint's subscriptions are unknown */
    HOLD_NO_WEBHOOK      /* the same, because no webhook is recognized as the endpoint's */
};

/* An event in the provider's list. */
struct provider_event {
    char id[256];
    char key[256], former_key[256]; /* in the inbox, by id and previous_id; "": not computed */
    char recipient[72];             /* a colon and the recipient (scheme.h); "": none, or unknown */
    bool key_is_certain;            /* a request with the event would get the same key */
    char type[256];
    char version[64]; /* the event's api_version; "": none */
    int64_t created;  /* seconds since 1970 */
    int livemode;     /* 1, 0, or -1 if unknown */
    const char *text; /* the event's bytes in the response; NULL: the list has none */
    size_t len;
    int64_t delivery;         /* GitHub's delivery id, to request a redelivery */
    bool redelivered;         /* that delivery is itself a redelivery */
    bool recipient_is_listed; /* the list says whether that delivery has a recipient */
    int64_t failures;         /* how many webhooks have not acknowledged it; 0: none, or unknown */
    bool acknowledged;        /* the provider says that no webhook still lacks it */
    enum provider_event_state {
        EVENT_SETTLED,   /* has a receipt, or is not wanted here */
        EVENT_UNHANDLED, /* missing, and has no handler */
        EVENT_UNCERTAIN, /* missing, and perhaps not for this endpoint */
        EVENT_HELD,      /* missing, but the route or another program may have had it */
        EVENT_MISSING    /* missing, and to be applied */
    } state;
    enum hold hold; /* of an uncertain or held event */
};

enum { HOUR = 3600, DAY = 86400 };

/* reconcile_api.c */

/* Returns whether a URL has the scheme, host and port of r->api. The key goes to no other. */
bool reconcile_is_api_host(const struct reconcile *r, const char *url) MUST_CHECK;
/* Sends an authenticated request; body NULL: GET. Retries with backoff, follows a temporary
 * redirect within the API's host, and renews an expired access token. ST_CONF: api has moved.
 * ST_REFUSED: there was no complete 2xx response otherwise. The caller releases response->body,
 * also after a failure. */
enum status reconcile_request(struct reconcile *r, const char *url, const char *headers,
                              const char *body, struct web_response *response);

/* Adds a text to a set, which starts as NULL and ends with json_object_put. ST_NOMEM. */
enum status reconcile_set_add(struct json_object **set, const char *text, bool *added);
/* Adds a cursor or URL to such a set. ST_REFUSED: the page was visited before. */
enum status reconcile_visit_page(struct reconcile *r, struct json_object **visited,
                                 const char *page);
/* Fails with ST_REFUSED because the next page cannot be followed. */
enum status reconcile_bad_paging(struct reconcile *r);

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
 * first receipt. The part of the gap that the run cannot cover is a shortfall. Fills r->route,
 * r->receipts_from and r->held. */
enum status reconcile_begin(struct reconcile *r);
/* Records the period in webhook_reconciled, if the run has left nothing missing. */
enum status reconcile_record(struct reconcile *r);

/* reconcile_route.c */

/* Returns whether a URL has the endpoint's path, on whatever host. */
bool reconcile_has_own_path(const struct reconcile *r, const char *url) MUST_CHECK;
/* Returns whether a webhook's URL is the endpoint's key url, or has its host and path. */
bool reconcile_leads_here(const struct reconcile *r, const char *url) MUST_CHECK;
/* Returns whether a URL may reach the endpoint's route, unless a web server's rule intervenes. */
bool reconcile_is_route_url(const struct conf_endpoint *e, const char *url) MUST_CHECK;
/* Returns whether a URL is exactly the route's, and no rule intervenes. A loose match is enough
 * to hold an event back, but not to advise deleting a webhook. */
bool reconcile_is_direct_url(const struct reconcile *r, const char *url) MUST_CHECK;

/* reconcile_rule.c */

/* Sets the state and the hold of an event that has no receipt. is_wanted: it has a handler or a
 * forward, or the user has asked for it. is_skipped: an operator has skipped its failed request. */
void reconcile_decide(const struct reconcile *r, struct provider_event *event, bool is_wanted,
                      bool is_skipped);

/* reconcile_held.c */

struct held_review {
    int64_t id;
    const char *subject;
    const char *type; /* of its command; NULL: none */
    enum hold hold;
    struct json_object *events; /* each one's type, by its id; NULL up to release 1.10.0 */
    int64_t from, until;        /* both inclusive */
    bool is_own;                /* its events were meant for the endpoint */
    bool is_open;
    bool is_decided; /* an operator has resolved it */
    bool is_final;   /* no run sends its events by itself */

    /* What the present run has found. */
    struct json_object *examined; /* a set: the ids of its events that the provider has listed */
    bool is_needed;               /* one of them is still left out */
};
struct held_reviews {
    struct db_rows *rows;
    int count;
    struct held_review of[];
};
/* Fills r->held and r->chosen_review. given_since: r->since as the user gave it. */
enum status held_read(struct reconcile *r, int64_t given_since);
/* Returns the name under which a review stores its hold. */
const char *held_name(enum hold hold);
void held_free(struct held_reviews *held);
bool held_lists(const struct held_review *review, const struct provider_event *event) MUST_CHECK;
/* Returns the strongest review that lists the event: a decided one, else an open one that is final,
 * else any open one. NULL: there is none. */
const struct held_review *held_by_id(const struct reconcile *r, const struct provider_event *event);
/* The same, with the reviews that have only a period. It needs the event's state. */
const struct held_review *held_strongest(const struct reconcile *r,
                                         const struct provider_event *event);
/* Returns the review, in any state, whose command has that start and type; NULL: there is none. */
const struct held_review *held_starting_at(const struct reconcile *r, int64_t from,
                                           const char *type);
/* Returns whether a thin event waits in a review. */
bool held_have_thin(const struct reconcile *r) MUST_CHECK;
/* Notes that the run has examined a listed event. */
void held_examine(struct reconcile *r, const struct provider_event *event);
/* Keeps a left-out event in the open review that stands for it. Returns false if it needs a new
 * one, as it does if the run has learned more. is_final: so is the event's hold. */
bool held_keep(struct reconcile *r, const struct provider_event *event, bool is_final) MUST_CHECK;
/* Resolves each review whose events the run has all examined, without leaving one in it. */
enum status held_clear(struct reconcile *r, const char *note);

/* reconcile_left_out.c */

/* Counts and reports an uncertain or held event, and notes it for a review. ST_NOMEM. */
enum status left_out_add(struct reconcile *r, const struct provider_event *event);
/* Counts a shortfall for each reason, tells the user, and opens the reviews. */
enum status left_out_report(struct reconcile *r);
void left_out_release(struct reconcile *r);

/* reconcile_shortfall.c */

/* A reason why a run may have left out events. */
struct shortfall {
    const char *name;    /* with type or --all, identifies its review */
    const char *type;    /* NULL: events of any type */
    int64_t from, until; /* 0: it concerns no period */
    bool whole_period;   /* it does not lapse when the provider no longer lists the period */
    bool is_failure;     /* it counts even if an operator has accepted it before */
    bool names_period;   /* the error follows "events from X to Y" */
    const char *error;
    const char *before_rerun; /* introduces the command that makes up for it; NULL: none does */
    const char *advice;       /* follows that command */
};

/* Counts a shortfall and opens its review, unless an operator has accepted it. Prints nothing. */
enum status reconcile_shortfall(struct reconcile *r, const struct shortfall *s);
/* Reports that the provider's list cannot supply all of the endpoint's events, and sets
 * r->unlisted. */
enum status reconcile_unlisted(struct reconcile *r, const char *error);
/* Ends a run that has the given status: reports its failure and what it has left out, or resolves
 * the reviews that it has made up for. Returns the run's status. */
enum status reconcile_account_for(struct reconcile *r, enum status status);

/* reconcile_inbox.c */

/* Runs a query, and reconnects first if the session was lost during a long wait. */
enum status reconcile_query(struct reconcile *r, const char *sql, const struct db_params *params,
                            struct db_rows **rows);
/* Returns the parameters that every statement has: provider and endpoint. */
struct reconciled_values reconcile_bind(const struct reconcile *r);
/* Fills r->seen_types, unless it is filled. */
enum status reconcile_read_seen_types(struct reconcile *r);
/* Returns when the endpoint first received the event's type, from 30 days before r->since on; 0:
 * never, or the types were not read. */
int64_t reconcile_first_seen(const struct reconcile *r, const struct provider_event *event);
/* Tells whether the endpoint has received thin events, from 30 days before r->since on, or may get
 * some for which a handler is bound. */
enum status reconcile_had_thin(struct reconcile *r, bool *had);
/* Tells whether the endpoint has received events of live mode, from 30 days before r->since on. */
enum status reconcile_had_live(struct reconcile *r, bool *had);
/* Warns once if the event's API version is not the usual one of the endpoint's webhooks. */
enum status reconcile_check_version(struct reconcile *r, const struct provider_event *event);
void reconcile_seen_types_free(struct reconcile_seen_types *seen_types);

/* reconcile_compare.c */

/* Sets the state of each event. */
enum status reconcile_compare(struct reconcile *r, struct provider_event *events, int count);
/* Counts the event as found, and by its state. ST_NOMEM. */
enum status reconcile_count(struct reconcile *r, const struct provider_event *event);
/* Counts an item of the list as failed; id may be "". The other events are still recovered. */
void reconcile_unreadable(struct reconcile *r, const char *id);

/* reconcile_keys.c */

/* Returns whether the endpoint's receipts may have other keys than the provider's ids. */
bool reconcile_has_own_keys(const struct reconcile *r) MUST_CHECK;
/* Sets the keys and the type that an event would get from a request. Statuses as in event_parse. */
enum status reconcile_read_keys(const struct reconcile *r, const struct http_request *request,
                                const struct buf *body, struct provider_event *out);
/* Does that with the event's text. ST_CONF: the key depends on what the list does not have, such
 * as headers or the exact bytes. */
enum status reconcile_identify(struct reconcile *r, struct provider_event *event);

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
                         int64_t time);
/* Delivers the events that are still missing. A dry run reports them instead. */
enum status backlog_deliver(struct reconcile *r, struct backlog *b);
void backlog_release(struct backlog *b);

/* reconcile_subscriptions.c */

enum subscribed {
    SUBSCRIBED_NO,
    SUBSCRIBED_MAYBE, /* the provider does not say */
    SUBSCRIBED_YES
};
/* A webhook at the provider. */
struct subscription {
    char id[128];
    bool matches;    /* its URL or secret is the endpoint's */
    bool leads_here; /* it matches, and so does its URL */
    bool has_path;   /* reconcile_has_own_path, for a provider that shows no secrets */
    bool at_route;   /* reconcile_is_route_url */
    bool is_direct;  /* reconcile_is_direct_url */
    bool disabled;
    bool thin; /* gets Stripe's thin events */
    bool own;  /* gets the account's own events, not only connected accounts' or simulated ones */
    bool connected;  /* gets the events of Stripe's connected accounts */
    bool undated;    /* the provider does not say when it was changed */
    int64_t changed; /* seconds since 1970 */
    int64_t created; /* likewise; 0: unknown */
    struct json_object *types;
};
/* What the account's webhooks say about where an event may have gone. Zeroed, they are unknown. */
struct recipients {
    bool recognized;          /* the endpoint has a webhook with a URL of its own, in any style */
    bool may_be_unrecognized; /* one that does not match may have led to the endpoint */
    bool other_style;         /* one of the other style may have brought it to the application */

    /* Of the webhooks in the event's style. */
    int count; /* how many may have got it */
    bool
        not_taken; /* the endpoint's own does not take its type today; if unrecognized, none does */
    bool replaced; /* no enabled one of the endpoint's gets the type, but another one does */
    bool route;    /* one that may have got it has the route's URL */
    bool second_at_route;   /* that one does not match the endpoint, and is not the only one */
    bool changed;           /* one was changed after the event */
    int64_t others_changed; /* the latest change of one that may have got it and is not its own */
};
/* Empties r->subscriptions and r->webhooks, which means that they are unknown. ST_NOMEM. */
enum status subscriptions_reset(struct reconcile *r);
/* Adds a copy to r->webhooks, and if it matches to r->subscriptions, with its own reference to
 * types. ST_NOMEM. */
enum status subscriptions_add(struct reconcile *r, const struct subscription *s);
/* Returns whether the endpoint takes the events of all of Stripe's connected accounts: it has
 * account = any, or it forwards those of a Connect webhook by default. */
bool subscriptions_take_connected(const struct reconcile *r) MUST_CHECK;
/* Returns whether the provider sent events of the type to the endpoint at the time created.
 * With r->sends_held, the user vouches that no other program has handled the events, so a later
 * change of the subscription does not matter. */
enum subscribed subscriptions_cover(const struct reconcile *r, const char *type, int64_t created);
struct recipients subscriptions_recipients(const struct reconcile *r,
                                           const struct provider_event *event);
/* Returns the next webhook that sends the route a type that another one sends the endpoint; NULL
 * after the last. *position starts as 0. */
const struct subscription *subscriptions_next_doubled(const struct reconcile *r, int *position);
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
/* Returns whether two types are equal. NULL, which stands for any type, equals only itself. */
bool reconcile_same_type(const char *type, const char *other) MUST_CHECK;
void subscriptions_free(struct subscriptions *subscriptions);

/* reconcile_connect.c */

/* Calls recover for each of Stripe's accounts whose events the endpoint takes, with r->account
 * set to it. */
enum status reconcile_each_account(struct reconcile *r,
                                   enum status (*recover)(struct reconcile *r));
/* Like backlog_take, for an event from the list of r->account. */
enum status reconcile_take_connected(struct reconcile *r, struct backlog *b,
                                     const struct provider_event *event);

/* The providers' run functions: reconcile_stripe.c, list_events.c and reconcile_github.c */

enum status reconcile_stripe(struct reconcile *r);
enum status reconcile_list(struct reconcile *r);
enum status reconcile_github(struct reconcile *r);

#endif
