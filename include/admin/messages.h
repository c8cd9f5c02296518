/* messages.h: lists, retries and skips outbox messages. An action has the two steps of selection.h,
 * and commits with its entry in the audit log. */
#ifndef HOOKONCE_ADMIN_MESSAGES_H
#define HOOKONCE_ADMIN_MESSAGES_H

#include "admin/audit.h"
#include "admin/selection.h"
#include "admin/states.h"
#include "admin/view.h"
#include "conf/conf.h"

#define MESSAGE_STATES                                                                             \
    STATE_PENDING ", sending, " STATE_RETRYING ", " STATE_DEAD ", " STATE_BLOCKED                  \
                  ", " STATE_DELIVERED ", ignored, skipped"
#define MESSAGE_STATES_UNSENT STATE_PENDING " sending " STATES_FAILED " " STATE_BLOCKED
/* The states that outbox replay takes. Pending and blocked messages will be sent in any case. */
#define MESSAGE_STATES_RESENT STATES_FAILED " " STATE_DELIVERED
/* For one sink, it also takes what the sink has missed, and so fills a new one. */
#define MESSAGE_STATES_RESENT_TO_SINK MESSAGE_STATES_RESENT " ignored"

/* A member that is NULL or 0 does not restrict. */
struct message_filter {
    const char *ids;      /* separated by newlines */
    bool ids_piped;       /* as in struct events_filter */
    const char *endpoint; /* of the message's event; covers its tenants */
    const char *type;     /* as in struct events_filter */
    /* Of MESSAGE_STATES, separated by spaces. NULL: unsent messages; for a retry, failed ones. */
    const char *states;
    const char *cause;     /* a cause's name, or part of the error */
    int64_t older;         /* minimum age in seconds */
    int64_t limit, offset; /* oldest first */
    /* A tstzrange that contains created_at. A resend (messages_resends) takes instead all that was
     * unfinished at any time in it, because a backup from that time may lack its effect. */
    const char *period;
    /* Only this sink's messages, each in its state for this sink; an action leaves the other sinks
     * alone. SINK/TENANT takes only that tenant's. */
    const char *sink;
    bool only_forwards;
    const struct conf *conf; /* says what each sink takes, and which have latest = on */
};

/* Returns whether a retry with this filter is a resend, that is, takes finished messages. */
bool messages_resends(const struct message_filter *filter);

enum message_action {
    MESSAGES_RETRY, /* or replay; never one of struct messages_excluded */
    MESSAGES_SKIP,  /* only unsent messages */
};

/* The columns of messages_list. */
extern const struct view messages_view;
extern const struct view messages_forwards_view; /* shows its rows if all are forwards */
extern const struct view messages_sink_view; /* for a filter with a sink, which each row names */
/* The first two for the dashboard, where an unordered forward has the subject of its event. */
extern const struct view messages_page_view, messages_forwards_page_view;
/* The caller frees the rows. */
enum status messages_list(struct db *db, const struct message_filter *filter,
                          const struct view *view, struct db_rows **rows);

/* Returns "EVENT to NAME" if the message with this key is a forward, and otherwise no row. The
 * caller frees the rows. */
enum status messages_name_forward(struct db *db, const char *key, struct db_rows **rows);

/* Lists the state of some messages for each of their sinks. */
extern const struct view messages_deliveries_view;
enum status messages_deliveries(struct db *db, const char *ids, struct db_rows **rows);

/* Finds the messages that the action would change. selection_release must follow. */
enum status messages_select(struct db *db, enum message_action action,
                            const struct message_filter *filter, struct selection *selection);

/* Returns a row with a state and a count for each state of the selected messages, the most frequent
 * first. The caller frees the rows. */
enum status messages_count_states(struct db *db, enum message_action action,
                                  const struct message_filter *filter,
                                  const struct selection *selection, struct db_rows **rows);

enum { MESSAGES_SINKS, MESSAGES_BESIDE_DEAD };
/* Returns one row: the sinks that an action concerns, or NULL if no selected message waits for
 * several; and how many of those deliveries are under way beside a dead letter. For a filter
 * without a sink. The caller frees the rows. */
enum status messages_name_sinks(struct db *db, const struct message_filter *filter,
                                const struct selection *selection, struct db_rows **rows);

/* The matching messages that a retry leaves out, each counted once. */
struct messages_excluded {
    int64_t superseded; /* finished forwards that latest = on has made obsolete */
    int64_t redacted;
    int64_t queued;  /* untried and due, so a retry would change nothing */
    int64_t sending; /* counted only for a resend */
};
enum status messages_count_excluded(struct db *db, const struct message_filter *filter,
                                    struct messages_excluded *excluded);
/* A retry also leaves out the unconfirmed forwards that their route has probably applied, unless an
 * operator has typed or chosen their ids. Returns one value: an array of their ids, or NULL. The
 * caller frees the rows. */
enum status messages_find_probably_applied(struct db *db, const struct message_filter *filter,
                                           struct db_rows **rows);

/* Changes the selected messages that still match the filter, resolves their reviews, and unblocks
 * their aggregates. A filter for unsent states or for a cause takes a message only for the sinks
 * that it matches. Sinks that are gone or throttled are tried again; paused ones stay paused. */
enum status messages_change(struct db *db, enum message_action action,
                            const struct message_filter *filter, const struct selection *selection,
                            struct actor *actor, int64_t *changed);

#endif
