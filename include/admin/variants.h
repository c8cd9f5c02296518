/* variants.h: lists and applies variants: bodies that arrived under the key of a different
 * body (db/schema.sql). */
#ifndef HOOKONCE_VARIANTS_H
#define HOOKONCE_VARIANTS_H

#include "admin/audit.h"
#include "common/buf.h"
#include "conf/conf.h"
#include "postgres/db.h"
#include "provider/event.h"

#define VARIANTS_TEXT_MAX ((size_t)1 << 30) /* bytes from variants_describe */

struct variant_filter {
    const char *endpoint; /* NULL: any */
    bool all;             /* else only pending variants */
    int limit, offset;
};

/* The brief view has only each variant's event and age. */
extern const struct view variants_view, variants_brief_view;
/* Lists variants in one of those views, oldest first. The caller frees the rows. */
enum status variants_list(struct db *db, const struct view *view,
                          const struct variant_filter *filter, struct db_rows **rows);

/* Lists the conflicts and revisions in every state, newest first. The caller frees the rows. */
extern const struct view variants_changed_view;
enum status variants_list_changed(struct db *db, int limit, int offset, struct db_rows **rows);

/* Returns no row, or one with these columns. The caller frees it. */
enum {
    VARIANT_PROVIDER,
    VARIANT_ENDPOINT,
    VARIANT_TYPE,
    VARIANT_PAYLOAD,
    VARIANT_NEW_ID,
    VARIANT_IS_RETRY,
    VARIANT_IS_LOSSY,
    VARIANT_IS_APPLIED,
    VARIANT_IS_FORWARDED,
    VARIANT_IS_UNREADABLE,
    VARIANT_IS_OTHER_VERSION
};
enum status variants_get(struct db *db, int64_t id, struct db_rows **row);
/* Stores a variant as the event given, with the forwards of endpoint (may be NULL). The event is
 * pending, unless the endpoint keeps it from handlers. *count
 * is 0 if it was already applied; *forwards is the number of forwards that were queued. */
enum status variants_promote(struct db *db, int64_t id, const struct event *event,
                             const struct conf_endpoint *endpoint, struct actor *actor,
                             int64_t *count, int64_t *forwards);

/* Dismisses the *count pending variants that one event has in a review. The review stays open if
 * other events have some too. */
enum status variants_dismiss(struct db *db, int64_t review, const char *event_id,
                             struct actor *actor, int64_t *count);

/* Resolves the reviews that have no pending variant left, in the open transaction. note may be
 * NULL. */
enum status variants_resolve_reviews(struct db *db, const char *note);

/* A variant, described for people. */
struct variant_text {
    const char *id;
    const char *text; /* untrusted lines: its state, and how it differs from the stored event */
    bool pending;     /* it waits for a decision */
    bool applicable;  /* it may be a separate event, and has not been applied */
    bool is_other_version; /* it is a copy of the event in another API version */
};

/* Calls visit for each variant in the column TIMELINE_VARIANTS. values: the text has the values
 * that differ, which may be personal data; else only their paths. */
void variants_each(const char *json, bool values,
                   void (*visit)(void *self, const struct variant_text *variant), void *self);
/* Appends the texts of all variants, and the command that applies each pending one. */
void variants_describe(const char *json, bool values, struct buf *out);

#endif
