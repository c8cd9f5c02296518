/* reconcile.h: finds the events that a provider sent to an endpoint and that the inbox never got.
 * Compares the provider's list with the receipts. Missing events go through respond.h like any
 * delivery, oldest first; if a delivery comes at the same moment, the receipt's key decides. GitHub
 * is asked to redeliver. An event is left alone if another endpoint or program may have handled it.
 * A run that is stopped half-way has lost nothing. A provider is a row in reconcile_provider.c, and
 * either a row in list_table.c or a function (reconcile_NAME.c). */
#ifndef HOOKONCE_RECONCILE_H
#define HOOKONCE_RECONCILE_H

#include "common/compiler.h"
#include "common/status.h"
#include "conf/conf.h"
#include "http/web.h"
#include "postgres/db.h"
#include "responder/respond.h"
#include <json-c/json_object.h>
#include <stdbool.h>
#include <stdint.h>

#define RECONCILE_ERROR_MAX 512
#define RECONCILE_DAYS      3 /* the default period, without a gap */
#define RECONCILE_TIME_MAX  24
#define RECONCILE_KEYS_DAYS 30 /* the least that purge keeps keys: Stripe resends for as long */
#define RECONCILE_PROVIDERS "stripe, paddle, paypal, square, gocardless and github"

struct reconcile_sent;       /* types that the provider sends to the endpoint */
struct reconcile_seen_types; /* types that came to the endpoint before */

struct reconcile {
    /* Set by the caller. */
    const struct conf *conf;
    const struct conf_endpoint *endpoint; /* a member of conf */
    const char *file; /* path of the configuration; NULL: where the responder finds it */
    struct db *db;
    int64_t since;    /* seconds since 1970 */
    int64_t until;    /* likewise; later events are left to the next run */
    bool since_given; /* a person chose since: events from before the first receipt count too */
    const char *type; /* this type alone, may end in *; NULL: types that have a handler */
    bool all;         /* also types without a handler */
    bool dry_run;     /* report missing events, but apply nothing */
    /* Reports one missing event and its outcome. */
    void (*report)(void *to, const char *id, const char *type, const char *outcome);
    /* Says a sentence that a person should read. */
    void (*say)(void *to, const char *sentence);
    /* Called now and then while the sums below grow, and each second of a wait. */
    void (*progress)(void *to, const struct reconcile *r);
    void *to;

    /* Sums of the run. */
    int64_t found;   /* events in the provider's list */
    int64_t missing; /* found events that the inbox lacks and that are to be applied */
    int64_t done;    /* events recorded or asked for again, and objects fetched */
    int64_t failed;
    int64_t waits_until; /* end of the current wait, in seconds since 1970; 0: no wait */
    char error[RECONCILE_ERROR_MAX]; /* why the run ended early */

    /* Set by the functions below. */
    const struct reconcile_provider *provider;
    char *api;
    struct buf credential;    /* sent in place of api_key; empty: none */
    bool records;             /* the role may write webhook_reconciled */
    bool unlisted;            /* the provider's list omits events of the endpoint */
    int64_t unhandled;        /* missing events without a handler */
    int64_t ambiguous;        /* missing events that may belong to another endpoint */
    char ambiguous_type[256]; /* type of the first doubtful event */
    char usual_version[64];   /* API version of the deliveries; "": not asked yet, "-": no check */
    struct web *web;
    struct responder *responder;
    struct reconcile_sent *sent; /* NULL: the endpoint gets all that the provider lists */
    struct reconcile_seen_types *seen_types; /* NULL until needed */
};

/* Finds the missing events and has them applied. ST_USAGE: the provider cannot be asked. ST_CONF:
 * api_key or api is missing or wrong. ST_REFUSED: the provider refuses or does not answer. ST_DB_*.
 * r->error says why. */
enum status reconcile(struct reconcile *r) MUST_CHECK;

/* Returns whether the endpoint's provider has a list of events to ask for. */
bool reconcile_asks(const struct conf_endpoint *endpoint) MUST_CHECK;

/* Checks api and api_key without a request. true also for an unsupported provider. */
bool reconcile_configured(const struct conf_endpoint *endpoint,
                          char error[RECONCILE_ERROR_MAX]) MUST_CHECK;

