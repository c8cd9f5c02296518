/* reviews.h: lists and resolves the items that need manual review, and replays contradictions. */
#ifndef HOOKONCE_ADMIN_REVIEWS_H
#define HOOKONCE_ADMIN_REVIEWS_H

#include "admin/audit.h"
#include "admin/view.h"

struct review_filter {
    const char *endpoint, *reason; /* NULL: any */
    bool resolved; /* resolved reviews, latest first; else open ones, oldest first */
    int limit, offset;
};

enum { REVIEW_ID, REVIEW_REASON }; /* the first columns of reviews_view */
const struct view *reviews_view(bool resolved);
/* The caller frees the rows. */
enum status reviews_list(struct db *db, const struct review_filter *filter, struct db_rows **rows);

/* Lists open reviews without their endpoint and reason, and with their details as prose. */
extern const struct view reviews_brief_view;
enum status reviews_list_brief(struct db *db, const struct review_filter *filter,
                               struct db_rows **rows);

/* Likewise lists the open reviews of an event, of its pending variants and of its messages. */
enum status reviews_of_event(struct db *db, const char *event_id, struct db_rows **rows);

enum { REVIEW_SUBJECT_KIND, REVIEW_SUBJECT_KEY, REVIEW_SUBJECT_SINK };
/* Returns what an open review is about, or no row: "outbox", a message's id and its sink (null if
 * the review has none); "sink" and its name; or else the provider and "ENDPOINT ID" of an event.
 * The caller frees the rows. */
enum status reviews_subject(struct db *db, int64_t id, struct db_rows **rows);

enum { REVIEW_GROUP_ENDPOINT, REVIEW_GROUP_REASON, REVIEW_GROUP_COUNT };
/* Counts open reviews by endpoint and reason, the oldest group first. */
enum status reviews_groups(struct db *db, const struct review_filter *filter,
                           struct db_rows **rows);

enum review_result {
    REVIEW_RESOLVED,
    REVIEW_NOT_OPEN,
    REVIEW_IS_PAUSE, /* a sink's pause: it stays open, because resolving it would resume the sink */
};

/* Resolves a review with the actor's note. */
enum status reviews_resolve(struct db *db, int64_t id, struct actor *actor,
                            enum review_result *result);

/* Replays the forward that a review of REVIEW_CONTRADICTION is about, and resolves the review. The
 * event's handler and its other forwards are left alone. *obstacle is NULL after a replay; else it
 * says why nothing was changed, and completes "review 7". */
enum status reviews_replay(struct db *db, int64_t id, struct actor *actor, const char **obstacle);

#endif
