#include "stats/durations.h"

#include "common/clock.h"
#include "common/jsonbuild.h"

#include <stdlib.h>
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
    return endpoint->patience_ms / 2 < SLOW_MAX_MS ? endpoint->patience_ms / 2 : SLOW_MAX_MS;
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

void durations_add(struct durations *all, const struct duration_bucket *more)
{
    struct duration_bucket *grown;

    for (int i = 0; i < all->count; i++) {
        struct duration_bucket *b = &all->of[i];

        if (b->bound_ms == more->bound_ms && b->test == more->test &&
            strcmp(b->endpoint, more->endpoint) == 0) {
            merge(b, more);
            return;
        }
    }
    grown = realloc(all->of, ((size_t)all->count + 1) * sizeof(*grown));
    if (grown == NULL)
        return;
    all->of = grown;
    memcpy(&grown[all->count++], more, sizeof(*more));
}

bool durations_have_slow(const struct durations *all)
{
    for (int i = 0; i < all->count; i++) {
        if (all->of[i].slow > 0)
            return true;
    }
    return false;
}

void durations_json(const struct durations *all, struct buf *out)
{
    const struct jsonbuild list = {json_object_new_array(), out};
    int64_t now = clock_wall();

    for (int i = 0; i < all->count; i++) {
        const struct duration_bucket *b = &all->of[i];
        struct jsonbuild item = jsonbuild_add(list, NULL, json_object_new_object());

        jsonbuild_text(item, "endpoint", b->endpoint);
        jsonbuild_number(item, "test", b->test != 0);
        jsonbuild_number(item, "bucket_ms", b->bound_ms);
        jsonbuild_number(item, "responses", b->responses);
        jsonbuild_number(item, "slow", b->slow);
        jsonbuild_number(item, "total_ms", b->total_ms);
        jsonbuild_number(item, "max_ms", b->max_ms);
        jsonbuild_number(item, "first_age", now > b->first ? now - b->first : 0);
        jsonbuild_number(item, "last_age", now > b->last ? now - b->last : 0);
    }
    jsonbuild_finish(list);
}

void durations_release(struct durations *all)
{
    free(all->of);
    *all = (struct durations){0};
}
