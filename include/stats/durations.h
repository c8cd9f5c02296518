/* durations.h: histograms of response times that are not written yet (response_counts.h). A zeroed
 * struct is empty. Without memory a response is not counted. */
#ifndef HOOKONCE_DURATIONS_H
#define HOOKONCE_DURATIONS_H

#include "common/buf.h"
#include "conf/conf.h"

#define DURATION_BUCKETS   15
#define DURATION_UNBOUNDED INT32_MAX

/* Upper bounds in milliseconds, ascending; the last is DURATION_UNBOUNDED. */
extern const int duration_bounds[DURATION_BUCKETS];

/* Has no pointers, because plain CGI keeps it in a file. */
struct duration_bucket {
    char endpoint[CONF_NAME_MAX + 1];
    int test; /* nonzero: test traffic */
    int bound_ms;
    int64_t responses, slow, total_ms, max_ms;
    int64_t first, last; /* clock_wall */
};

struct durations {
    struct duration_bucket *of;
    int count;
};

/* Returns the bucket that a response time belongs to. */
int duration_index(int64_t ms);
/* Returns the response time from which a delivery counts as slow. */
int duration_slow_ms(const struct conf_endpoint *endpoint);

void durations_add(struct durations *all, const struct duration_bucket *more);
bool durations_have_slow(const struct durations *all);
/* Appends a JSON array, with times as ages in seconds. */
void durations_json(const struct durations *all, struct buf *out);
void durations_release(struct durations *all);

#endif