/* The rest is for src/reconcile alone. */

struct reconcile_provider {
    const char *name;
    const char *api;     /* NULL: the configuration must name it */
    int patience;        /* seconds to wait at a rate limit that names no time; doubled each time */
    int listed_days;     /* how far back the provider lists events */
    bool lists_one_hook; /* rather than the account's events */
    enum status (*run)(struct reconcile *r);

    /* These may be NULL. */
    const struct list_api *list;        /* for reconcile_list */
    const char *sandbox;                /* api of the test environment */
    const char *live_key, *sandbox_key; /* prefixes of api_key */
    const char *token_path;             /* exchanges api_key for an access token */
};

/* Returns NULL for an unsupported provider. */
const struct reconcile_provider *reconcile_provider(const struct conf_endpoint *endpoint);

/* An event in the provider's list. */
struct provider_event {
    char id[256];
    char type[256];
    char version[64]; /* the event's api_version; "": none */
    int64_t created;  /* seconds since 1970 */
    int livemode;     /* 1, 0, or -1 if unknown */
    const char *text; /* the event's bytes in the answer; NULL: the list has none */
    size_t len;
    int64_t delivery; /* GitHub's number of the delivery, to ask for a repeat */
    enum provider_event_state {
        EVENT_SETTLED,   /* has a receipt, or is not wanted here */
        EVENT_UNHANDLED, /* missing, and has no handler */
        EVENT_AMBIGUOUS, /* missing, and perhaps not for this endpoint */
        EVENT_MISSING    /* missing, and to be applied */
    } state;
};

/* reconcile_auth.c */

/* Sends an authenticated request by reconcile_call; body NULL: GET. Renews an expired token. */
enum status reconcile_request(struct reconcile *r, const char *url, const char *headers,
                              const char *body, struct web_response *answer) MUST_CHECK;
/* Likewise. post: POST with an empty body. */
enum status reconcile_ask(struct reconcile *r, const char *url, const char *headers, bool post,
                          struct web_response *answer) MUST_CHECK;

/* reconcile_paging.c */

/* Adds a text to a set, which starts as NULL and ends with json_object_put. ST_NOMEM. */
enum status reconcile_set_add(struct json_object **set, const char *text, bool *added) MUST_CHECK;
/* Adds a cursor or URL to such a set. ST_REFUSED: the page was visited before. */
enum status reconcile_visit_page(struct reconcile *r, struct json_object **visited,
                                 const char *page) MUST_CHECK;
/* Fails with ST_REFUSED because the next page cannot be followed. */
enum status reconcile_bad_paging(struct reconcile *r) MUST_CHECK;

/* reconcile_ask.c */

/* Sends call's url, headers and text body. Retries with backoff, at least as late as the provider
 * asks. ST_REFUSED: r->error says why. The caller releases answer->body. */
enum status reconcile_call(struct reconcile *r, struct web_call call,
                           struct web_response *answer) MUST_CHECK;
/* Returns whether the provider would refuse every further question too. */
bool reconcile_refused(const struct web_response *answer) MUST_CHECK;
/* Waits and shows the progress. A request to stop ends the wait at once. */
void reconcile_wait(struct reconcile *r, int ms);
/* Reads and writes a time in UTC, "2026-12-17T05:53:37Z", as seconds since 1970. 0: no time was
 * read. */
int64_t reconcile_read_time(const char *text) MUST_CHECK;
const char *reconcile_write_time(int64_t seconds, char out[RECONCILE_TIME_MAX]);
/* Keeps a reason in r->error and returns the status. */
enum status reconcile_fail(struct reconcile *r, enum status status, const char *format, ...)
    PRINTF_LIKE(3, 4);
void reconcile_say(const struct reconcile *r, const char *format, ...) PRINTF_LIKE(2, 3);

/* reconcile_period.c */

/* Unless since_given, moves r->since back to the start of a gap, but not to before the endpoint's
 * first receipt. Says which part of the gap the run cannot cover. */
