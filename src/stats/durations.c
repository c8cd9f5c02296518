#include "stats/durations.h"

#include <string.h>

enum { SLOW_MAX_MS = 3000 }; /* hookonce's own timeouts begin at 4 s, whatever the provider's is */

const int duration_bounds[DURATION_BUCKETS] = {
    5, 10, 25, 50, 100, 250, 500, 1000, 1500, 2000, 2500, 3000, 5000, 10000, DURATION_UNBOUNDED};

int duration_index(int64_t ms)
{
    int i = 0;

    while (i < DURATION_BUCKETS - 1 && ms > duration_bounds[i])
        i++;
    return i;
}

int duration_slow_ms(const struct conf_endpoint *endpoint)
{
    return endpoint->provider_timeout_ms / 2 < SLOW_MAX_MS ? endpoint->provider_timeout_ms / 2
                                                           : SLOW_MAX_MS;
}

static void merge(struct duration_bucket *b, const struct duration_bucket *more)
{
    b->responses += more->responses;
    b->slow += more->slow;
    b->total_ms += more->total_ms;
    b->max_ms = more->max_ms > b->max_ms ? more->max_ms : b->max_ms;
    b->first = more->first < b->first ? more->first : b->first;
    b->last = more->last > b->last ? more->last : b->last;
}

void durations_add(struct record_list *durations, const struct duration_bucket *more)
{
    struct duration_bucket *all = durations->records;

    for (int i = 0; i < durations->count; i++) {
        if (all[i].bound_ms == more->bound_ms && all[i].test == more->test &&
            strcmp(all[i].endpoint, more->endpoint) == 0) {
            merge(&all[i], more);
            return;
        }
    }
    record_list_append(durations, more, sizeof(*more));
}
