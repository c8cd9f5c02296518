/* sdk_notes.h: stores what confirmations tell about a sink's application, in hookonce_sinks: that
 * it confirms at all, or succeeds without that; the library that it names in Hookonce-Library
 * (outbox/sdk_report.h), and whether it has ever reported deferred-jobs. Giving the expected text,
 * which is the success_text or an event's id in a listing, is a confirmation too, of a simpler
 * kind. The flag no-rollback becomes a review. These writes have transactions of their own, so that
 * their failure cannot affect a delivery. */
#ifndef HOOKONCE_OUTBOX_SDK_NOTES_H
#define HOOKONCE_OUTBOX_SDK_NOTES_H

#include "outbox/attempt.h"

/* What the database says about whether a route has given its expected text. */
enum text_match {
    TEXT_UNKNOWN, /* its row is about another text (sink/text_history.h) */
    TEXT_NEVER,
    TEXT_INFERRED, /* from earlier deliveries */
    TEXT_SEEN,
};

/* What is known about one sink, and what remains to be stored. Starts zeroed. */
struct sdk_notes {
    bool confirms;          /* it has confirmed a forward */
    bool confirms_stored;   /* the database knows that */
    bool plain_is_unstored; /* a forward is the first to have succeeded without a confirmation */
    bool defers;            /* it has reported deferred-jobs */
    bool defers_stored;     /* the database knows that */
    bool gives_text;        /* it has given its expected text */
    enum text_match stored_text;
    bool has_stored; /* the database has a library */
    char stored[SDK_REPORT_MAX];
    bool changed; /* a confirmation has differed from the stored library */
    struct sdk_report latest;
    int64_t no_rollback_row; /* outbox.id of a forward whose response had the flag; 0: none */
    int64_t next_store;      /* clock_ms */
    bool warned;             /* the log has reported a failure */
};

/* Reads what is stored, also by other dispatchers. notes is indexed like the sinks of conf. */
enum status sdk_notes_load(struct sdk_notes *notes, struct db *db, const struct conf *conf);

/* Takes note of an ended attempt's confirmation, if it has one. all: like notes above. */
void sdk_notes_add(struct sdk_notes *all, const struct conf *conf, const struct attempt *a);

/* Sets the facts about their sinks in the attempts of a list. notes as above. */
enum status sdk_notes_recall(struct sdk_notes *notes, struct db *db, const struct conf *conf,
                             struct attempt *list);

/* Stores the notes, if there are any. Unless this is the last call, they wait for a few seconds
 * after the previous write, because a sink's servers may have different libraries. The kind of
 * the route does not wait, because the next claim depends on it (queue/turns.h). Notes that
 * cannot be stored are kept. Sets the deadline of db. */
void sdk_notes_store(struct sdk_notes *notes, struct db *db, const struct conf_sink *sink,
                     bool last);

/* Stores that a tenant's own URL confirms, if once = auto needs to know that, and the ended attempt
 * is the first to show it. After a failure, its next confirmation tries again. Sets the deadline.
 */
void sdk_notes_store_tenant(struct db *db, const struct attempt *a);

#endif