enum status reconcile_begin(struct reconcile *r) MUST_CHECK;
/* Returns the time of the oldest event that the provider still lists. */
int64_t reconcile_oldest_listed(const struct reconcile *r);
/* Returns the days for a --since that reaches back to a time: at least the default. */
int reconcile_days(int64_t since);
/* Records the period in webhook_reconciled, if the run has left nothing missing. */
enum status reconcile_record(struct reconcile *r) MUST_CHECK;

/* reconcile_inbox.c */

/* webhook_inbox with a column test on every schema version: from 15 on the inner name is the
 * table's, before that the outer default. */
#define RECONCILE_RECEIPTS                                                                         \
    "(SELECT w.* FROM (SELECT false AS test) AS before_015, LATERAL (\n"                           \
    "   SELECT provider, endpoint, event_type, account, livemode, received_at, processed_at,\n"    \
    "          test OR event_type = 'hookonce.selftest' AS test\n"                                 \
    "     FROM webhook_inbox) AS w) AS receipts"

/* Runs a query on a session that may have been idle for an hour. */
enum status reconcile_query(struct reconcile *r, const char *sql, const struct db_params *params,
                            struct db_rows **rows) MUST_CHECK;
/* Adds two parameters: provider and endpoint. */
void reconcile_bind(const struct reconcile *r, struct db_params *params);
/* Sets the state of each event. */
enum status reconcile_compare(struct reconcile *r, struct provider_event *events,
                              int count) MUST_CHECK;
/* Counts the event as found, and by its state. */
void reconcile_count(struct reconcile *r, const struct provider_event *event);
/* Tells whether the endpoint got thin events, from 30 days before r->since on. */
enum status reconcile_had_thin(struct reconcile *r, bool *had) MUST_CHECK;
/* Warns once if the event's API version is not the usual one of the endpoint's deliveries. */
enum status reconcile_check_version(struct reconcile *r,
                                    const struct provider_event *event) MUST_CHECK;
void reconcile_seen_types_free(struct reconcile_seen_types *seen_types);

/* reconcile_deliver.c: delivers a missing event and reports the outcome. */
void reconcile_deliver(struct reconcile *r, const struct provider_event *event);

/* reconcile_sent.c */

enum reconcile_sending {
    SENDS_NOT,
    SENDS_PERHAPS, /* the provider does not say */
    SENDS
};
/* A webhook that leads to the endpoint. */
struct reconcile_destination {
    bool thin;
    bool own; /* gets the account's own events, not only connected accounts' or simulated ones */
    bool undated;    /* the provider does not say when it was changed */
    int64_t changed; /* seconds since 1970 */
    struct json_object *types;
};
/* Makes r->sent an empty list, which means that the provider does not say. ST_NOMEM. */
enum status reconcile_sent_reset(struct reconcile *r) MUST_CHECK;
/* Adds a copy to that list, with its own reference to types. ST_NOMEM. */
enum status reconcile_sent_add(struct reconcile *r,
                               const struct reconcile_destination *d) MUST_CHECK;
/* Reads Stripe's list of webhook endpoints into r->sent. ST_OK also if the key has no right to read
 * the list. */
enum status reconcile_sent_read(struct reconcile *r) MUST_CHECK;
/* Returns whether the provider sent events of the type to the endpoint at the time created.
 * trusted: a person says that no other program has handled the events, whatever was changed since.
 */
enum reconcile_sending reconcile_sends(const struct reconcile_sent *sent, const char *type,
                                       int64_t created, bool trusted);
/* Returns whether Stripe says that the endpoint gets thin events. */
bool reconcile_sends_thin(const struct reconcile_sent *sent);
/* Returns whether a type belongs to thin events: v1.… or v2.…. */
bool reconcile_thin(const char *type);
/* Returns the header line that sets the API version of Stripe's answer on a path. */
const char *reconcile_version(const char *path);
void reconcile_sent_free(struct reconcile_sent *sent);

/* reconcile_object.c: fetches the objects that handlers of thin events asked for, then works all
 * receipts that are due. */
enum status reconcile_objects(struct reconcile *r) MUST_CHECK;

enum status reconcile_stripe(struct reconcile *r) MUST_CHECK;
enum status reconcile_list(struct reconcile *r) MUST_CHECK;
enum status reconcile_github(struct reconcile *r) MUST_CHECK;

#endif
