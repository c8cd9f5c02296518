/* events.h: lists, retries and skips the events of the inbox. */
#ifndef HOOKONCE_ADMIN_EVENTS_H
#define HOOKONCE_ADMIN_EVENTS_H

#include "admin/audit.h"
#include "admin/events_filter.h"
#include "admin/selection.h"
#include "admin/states.h"
#include "admin/view.h"
#include "conf/conf.h"

#define CAUSE_HELP "only this cause (see hookonce causes) or error text"
#define RECEIPT_STATES                                                                             \
    STATE_PENDING ", " STATE_RUNNING ", " STATE_RETRYING ", " STATE_DEAD                           \
                  ", processed, ignored, paused"

/* The rows of hookonce list, and those of the dashboard, which pages with a cursor. */
extern const struct view events_view, events_cursor_view;
extern const struct view_column events_cursor_columns[];

struct events_scan {
    const struct view *view;
    int limit, offset;
    int budget_ms;                                 /* after which the scan stops; 0: never */
    void (*progress)(void *self, int64_t seconds); /* seconds scanned so far; may be NULL */
    void *self;
    int64_t reached; /* result: older events were not examined; 0: all were */
};

/* Lists events, newest first. Scans backwards in periods, and no further than the page needs. The
 * caller frees the rows. */
enum status events_list(struct db *db, const struct events_filter *filter, struct events_scan *scan,
                        struct db_rows **rows);

/* Returns the part :candidates of events.sql that suits reading all events of the filter's period.
 */
struct sql_part events_candidates(const struct events_filter *filter);

/* Returns no row if the endpoint has events; else one value, the endpoints that have any. */
enum status events_other_endpoints(struct db *db, const char *endpoint, struct db_rows **rows);

enum events_action {
    EVENTS_RETRY,           /* failed and dead-lettered events; moves named pending ones */
    EVENTS_RETRY_IGNORED,   /* without a handler, or filtered out; skipped ones only by id */
    EVENTS_REPLAY,          /* what was applied or delivered; by id also what was skipped */
    EVENTS_RETRY_OR_REPLAY, /* those of EVENTS_RETRY and of EVENTS_REPLAY */
    EVENTS_SKIP,            /* failed or held events, and failed requests; needs a note */
};

struct events_change {
    enum events_action action;
    struct events_filter filter;
    const char *rows;  /* from selection_resolve_scopes, for filter.ids; NULL: on any endpoint */
    bool handler_only; /* leaves forwards alone */

    /* Results of events_select. events_change_release must follow. */
    struct selection selection;
    struct db_rows *found; /* owns filter.found */
    int64_t excluded;      /* ignored events that the livemode and account filters keep out */
    int64_t receipts;      /* selected events whose receipt changes, not only their forwards */
    struct {
        int64_t count;
        const char *ids, *replay_ids; /* arrays; NULL: none */
        const char *pending_ids;      /* an array of those that are named to be moved; NULL: none */
        int64_t replays; /* delivered forwards; a replay removes their mark and changes their key */
        int64_t superseded; /* finished ones that are left out, because of latest = on */
        int64_t skipped;    /* left out by a replay, because nobody has typed their events' ids */
        const char *probably_applied; /* an array of those left out for that reason; NULL: none */
        /* Private. */
        const struct conf *conf;
        struct db_rows *rows, *filtered;
    } forwards;
    struct {
        struct db_rows *plan; /* from queue_plan_move; NULL: no pending forward is named */
        int64_t events;       /* selected events of which nothing is retried, but a forward moves */
    } move;
};

/* Selects the events that the action applies to. Ignored events must pass their endpoint's filters
 * in conf; where conf is NULL or lacks the endpoint, the decision made on arrival stands. */
enum status events_select(struct db *db, const struct conf *conf, struct events_change *change);
/* Returns the keys of the selected events whose receipts are to be changed. */
const char *events_receipt_keys(const struct events_change *change);
/* Changes those of the selected events that still qualify, and resolves their reviews. */
enum status events_apply(struct db *db, const struct events_change *change, struct actor *actor,
                         int64_t *changed);
/* The same in the caller's transaction, without an audit log entry. It moves no forward. */
enum status events_write(struct db *db, const struct events_change *change, const char *note,
                         int64_t *changed);
/* Replays delivered forwards alone, in the caller's transaction, which audit_begin has begun with
 * CODE_REPLAYED. ids: an array of message ids. Adds the number of their events to *changed. */
enum status events_replay_forwards(struct db *db, const char *ids, int64_t *changed);
void events_change_release(struct events_change *change);

/* Return true if the heartbeats show that none is running, and that cron does not run one. */
bool events_lack_worker(struct db *db) MUST_CHECK;
bool events_lack_dispatcher(struct db *db) MUST_CHECK;

#endif
