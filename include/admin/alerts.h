/* alerts.h: notifies the channels of [alerts] when findings open and clear. Nothing here requires
 * the database. Delivery is at least once: a crash after sending repeats that message. */
#ifndef HOOKONCE_ADMIN_ALERTS_H
#define HOOKONCE_ADMIN_ALERTS_H

#include "admin/alert_state.h"
#include "admin/health.h"

#define SNOOZE_SECONDS_MAX (365L * 86400)

/* An empty text means success. */
struct alert_errors {
    char state[ALERT_ERROR_MAX];
    char channels[CONF_CHANNELS_MAX][ALERT_ERROR_MAX];
};

/* Loads the findings in a session of its own, and sends each channel one message with the changes
 * that it has not received yet. Waits half a minute for a database that has gone away. Does nothing
 * while another run is active. conf_error: why conf_load failed, or NULL. health has the
 * thresholds, and is released. ST_REFUSED: see errors. ST_NOMEM. */
enum status alerts_run(const struct conf *conf, const char *conf_error, struct health *health,
                       struct alert_errors *errors);
/* Does the same in a detached process, at most about once a minute. */
void alerts_run_detached(const struct conf *conf);

/* Sends a test alert to every configured channel and requests the heartbeat. Keeps the results for
 * alert_tests.h. ST_REFUSED: see errors. */
enum status alerts_test(const struct conf *conf, const char *who, struct alert_errors *errors);

/* Returns whether this user can write the state, creating its directory if needed. */
bool alerts_writable(const struct conf *conf, char error[ALERT_ERROR_MAX]) MUST_CHECK;

struct snooze_change {
    const char *code;    /* a finding's, or SNOOZE_ALL */
    const char *subject; /* NULL: any */
    int64_t seconds;     /* 0 ends the snooze with this code and subject */
    bool changed;        /* result */
    char error[ALERT_ERROR_MAX];
};

/* Starts, replaces or ends a snooze. If db is NULL or fails, the audit entry waits for the next
 * run. Any failure sets change->error; ST_USAGE is invalid input. */
enum status alerts_snooze(const struct conf *conf, struct db *db, struct snooze_change *change,
                          struct actor *actor);

#endif
