/* purge.h: removes old content in short transactions. A purge that is stopped (stop.h) can simply
 * run again. No transaction is open on entry or return; the session's deadline is set here. */
#ifndef HOOKONCE_ADMIN_PURGE_H
#define HOOKONCE_ADMIN_PURGE_H

#include "admin/audit.h"
#include "conf/conf.h"

enum { PURGE_STEP_MS = 60000, PURGE_TEXT_MAX = 1024 };

enum purge_count {
    PURGED_PAYLOADS, /* blanked */
    PURGED_RECEIPTS, /* deleted */
    PURGED_DEAD_EVENTS,
    PURGED_DEAD_MESSAGES,
    PURGED_MESSAGES,
    PURGED_REVIEWS,
    PURGED_VARIANTS,
    PURGED_UNTAKEN, /* messages that no sink takes */
    PURGED_OTHER,   /* bookkeeping: neither previewed nor logged */
    PURGE_COUNTS
};

struct purge {
    int64_t seconds[KEEP_KINDS]; /* retention, or KEEP_FOREVER */
    const struct conf *conf;     /* may be NULL; the messages that its sinks take never expire */
    int batch_blocks;            /* blocks of the inbox in each transaction */
    bool logs_options;           /* log a run with new options even if it changed nothing */
    void (*progress)(const struct purge *purge, void *context); /* may be NULL */
    void *context;
    void (*index_progress)(int percent, int64_t elapsed_ms); /* as in search.h */

    /* Results, zero on entry. */
    int64_t counts[PURGE_COUNTS], pending_variants;
    int batches, batches_done; /* of receipts */
};

/* Fills in the counts and changes nothing. */
enum status purge_preview(struct db *db, struct purge *purge);
/* The counts are valid after a failure too. They are the note of the audit log entry, which is
 * then written if the database still takes it. */
enum status purge_run(struct db *db, struct purge *purge, struct actor *actor);
/* Appends the counts as phrases, with a separator between them. would: "would be " or "". */
void purge_describe(const struct purge *purge, const char *would, const char *separator,
                    struct buf *out);

#endif
