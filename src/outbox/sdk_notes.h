/* sdk_notes.h: stores what confirmations report in Hookonce-Library (outbox/sdk_report.h): a sink's
 * library in hookonce_sinks when it changes, and the flag no-rollback as a review. These writes
 * have transactions of their own, so that their failure cannot affect a delivery. */
#ifndef HOOKONCE_OUTBOX_SDK_NOTES_H
#define HOOKONCE_OUTBOX_SDK_NOTES_H

#include "attempt.h"

/* What remains to be stored about one sink. A zeroed struct has nothing. */
struct sdk_notes {
    bool changed; /* a confirmation has differed from the stored library */
    struct sdk_report latest;
    int64_t no_rollback_row; /* outbox.id of a forward that was confirmed with the flag; 0: none */
    int64_t next_store;      /* clock_ms */
    bool warned;             /* the log has reported a failure */
};

/* Takes note of an ended attempt's confirmation, if it has one. */
void sdk_notes_add(struct sdk_notes *notes, const struct attempt *a);

/* Stores the notes, if there are any. Unless this is the last call, they wait for a few seconds
 * after the previous write, because a sink's servers may have different libraries. Notes that
 * cannot be stored are kept. Sets the deadline of db. */
void sdk_notes_store(struct sdk_notes *notes, struct db *db, const char *sink, bool last);

#endif
