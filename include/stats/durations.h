/* durations.h: histograms of response times, one for each endpoint. They are collected in memory,
 * and written to the table hookonce_durations with the response counts (response_counts.h). */
#ifndef HOOKONCE_DURATIONS_H
#define HOOKONCE_DURATIONS_H

#include "conf/conf.h"
#include "stats/record_list.h"

#define DURATION_BUCKETS   15
#define DURATION_UNBOUNDED INT32_MAX

/* The buckets' upper bounds in milliseconds, ascending; the last is DURATION_UNBOUNDED. */
extern const int duration_bounds[DURATION_BUCKETS];

/* Its layout is part of the format of the plain CGI counts file. */
struct duration_bucket {
    char endpoint[CONF_NAME_MAX + 1];
    int test; /* nonzero: test traffic */
    int bound_ms;
    int64_t responses, slow, total_ms, max_ms;
    int64_t first, last; /* clock_wall, of the earliest and the latest response */
};

/* Returns the index of the bucket that a response time belongs to. */
int duration_index(int64_t ms);
/* Returns the response time from which a request counts as slow. */
int duration_slow_ms(const struct conf_endpoint *endpoint);

/* Adds responses to their bucket in a list of struct duration_bucket. */
void durations_add(struct record_list *durations, const struct duration_bucket *more);

#endif
