/* store_state.h: what a process has learned about one database while storing requests. It only
 * saves time: no guarantee depends on it. A zeroed struct is the initial state; it owns no memory.
 */
#ifndef HOOKONCE_STORE_STATE_H
#define HOOKONCE_STORE_STATE_H

#include "inbox/type_history.h"

struct store_state {
    int64_t down_since; /* clock_ms of the first failed connection of an outage; 0: no outage */
    int duplicates;     /* consecutive ones, up to the last request */
    struct type_history types;
};

#endif
