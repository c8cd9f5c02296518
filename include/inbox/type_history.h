/* type_history.h: how the last events of each endpoint and type were applied, for responders and
 * workers. It tells a batch which events need a transaction of their own, and which functions are
 * too slow for it. The receive statement looks up bindings and triggers itself, so an outdated
 * record costs only time. A zeroed struct is empty. */
#ifndef HOOKONCE_TYPE_HISTORY_H
#define HOOKONCE_TYPE_HISTORY_H

#include "inbox/receipt.h"

#define TYPE_HISTORY_SIZE 256

struct type_record {
    uint32_t hash;        /* 0: unused */
    enum binding binding; /* as the last statement found it; BINDING_UNKNOWN after a failure */
    bool was_batched;     /* without that, fires_trigger is unknown */
    bool fires_trigger;   /* a user's trigger, as the last batch found it */
    int last_us;          /* the function's last run; 0: none */
    int longest_us;       /* its longest recent run */
    uint32_t ran_at;      /* the low bits of clock_ms */
};

struct type_history {
    struct type_record records[TYPE_HISTORY_SIZE];
};

/* Returns a type's record; a new one may replace another. */
struct type_record *type_history_find(struct type_history *history, const char *endpoint,
                                      const char *type);

/* Records a statement that succeeded. */
void type_history_applied(struct type_record *type, const struct binding_run *run);
/* Records a duplicate, which keeps the last runs recent but does not count as a quick one. */
void type_history_duplicate(struct type_record *type);
/* Records a statement that failed after so many milliseconds. */
void type_history_failed(struct type_record *type, int64_t ms);

/* Returns whether a function was bound to the type. */
bool type_history_is_bound(const struct type_record *type) MUST_CHECK;
/* Returns whether no event of the type has been applied, and none has failed. */
bool type_history_is_new(const struct type_record *type) MUST_CHECK;
/* Returns how many runs of a bound type's function fit into one round trip; at least 1. */
int type_history_room(const struct type_record *type) MUST_CHECK;

#endif
