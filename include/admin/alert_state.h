/* alert_state.h: what was alerted and what is snoozed. It is kept in files, because it is needed
 * while the database is down, and holds no finding's text, so erase need not visit it. Files are
 * replaced atomically: readers take no lock. Times are in seconds since 1970; 0 is never. */
#ifndef HOOKONCE_ADMIN_ALERT_STATE_H
#define HOOKONCE_ADMIN_ALERT_STATE_H

#include "admin/audit.h"
#include "conf/conf.h"

#define ALERT_CODE_MAX     48
#define ALERT_SUBJECT_MAX  208
#define ALERT_NAMES_MAX    ((CONF_ENDPOINTS_MAX + CONF_SINKS_MAX) * (CONF_NAME_MAX + 1))
#define ALERT_HEADLINE_MAX (ALERT_CODE_MAX + ALERT_SUBJECT_MAX + 2)
#define ALERT_ERROR_MAX    1024
#define SNOOZE_NOTE_MAX    1024
#define SNOOZE_ALL         "all" /* in place of a code */

/* The numbers are stored. */
enum alert_event {
    ALERT_OPENED,
    ALERT_ESCALATED,
    ALERT_NEW_CAUSE,
    ALERT_REMINDER,
    ALERT_RESOLVED,
    ALERT_EVENTS
};

/* All findings with one code and subject. */
struct alert {
    char code[ALERT_CODE_MAX], subject[ALERT_SUBJECT_MAX];
    char names[ALERT_NAMES_MAX]; /* finding_name of those seen lately, separated by spaces */
    int64_t of_forwards;         /* 1 if all of them were about forwards, else 0 */
    char causes[1024];           /* digests of those seen so far, separated by spaces */
    int64_t severity;            /* the highest so far: an enum severity */
    int64_t event;               /* the latest: an enum alert_event */
    int64_t opened_at, absent_since, resolved_at;
    int64_t announced_at;          /* of the latest event */
    int64_t narrower_since;        /* since when one of the names has had no finding */
    int64_t flapping, snoozed;     /* 0 or 1 */
    int64_t pending;               /* a bit for each channel that has yet to get the latest event */
    int64_t notified;              /* a bit for each channel that got any event */
    const struct finding *finding; /* not stored: the most severe in this run, or NULL */
    int findings;                  /* not stored: their number */
};

struct alert_channel {
    int64_t id; /* a digest of its settings */
    int64_t sent_at, failing_since, failed_at;
    char error[ALERT_ERROR_MAX];
};

struct snooze {
    char code[ALERT_CODE_MAX], subject[ALERT_SUBJECT_MAX]; /* subject "": any */
    char who[ACTOR_NAME_MAX], note[SNOOZE_NOTE_MAX];
    int64_t until;
};

/* A growing array. A zeroed struct is empty. */
struct alert_list {
    void *of;
    int count, capacity;
};

struct alert_state {
    int64_t ran_at;
    bool met_restart;         /* not stored: this run has had to wait for the database */
    struct alert_list alerts; /* of struct alert */
    struct alert_channel channels[CONF_CHANNELS_MAX]; /* in the configuration's order */
    struct alert_list snoozes;                        /* of struct snooze, without expired ones */
    char error[ALERT_ERROR_MAX];
};

/* Missing files are an empty state. ST_IO (unreadable) and ST_JSON (corrupt) set error, and leave
 * that file's part empty. Release the state after a failure too. */
enum status alert_state_load(const struct conf *conf, struct alert_state *state);
void alert_state_release(struct alert_state *state);
/* Appends the document of alerts --json. */
void alert_state_json(const struct conf *conf, const struct alert_state *state, struct buf *out);

/* Writes "inbox: events overdue". An alert about forwards names their endpoints: "shop: forwards
 * retrying". Returns out. */
const char *alert_title(const struct alert *alert, char out[ALERT_HEADLINE_MAX]);
/* Writes the title of the alerts that a snooze covers. subject may be NULL. Returns out. */
const char *snooze_title(const struct conf *conf, const char *code, const char *subject,
                         char out[ALERT_HEADLINE_MAX]);
/* Returns the subject to show and to snooze: the alert's name if it has only one. */
const char *alert_name(const struct alert *alert);
/* Returns whether snoozes cover the alert's subject, or each of its names. */
bool alert_is_snoozed(const struct alert_state *state, const struct alert *alert) MUST_CHECK;

struct alert *alert_at(const struct alert_state *state, int i);
struct snooze *snooze_at(const struct alert_state *state, int i);
/* Returns the longest snooze that covers a finding, or NULL. */
const struct snooze *snooze_find(const struct alert_state *state, const char *code,
                                 const char *subject);

#endif
