/* alert_files.h: the state directory. If the configuration is group-readable, that group shares the
 * directory, so cron and the dashboard may run as different users. Failures set errno. */
#ifndef HOOKONCE_ALERT_FILES_H
#define HOOKONCE_ALERT_FILES_H

#include "admin/alert_state.h"

#define ALERT_FILE_MAX (16 << 20)

/* Locks a file, creating it and the directory if needed. Returns the descriptor that holds the
 * lock, or -1; errno is EWOULDBLOCK if another process has kept it for wait_ms. */
int alert_file_lock(const struct conf *conf, const char *name, int wait_ms) MUST_CHECK;
bool alert_file_read(const struct conf *conf, const char *name, struct buf *out) MUST_CHECK;
/* Replaces a file durably. The caller holds the file's lock. */
bool alert_file_write(const struct conf *conf, const char *name, const struct buf *text) MUST_CHECK;
/* Explains the failure in errno to the user. Returns ST_IO or ST_NOMEM. */
enum status alert_file_error(const struct conf *conf, char error[ALERT_ERROR_MAX]);

enum throttle { THROTTLE_DUE, THROTTLE_WAIT, THROTTLE_UNKNOWN };
/* Limits an action across processes: returns THROTTLE_DUE at most once in the given seconds. The
 * last time is an empty file's timestamp, so this works on a full disk. If the state directory is
 * unusable, the file is kept in the runtime directory; THROTTLE_UNKNOWN: that failed too. */
enum throttle alert_throttle(const struct conf *conf, const char *name, int seconds) MUST_CHECK;

#endif
