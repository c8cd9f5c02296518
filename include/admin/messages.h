/* messages.h: lists, retries and skips outbox messages. An action has the two steps of selection.h,
 * and commits with its entry in the audit log. */
#ifndef HOOKONCE_ADMIN_MESSAGES_H
#define HOOKONCE_ADMIN_MESSAGES_H

#include "admin/audit.h"
#include "admin/selection.h"
#include "admin/view.h"
#include "conf/conf.h"

#define MESSAGE_STATES "waiting, sending, failing, resting, behind, published, ignored, skipped"

/* A member that is NULL or 0 does not restrict. */
struct message_filter {
    const char *ids;  /* separated by newlines */
    const char *type; /* may contain * */
    /* Of MESSAGE_STATES, separated by spaces. NULL: unsent messages; for a retry, failed ones. */
    const char *states;
    const char *cause;     /* a cause's name, or part of the error */
    int64_t older;         /* minimum age in seconds */
    int64_t limit, offset; /* oldest first */
    const char *period;    /* a tstzrange that contains created_at */
    /* Only this sink's messages, each in its state for this sink; an action leaves the other sinks
     * alone. configured: the sink's section in the configuration, or NULL. */
    const char *sink;
    const struct conf_sink *configured;
};

enum message_action {
    MESSAGES_RETRY, /* or replay; never a message that is redacted or being sent */
    MESSAGES_SKIP,  /* only unsent messages */
};

/* The columns of messages_list. */
extern const struct view messages_view;
/* The caller frees the rows. */
enum status messages_list(struct db *db, const struct message_filter *filter,
                          struct db_rows **rows) MUST_CHECK;

/* Lists the state of some messages for each of their sinks. */
extern const struct view messages_deliveries_view;
enum status messages_deliveries(struct db *db, const char *ids, struct db_rows **rows) MUST_CHECK;

/* Finds the messages that the action would change. selection_release must follow. */
enum status messages_select(struct db *db, enum message_action action,
                            const struct message_filter *filter,
                            struct selection *selection) MUST_CHECK;
/* Counts the matching messages that a retry leaves out because they are redacted. */
enum status messages_count_redacted(struct db *db, const struct message_filter *filter,
                                    int64_t *count) MUST_CHECK;

/* Changes the selected messages that still match the filter, resolves their reviews, and unblocks
 * their aggregates. Sinks that are gone or throttled are tried again; paused ones stay paused. */
enum status messages_change(struct db *db, enum message_action action,
                            const struct message_filter *filter, const struct selection *selection,
                            struct actor *actor, int64_t *changed) MUST_CHECK;

/* The steps of messages_change, for a caller that has a transaction and checks the rows in between.
 * sink NULL: for all sinks. */
enum status messages_lock(struct db *db, const char *keys) MUST_CHECK;
enum status messages_update(struct db *db, enum message_action which, const char *keys,
                            const char *sink) MUST_CHECK;

#endif
