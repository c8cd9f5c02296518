/* timeline.h: the receipts of one event with their history: for hookonce show and the dashboard. */
#ifndef HOOKONCE_ADMIN_TIMELINE_H
#define HOOKONCE_ADMIN_TIMELINE_H

#include "admin/view.h"
#include "conf/conf.h"

/* Columns that callers read by number. */
enum {
    TIMELINE_PROVIDER,
    TIMELINE_ENDPOINT,
    TIMELINE_EVENT,
    TIMELINE_TYPE,
    TIMELINE_STATE,
    TIMELINE_UNFORWARDED, /* not NULL: the site only forwards, and it is only in the ledger */
    TIMELINE_HOLD = 12,   /* why a forward is held; NULL: none is */
    TIMELINE_ERROR = 19,
    TIMELINE_STEPS = 25, /* for timeline_steps */
    TIMELINE_PAYLOAD,
    TIMELINE_REQUEST,
    TIMELINE_VARIANTS, /* for variants_describe */
    TIMELINE_SKIPPED,  /* the number of skipped forwards, which a retry of the event's id sends */
    TIMELINE_REDACTED,
    TIMELINE_FORWARD,    /* the forward that has given the event its state; NULL: its receipt has */
    TIMELINE_HAS_EFFECT, /* some part of it was applied or delivered */
    TIMELINE_BLOCKER,    /* the id of the event that blocks it; NULL: none does */
    TIMELINE_BLOCKS,     /* how many later events its failure blocks, up to TIMELINE_BLOCKS_MAX */
};
enum { TIMELINE_BLOCKS_MAX = 1000 };

/* The columns, for printing. */
extern const struct view timeline_view;

/* How the steps are written. */
enum timeline_form {
    TIMELINE_FULL,
    TIMELINE_BRIEF, /* a forward's success is one step, with its response and its confirmation */
    TIMELINE_JSON   /* for scripts: each failed attempt is a step, and no response is quoted */
};

/* Loads the event's receipts with their history, one row for each endpoint. endpoint NULL: all
 * endpoints. If conf, which may be NULL, shows that the site only forwards, people get no steps of
 * the ledger. The caller frees the rows. */
enum status timeline_load(struct db *db, const struct conf *conf, const char *event_id,
                          const char *endpoint, enum timeline_form form, struct db_rows **rows);

/* Columns of timeline_reviews. The age is in seconds; the note is "" if there is none. */
enum {
    TIMELINE_REVIEW_ID,
    TIMELINE_REVIEW_REASON,
    TIMELINE_REVIEW_AGE,
    TIMELINE_REVIEW_OPEN,
    TIMELINE_REVIEW_NOTE
};
/* Lists the event's reviews, open and resolved. The caller frees the rows. */
enum status timeline_reviews(struct db *db, const char *event_id, const char *endpoint,
                             struct db_rows **rows);

/* Sets *yes if a record that outlives receipts names the event: a review, a message, a variant or a
 * ledger entry. */
enum status timeline_has_traces(struct db *db, const char *event_id, bool *yes);

/* Sets *yes if a row of timeline_load waits for its handler, and not only for its forwards. */
enum status timeline_awaits_handler(struct db *db, const struct db_rows *receipts, int row,
                                    bool *yes);

enum { TIMELINE_SUBJECT_LABEL, TIMELINE_SUBJECT_WORD };
/* Lists the customer and the object of a row of timeline_load. The caller frees the subjects. */
enum status timeline_subjects(struct db *db, const struct db_rows *receipts, int row,
                              struct db_rows **subjects);

struct timeline_step {
    const char *at; /* local time: 2026-12-16 19:07:51; "" for a current state */
    const char *what;
    const char *kind; /* a word from the table in timeline_steps.c, or a state; may be NULL */
    /* Only for an attempt of a message or forward; otherwise NULL. */
    const char *error;  /* with the start of the response */
    const char *detail; /* destination, status and duration */
};

/* Calls visit for each step in TIMELINE_STEPS. */
void timeline_steps(const char *text, void (*visit)(void *self, const struct timeline_step *step),
                    void *self);

#endif
