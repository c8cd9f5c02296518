/* response_times.h: reads the response times of a struct health, which cover the last 24 hours. */
#ifndef HOOKONCE_ADMIN_RESPONSE_TIMES_H
#define HOOKONCE_ADMIN_RESPONSE_TIMES_H

#include "admin/health.h"
#include "stats/durations.h"

struct response_times {
    const char *endpoint; /* belongs to the struct health */
    int64_t responses, slow;
    int64_t p50_ms, p95_ms, p99_ms, max_ms;
    int timeout_ms, slow_ms; /* the provider's timeout, and duration_slow_ms; 0: unknown */
    int64_t buckets[DURATION_BUCKETS]; /* not cumulative */
};

/* Describes the n-th endpoint that had requests. Returns false after the last one. */
bool response_times_at(const struct health *health, int n, struct response_times *times);
/* Adds pairs of bound and count, separated by spaces, to buckets. */
void response_buckets_read(const char *pairs, int64_t buckets[DURATION_BUCKETS]);
/* Writes "12 ms" or "1.5 s". Returns out. */
const char *response_time_text(int64_t ms, char out[TEXT_AGE_MAX]);

#endif
