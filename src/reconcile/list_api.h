/* list_api.h: reads a provider's paginated JSON lists as a row of list_table.c describes them.
 * Members are named by paths (jsonpath.h). Every request goes to r->api: of a next-page link only
 * the query is used. */
#ifndef HOOKONCE_LIST_API_H
#define HOOKONCE_LIST_API_H

#include "common/jsonbuild.h"
#include "reconcile_internal.h"

enum list_paging {
    PAGING_NONE,
    PAGING_CURSOR, /* next is a cursor, absent or empty on the last page */
    PAGING_URL,    /* next is a URL, also on the last page; more tells whether to follow it */
    PAGING_LINKS   /* next is an array of {rel, href} */
};

struct list_format {
    const char *path; /* with the query; {from} and {to} stand for RFC 3339 times */
    /* Adds the members of the object to POST, given the same times. NULL: the request is a GET. */
    void (*body)(struct jsonbuild object, const char *from, const char *to);
    const char *items, *id; /* the array, and an item's id */
    bool omits_empty;       /* an empty page may lack the array */
    enum list_paging paging;
    const char *next, *more;
    const char *cursor;  /* the parameter or member that takes the cursor */
    const char *expired; /* errors.0.code for an expired cursor; NULL: they do not expire */
    const char *version; /* the API version of a page's items; may be NULL */
};

/* The account's webhooks. Members after types may be NULL. */
struct list_webhooks {
    struct list_format list; /* path NULL: every webhook receives every type */
    const char *url;
    const char *secret; /* the member to compare with the endpoint's secret */
    const char *types;
    const char *type_name;   /* in an element of types; NULL: the element is the name */
    const char *detail_path; /* followed by the id, returns the secret that the list omits */
    const char *other_path;  /* lists the webhooks that belong to the account, and to no app */
    const char *changed, *version;
    const char *enabled; /* false: the webhook is disabled */
    const char *traffic; /* "simulation": the webhook receives no real events */
};

struct list_api {
    const char *headers;
    struct list_format events;
    const char *created;     /* an event's time */
    bool unfiltered;         /* the list has no time filter, and is sorted newest first */
    const char *batch;       /* the array that holds the events in a webhook's body; NULL: none */
    const char *delivery_id; /* a member that webhooks have, but listed events lack; NULL: none */
    const char *partner;     /* present in webhooks about other accounts; may be NULL */
    const char *enable;      /* the request without which no events are listed; may be NULL */
    struct list_webhooks webhooks;
};

extern const struct list_api list_paddle, list_paypal, list_square, list_gocardless;

/* list_pages.c */

struct list_walk {
    struct reconcile *r;
    const struct list_format *format;
    int64_t from, to; /* seconds since 1970, inclusive */
    /* Called once for each id, and for each item without one (""). item lasts for the call. */
    enum status (*visit)(struct list_walk *walk, const char *id, const char *item);
    void *self;
    bool done;        /* set by visit: no further page is needed */
    int code;         /* HTTP status of the last response */
    char version[64]; /* of the current page, or "" */
};

/* Visits the items of all pages. ST_OK also after a request to stop. */
enum status list_walk(struct list_walk *walk);
/* Requests a JSON object; body NULL: by GET. The caller releases response->body. */
enum status list_request(struct reconcile *r, const char *url, const char *body,
                         struct web_response *response);
/* Returns the value at a path; NULL if there is none, or json or path is NULL. */
const char *list_find(const char *json, const char *path);
/* Returns an array's first element; NULL if there is none, or the value is no array. */
const char *list_first(const char *value);
/* Decodes a JSON string. Returns false and writes "" if the value is NULL, empty, too long or not
 * plain text. */
bool list_text(const char *value, char *out, size_t size);
/* Appends a text, percent-encoded. */
void list_escape(const char *text, struct buf *out);

#define LIST_MICROS 1000000 /* in a second */

/* Prepares a walk over the part of a period that the provider still lists. false: none. */
bool list_period(struct list_walk *walk, int64_t from, int64_t to) MUST_CHECK;
/* Returns an event's time in microseconds since 1970, or 0. Ends a walk that has left its
 * period. */
int64_t list_event_time(struct list_walk *walk, const char *item);

/* list_account.c */

/* ST_CONF: api_key belongs to another account or environment. Sets r->unlisted for an endpoint
 * that receives other accounts' events. */
enum status list_check_account(struct reconcile *r);
/* Some providers list events only from the time when the list was enabled. Call this after reading
 * the list: it sets r->unlisted if the list may not cover the period. ST_CONF: the list is empty
 * although the endpoint has received events. */
enum status list_check_enabled(struct reconcile *r);

#endif
