/* description.h: what an operator is told before an action. The command line and the dashboard show
 * all of it, and add no notes of their own. Each function fills in a zeroed struct, and changes
 * nothing. No transaction may be open. */
#ifndef HOOKONCE_ADMIN_DESCRIPTION_H
#define HOOKONCE_ADMIN_DESCRIPTION_H

#include "admin/backfill.h"
#include "admin/events.h"
#include "admin/messages.h"

enum { NOTES_MAX = 16, NOTE_MAX = 2048 };

struct action_words {
    const char *verb, *done; /* "skip", "skipped" */
    const char *effect;      /* completes "3 events will" */
    const char *requirement; /* completes "there is no event that" */
};

struct description {
    bool of_forwards; /* may be set beforehand: the notes say "forward", not "sink" */
    const struct action_words *words;
    const struct selection *selection;
    bool named;       /* the operator has named the rows, and given no mere filter */
    bool warns;       /* a note is a warning */
    bool excludes;    /* a note says why rows that match are not selected */
    char states[256]; /* of the selection: "2 retrying, 1 dead-lettered"; or "" */
    /* If an id has several endpoints or sinks: " on the endpoints crm, shop", " for crm, mail"; or
     * "". */
    char scope[512];
    char error[NOTE_MAX]; /* of a selected row, if the filter has a cause's key; or "" */
    int count;
    struct note {
        /* The action repeats, discards or misses something, or waits for an operator. */
        bool warns;
        char text[NOTE_MAX];
    } notes[NOTES_MAX];
};

/* These follow events_select, messages_select and backfill_select, and point into their results. */
enum status describe_events(struct db *db, const struct conf *conf,
                            const struct events_change *change, struct description *d);
enum status describe_messages(struct db *db, enum message_action action,
                              const struct message_filter *filter,
                              const struct selection *selection, struct description *d);
void describe_backfill(struct db *db, const struct backfill *backfill, struct description *d);
/* Adds to d the events that a backfill leaves out. These notes are separate because the command
 * prints them on standard output. */
void describe_backfill_exclusions(const struct backfill *backfill, struct description *d);

/* conf may be NULL. */
void describe_resume(struct db *db, const struct conf *conf, const char *endpoint,
                     struct description *d);
/* For a list or an export of events: points out likely mistakes in the filter. If that asks for the
 * state paused, also names the paused forwards, whose events do not have it. Sets only the notes.
 */
void describe_list(struct db *db, const struct events_filter *filter, bool found_none,
                   struct description *d);
void describe_review_replay(struct db *db, int64_t review, struct description *d);
/* row: from variants_get. */
void describe_variant(const struct db_rows *row, int64_t id, struct description *d);

#endif
