/* request.h: one request from a provider, from its intake to its response. Owns the body, the
 * verified body and the event, which are made in this order. */
#ifndef HOOKONCE_INBOX_REQUEST_H
#define HOOKONCE_INBOX_REQUEST_H

#include "common/jsonbuild.h"
#include "common/log.h"
#include "conf/tenant.h"
#include "http/http.h"
#include "inbox/receipt.h"
#include "provider/elements.h"
#include "provider/event.h"
#include "provider/protocol.h"
#include "provider/scheme.h"

/* The events of a list, which are parsed on demand. */
struct event_source {
    int count;
    /* Reads the i-th event; event_release must follow. NULL: the request is a single event. */
    enum status (*get)(void *self, int i, struct event *event);
    void *self;
};

/* What a circuit breaker has decided about an attempt to store a request. */
struct store_limits {
    bool defers; /* store the receipt without running its handler */
    /* Returns whether a failed transaction may be retried. *pause: whether to sleep before that. */
    bool (*allows_retry)(void *self, bool *pause);
    void *self;
};

struct request {
    const struct http_request *http;
    struct http_reply *reply; /* its status says how far the request has got */
    int64_t began;            /* clock.h, milliseconds */
    const struct conf_endpoint *endpoint;
    struct tenant *tenant; /* owns endpoint, if that is a tenant's */
    bool unknown_tenant;   /* the path has a tenant's form, but no such tenant exists */
    const struct conf_endpoint *meant_for; /* verifies a request whose path has no endpoint */
    bool test;                             /* test traffic (test_mark.h) */
    bool hides_path;                       /* the path may hold a secret */
    struct buf body;
    struct scheme_facts signature;
    struct verified *verified;
    struct event event;
    struct event_source elements;
    struct buf cursors;   /* for each element: a struct event_list, or without "each" its address */
    struct elements list; /* without "each": where those addresses are */
    bool lacks_envelope;  /* that of its list was too large to store (original.h) */
    struct buf rules;     /* made by request_receipt */
    struct buf context;   /* headers and query parameters to store, as a JSON object; or empty */
    struct jsonbuild context_root; /* that object; see request_open_context */
    struct buf context_headers;    /* the names of those headers (request_context.h) */
    bool spoolable;                /* the spool takes the request if the database does not */
    bool replayed;                 /* read from the spool: the provider will not retry it */
    const char *challenge;         /* the provider's challenge, which is not recorded; NULL: none */
    int64_t spooled_ms;            /* how long it waited in the spool */
    char **keys;        /* chosen for each event (receipt_key.h); it and each may be NULL */
    bool ambiguous_key; /* one of them may be another event's */
    struct receive_result result;
    const char *db_error;   /* the database's error, or "" */
    const char *conf_error; /* what is wrong with the configuration, or "" */
    bool disk_full;         /* the database has failed this request with SQLSTATE_DISK_FULL */
    bool stored;            /* committed in a batch */
    bool ran_separately;    /* in that batch, it had a statement or a function call of its own */
    bool gathered;          /* its process took it together with others, and it may have waited */
    int tries;              /* tries to store */
    int losses;             /* tries that lost the database session */

    bool is_restored;         /* read from the backup's copy, whose events have their keys as ids */
    const char *stored_rules; /* those under which it was stored before a restore; or NULL */
    /* In a restore: has a member for the key of each event that an operator has skipped; or NULL.
     */
    struct json_object *skipped;

    const struct store_limits *limits; /* on the current attempt to store; NULL: none */

    char handler_error[DB_ERROR_MAX];   /* with which the event is to be kept (awaited.h), or "" */
    char api_error[PROTOCOL_ERROR_MAX]; /* why the provider's API failed, or "" */
};

void request_init(struct request *r, const struct http_request *http, struct http_reply *reply);
void request_release(struct request *r);

/* Does what the provider's protocol requires after verification (protocol.h). ST_PROVIDER_API,
 * ST_SIG_CLAIM, ST_NOMEM. */
enum status request_follow_up(struct request *r);

/* Fills r->elements if the endpoint takes each element of a list as an event. Without "each", that
 * is so for several elements that were verified by themselves: each event is the body with one of
 * them. ST_NOMEM. */
enum status request_split(struct request *r);

/* Adds "test", "builtin_handlers", "unreadable", "original" and "filters" to the request context,
 * where they apply. ST_NOMEM. */
enum status request_annotate(struct request *r);

/* Adds something about the i-th event of a request to out. */
typedef void event_writer(const struct request *r, int i, const struct event *event, void *out);
/* Calls add for the event, or for each element. ST_NOMEM. The caller checks out for a failure. */
enum status request_describe(const struct request *r, event_writer *add, void *out);

/* Returns the key that was chosen for the i-th event, or else its id. */
const char *request_key(const struct request *r, int i, const struct event *event);
void request_forget_keys(struct request *r);
/* Gives the i-th event a copy of the key. ST_NOMEM. */
enum status request_set_key(struct request *r, int i, const char *key);
/* Gives a single event the key that a query has returned, if any. ST_NOMEM. */
enum status request_take_key(struct request *r, const struct db_rows *rows);

/* Returns the request context as a parent for further members. Check r->context for a failure. */
struct jsonbuild request_open_context(struct request *r);
bool request_has_in_context(const struct request *r, const char *member) MUST_CHECK;

/* For an event that is stored late: notes when it arrived, or would have, in microseconds since
 * 1970 by the database's clock. Its forwards are ordered by that time. ST_NOMEM. */
enum status request_note_arrival(struct request *r, int64_t arrived_us);
/* Notes that reconcile has fetched the event. arrived_us: when it would have arrived; 0: unknown.
 */
enum status request_note_recovery(struct request *r, int64_t arrived_us);

/* Describes the receipt, which points into the request, without its handler. ST_NOMEM. */
enum status request_receipt(struct request *r, struct receipt *receipt);

/* Adds the result of a stored request to a log line. */
void request_log_outcome(struct log_line *line, const struct request *r);

#endif
