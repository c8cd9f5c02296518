/* store_state.h: what storing deliveries has learned about one database. It only saves time: no
 * guarantee depends on it. A zeroed struct is the initial state; it owns no memory. */
#ifndef HOOKONCE_STORE_STATE_H
#define HOOKONCE_STORE_STATE_H

#include "inbox/type_history.h"

struct store_state {
    bool old_schema;     /* the schema version was below 13 when it was last checked */
    int64_t down_since;  /* clock_ms of the first failed connection of an outage; 0: no outage */
    bool has_signatures; /* the table hookonce_signatures is known to be usable */
    bool has_tenants;    /* the schema is known to keep tenants apart */
    int duplicates;      /* in a row, up to the last delivery */
    struct type_history types;
};

#endif
