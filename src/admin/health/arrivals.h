/* arrivals.h: the event types or values that arrived, as :filters_tally counts them, and
 * their comparison with the patterns of a filter. Everything points into the query's rows. */
#ifndef HOOKONCE_HEALTH_ARRIVALS_H
#define HOOKONCE_HEALTH_ARRIVALS_H

#include "common/buf.h"
#include "postgres/db.h"

/* The rows are grouped by kind and name, with the most frequent value first. */
enum {
    ARRIVAL_KIND,
    ARRIVAL_NAME,
    ARRIVAL_VALUE,
    ARRIVAL_SINCE, /* from when to recover, in seconds since 1970 */
    ARRIVAL_LATEST,
    ARRIVAL_COUNT,
    ARRIVAL_REAL,    /* the count without test traffic */
    ARRIVAL_HANDLED, /* real events that a handler took, or may still take */
    ARRIVAL_IGNORED  /* events that nothing took, with test traffic */
};

/* The rows from first up to end. */
struct arrivals {
    const struct db_rows *rows;
    int first, end;
};

struct tally {
    int64_t since, latest, count, real, handled, ignored;
};

/* Alternatives, each of which may end in *. None: everything matches. */
struct patterns {
    const char *const *of;
    int count;
    bool ignore_case;
};

/* Returns one group of rows, which may be empty. name NULL: all of the kind. */
struct arrivals arrivals_of(const struct db_rows *rows, const char *kind, const char *name);
const char *arrivals_value(const struct arrivals *arrivals, int row);
/* Adds up the values that match the patterns; all values if patterns is NULL. */
struct tally arrivals_tally(const struct arrivals *arrivals, const struct patterns *patterns);
/* Returns a value that patterns->of[n] was probably meant to match, and that no pattern matches.
 * NULL: there is none. */
const char *arrivals_near_miss(const struct arrivals *arrivals, const struct patterns *patterns,
                               int n);
/* Returns whether a pattern has a separator that no type has, as pull_request.opened among GitHub's
 * types. */
bool arrivals_lack_separator(const struct arrivals *types, const char *pattern) MUST_CHECK;
/* Returns whether all values have one form, such as a number or a path, and no pattern has it. */
bool arrivals_have_other_form(const struct arrivals *values,
                              const struct patterns *patterns) MUST_CHECK;
/* Appends the most frequent values with their counts: "push (3), ping (1)". */
void arrivals_describe(const struct arrivals *arrivals, struct buf *out);
/* Appends the first patterns, separated by commas. */
void patterns_describe(const struct patterns *patterns, struct buf *out);

#endif
