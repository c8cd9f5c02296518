/* reconcile.h: finds the events that a provider sent to an endpoint and that the inbox never got.
 * Compares the provider's list with the receipts. Missing events go through respond.h like any
 * request, oldest first; if a request arrives at the same moment, the receipt's key decides.
 * GitHub is asked to redeliver. An event is left alone if another endpoint or program may have
 * handled it, or the route may have had it directly; the run then has a shortfall, as for anything
 * else that it cannot cover, and opens a review. A run that is stopped half-way has lost nothing. A
 * provider is a row in reconcile.c, and either a row in list_table.c or a function
 * (reconcile_NAME.c). */
#ifndef HOOKONCE_RECONCILE_H
#define HOOKONCE_RECONCILE_H

#include "common/compiler.h"
#include "common/status.h"
#include "conf/conf.h"
#include "http/web.h"
#include "postgres/db.h"
#include "responder/respond.h"
#include <stdbool.h>
#include <stdint.h>

#define RECONCILE_ERROR_MAX 512
#define RECONCILE_REVIEW    "reconcile_incomplete" /* the reason of a shortfall's review */
#define RECONCILE_DAYS      3 /* the default period; a gap in the receipts extends it */
#define RECONCILE_PROVIDERS "stripe, paddle, paypal, square, gocardless and github"

struct subscriptions;        /* types that the provider sends to the endpoint */
struct reconcile_seen_types; /* types that the endpoint has received */
struct held_reviews;         /* of the events that earlier runs have left out */
struct held_review;

/* What tells whether the endpoint's route may have had an event directly. */
struct route_history {
    int64_t last_arrival; /* when the provider last delivered a new event */
    bool bypassed;        /* the route has acknowledged an event since then */
};

struct reconcile {
    /* Set by the caller. */
    const struct conf *conf;
    const struct conf_endpoint *endpoint; /* a member of conf */
    const char *file; /* path of the configuration; NULL: where the responder finds it */
    struct db *db;
    int64_t since;    /* seconds since 1970 */
    int64_t until;    /* likewise; later events are left to the next run */
    bool start_given; /* the user chose since, with --from or --since */
    bool until_given;
    bool sends_held;  /* --since: the user vouches that nothing else has handled the events */
    const char *type; /* this type alone, may end in *; NULL: types that have a handler */
    bool all;         /* also types without a handler */
    bool dry_run;     /* report missing events, but apply nothing */
    /* Reports one missing event and its outcome. */
    void (*report)(void *to, const char *id, const char *type, const char *outcome);
    /* Shows a warning or notice to the user. */
    void (*say)(void *to, const char *sentence);
    /* Called regularly while the totals below grow, and each second of a wait. */
    void (*progress)(void *to, const struct reconcile *r);
    void *to;

    /* Totals of the run. */
    int64_t found;   /* events in the provider's list */
    int64_t missing; /* found events that the inbox lacks and that are to be applied */
    int64_t done;    /* events recorded, redeliveries requested, and objects fetched */
    int64_t failed;
    int shortfalls; /* reasons why the run is incomplete; each has a review */
    int doubled;    /* those of them that are a second webhook at the route, not missing events */
    int64_t waits_until; /* end of the current wait, in seconds since 1970; 0: no wait */
    char error[RECONCILE_ERROR_MAX]; /* why the run ended early */

    /* Private to src/reconcile. */
    const struct reconcile_provider *provider;
    char *api;
    struct buf credential; /* sent in place of api_key; empty: none */
    bool may_record;       /* the role may write webhook_reconciled */
    bool was_covered;      /* an earlier run was complete */
    bool listed_live;      /* Stripe's list has had an event of live mode */
    bool unlisted;         /* the provider's list omits events of the endpoint */
    int64_t unhandled;     /* missing events without a handler */
    int64_t undecided;     /* events left out that wait for an operator */
    int64_t decided;       /* events left out that an operator has dropped */
    bool unused;           /* the endpoint has no receipt, and the user chose no period */
    struct buf left_out;   /* the undecided events, in the groups of reconcile_left_out.c */
    struct json_object *unhandled_types; /* a set: the types of the events without a handler */
    struct buf subjects;                 /* of the shortfalls, one per line */
    const char *account;    /* the connected account whose lists are read; NULL: api_key's own */
    char usual_version[64]; /* API version of the webhooks; "": not read yet, "-": no check */
    struct web *web;
    struct responder *responder;
    struct subscriptions *subscriptions; /* NULL: the endpoint gets all that the provider lists */
    struct subscriptions *webhooks;      /* all of the account's; NULL like subscriptions */
    bool lacks_webhook;                  /* they were all read, and none matches the endpoint */
    /* Before this time, a missing receipt does not show that an event is new. */
    int64_t receipts_from;
    struct held_reviews *held;
    const struct held_review *chosen_review; /* the run is this review's command; NULL: of none */
    struct route_history route;
    struct reconcile_seen_types *seen_types; /* NULL until needed */
};

/* Finds the missing events and delivers them. ST_USAGE: the provider is not supported, or the
 * period is empty. ST_CONF: api_key or api is missing or wrong, or the endpoint has the front and
 * sends_held is false. ST_REFUSED: the provider rejects a request or does not respond. ST_DB_*.
 * r->error says why. */
enum status reconcile(struct reconcile *r);

/* Returns whether the endpoint's provider is supported, that is, has an API that lists events. */
bool reconcile_supports(const struct conf_endpoint *endpoint) MUST_CHECK;

/* Returns for how many days the provider with the longest memory lists its events. */
int reconcile_listed_days_max(void) MUST_CHECK;

/* Returns whether the endpoint forwards to a URL, which the provider could also call directly. */
bool reconcile_has_route(const struct conf_endpoint *endpoint) MUST_CHECK;

/* Checks api and api_key without a request. true also for an unsupported provider. */
bool reconcile_configured(const struct conf_endpoint *endpoint,
                          char error[RECONCILE_ERROR_MAX]) MUST_CHECK;

#endif
