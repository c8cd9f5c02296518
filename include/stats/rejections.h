/* rejections.h: samples of rejected requests that are not written yet (response_counts.h). A zeroed
 * struct is empty. Without memory a sample is dropped. */
#ifndef HOOKONCE_REJECTIONS_H
#define HOOKONCE_REJECTIONS_H

#include "conf/conf.h"
#include "provider/request_summary.h"

#define REJECTIONS_KEPT 5 /* for each section and kind */

/* A sample only ever displaces one of its own kind. */
enum rejection_kind {
    REJECTION_AUTHENTIC, /* made with one of the endpoint's secrets */
    REJECTION_SIGNED,    /* has a signature or token, which is wrong or was not checked */
    REJECTION_UNSIGNED,
    REJECTION_TEST,
    REJECTION_KINDS
};
extern const char *const rejection_kinds[REJECTION_KINDS]; /* as stored */

/* Has no pointers, because plain CGI keeps it in a file. */
struct rejection {
    char endpoint[CONF_ENDPOINT_MAX + 1]; /* "": no endpoint has the path */
    char reason[32], hint[160], address[64];
    unsigned kind;
    int http;
    int timed;     /* nonzero: skew is known */
    int64_t skew;  /* seconds from signing to arrival */
    int64_t at_us; /* clock_wall_us */
    int64_t bytes; /* -1: unknown */
    struct request_summary request;
};

struct rejections {
    struct rejection *of;
    int count;
};

/* Returns what to do about a reason (status_word); NULL: nothing specific. */
const char *rejection_advice(const char *reason);

void rejections_add(struct rejections *all, const struct rejection *one);
/* Appends the argument of hookonce_keep_rejections; nothing if there are no samples. */
void rejections_json(const struct rejections *all, struct buf *out);
void rejections_release(struct rejections *all);

#endif
