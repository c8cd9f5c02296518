/* backup_state.h: what the daily backup tells the health check. The state is a file that only root
 * writes and everybody can read, and that exists while the backup is enabled. It is not in the
 * database, where a restore would set it back. */
#ifndef HOOKONCE_ADMIN_BACKUP_STATE_H
#define HOOKONCE_ADMIN_BACKUP_STATE_H

#include "common/compiler.h"
#include <stdbool.h>
#include <stdint.h>

#define BACKUP_CONF      "/etc/hookonce.conf" /* whose database is dumped */
#define BACKUP_STATE_DIR "/var/lib/hookonce-backup"
#define BACKUP_STATE     BACKUP_STATE_DIR "/state"
#define BACKUP_ERROR_MAX 512

/* Times are in seconds since 1970. */
struct backup_state {
    int64_t enabled_at;
    int64_t dumped_at;            /* the last success; 0: there has been none */
    char error[BACKUP_ERROR_MAX]; /* of the last attempt, as one line; "": it did not fail */
};

/* Returns whether the backup is enabled. If its state is unreadable, both times are 0, and error
 * says so. */
bool backup_state_load(struct backup_state *state) MUST_CHECK;
/* Replaces the file in one step. Its directory must exist. Returns false with errno set. */
bool backup_state_save(const struct backup_state *state) MUST_CHECK;

#endif
