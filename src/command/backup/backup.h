/* backup.h: what the files of hookonce backup share.
 * The command runs as root, which alone handles the dumps' files. Root neither parses the
 * configuration nor connects to a database: child processes do, as other users. The functions that
 * return a status have reported their failure. */
#ifndef HOOKONCE_BACKUP_H
#define HOOKONCE_BACKUP_H

#include "admin/backup_state.h"
#include "common/status.h"

#define BACKUP_DUMPS   "/var/backups/hookonce"
#define BACKUP_LATEST  "latest.dump" /* a link to the newest dump */
#define BACKUP_SCRATCH BACKUP_STATE_DIR "/scratch"
#define BACKUP_ADMIN   "postgres" /* the system user of a local server, and its superuser */

enum { BACKUP_NAME_MAX = 64 }; /* of a database or a dump */

/* step.c */

struct backup_step {
    const char *user;
    int input, output; /* its standard input and output; 0: /dev/null */
    const char *fills; /* a directory whose disk it must not fill; may be NULL */
    bool quiet;        /* a failure is not reported */
};

/* Reports a failure, and returns the status. */
enum status backup_fail(enum status status, const char *format, ...) PRINTF_LIKE(2, 3);
/* Returns the first line of the first failure that was reported; "" if there was none. */
const char *backup_error(void);

/* Calls work in a process of another user, and returns its status once all its processes have been
 * ended. What it writes to standard error is the report of its failure. It is ended early after a
 * request to stop (stop.h). */
enum status step_run(const struct backup_step *step, enum status (*work)(void *arg),
                     void *arg) MUST_CHECK;
/* For work: replaces the environment, so that a scheduled run and a manual one are alike. */
bool step_reset_environment(void) MUST_CHECK;
/* For work: becomes a function of programs.sh. Returns only after a failure. */
enum status step_exec(const char *function, const char *first, const char *second) MUST_CHECK;

/* database.c */

/* Writes a dump of the configuration's database to a file, and gives the database's name. */
enum status database_dump(int file, char name[BACKUP_NAME_MAX]) MUST_CHECK;

/* dumps.c: the caller holds the backup's lock. */

/* Adds a dump of the named database. Only after a success does it expire old ones. */
enum status dumps_add(char database[BACKUP_NAME_MAX]) MUST_CHECK;
/* Restores the newest dump in a temporary cluster, and prints the result. */
enum status dumps_verify(void) MUST_CHECK;
/* Removes what is left of such a cluster. */
enum status dumps_remove_scratch(void) MUST_CHECK;

/* schedule.c: under systemd, or else cron. Both may be repeated. */

enum status schedule_enable(void) MUST_CHECK;
enum status schedule_disable(void) MUST_CHECK;

#endif
