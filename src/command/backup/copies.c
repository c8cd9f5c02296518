/* The daily backup's part in keeping copies of the events since its latest dump (spool_kept.h). The
 * directory belongs to the configuration's user, so the steps run as that user. */
#include "backup.h"

#include "admin/kept.h"
#include "cli/cmd.h"
#include "common/clock.h"
#include "conf/session.h"

#include <glob.h>
#include <limits.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

enum { SESSION_MS = 30000 };

struct job {
    enum spool_access access;
    bool (*work)(const struct job *job, const struct conf *conf, struct spool *kept);
    int64_t dumped_at;
    bool has_old_responder;
};

/* Writes the reason for a failure to standard output. The dump reports a wrong configuration. */
static enum status run_job(void *arg)
{
    const struct job *job = arg;
    char error[CONF_ERROR_MAX];
    SCOPED(conf) *conf = NULL;
    struct spool kept;

    TRY(conf_load(BACKUP_CONF, &(struct conf_lookup){.need = CONF_NO_SECRETS}, &conf, error));
    if (!spool_kept_open(&kept, conf, job->access) || !job->work(job, conf, &kept))
        printf("%s: %s", conf->spool.kept, kept.error);
    spool_close(&kept);
    return ST_OK;
}

/* No failure here may cost a dump. consequence: what a failure means; NULL: it is not reported. */
static void run_as_site(struct job *job, const char *consequence)
{
    char user[USER_NAME_MAX];
    const struct backup_step step = {.user = database_user(user), .quiet = true};
    SCOPED(buf) error = BUF(INT_MAX);

    if (step_capture(step, run_job, job, &error) == ST_OK && error.len > 0 && consequence != NULL)
        cmd_warn("warning: %s: %s", consequence, error.data);
}

/* A responder that has been running since before an upgrade may keep no copies. */
static bool has_old_responder(void)
{
    static const char replaced[] = "/hookonce.fcgi (deleted)";
    glob_t links;
    bool found = false;

    if (glob("/proc/[0-9]*/exe", GLOB_NOSORT, NULL, &links) != 0)
        return false;
    for (size_t i = 0; i < links.gl_pathc && !found; i++) {
        char program[PATH_MAX] = "";

        found = readlink(links.gl_pathv[i], program, sizeof(program) - 1) > 0 &&
                strstr(program, replaced) != NULL;
    }
    globfree(&links);
    return found;
}

/* An erasure may have been made with another configuration, or with SQL. */
static enum status compare_with_database(const struct conf *conf)
{
    SCOPED(db) *db = conf_session(conf, NULL);

    if (db == NULL)
        return ST_NOMEM;
    db_until(db, clock_ms() + SESSION_MS);
    TRY(db_ready(db));
    TRY(kept_audit(db, conf));
    return kept_follow_removals(db, conf, clock_wall() - conf_retention(conf, KEEP_RECEIPTS));
}

/* A database that is gone takes no events, so only other failures may hide one without a copy. */
static bool check(const struct job *job, const struct conf *conf, struct spool *kept)
{
    const enum status status = compare_with_database(conf);

    if (status == ST_DB_TIMEOUT || (status != ST_OK && !status_of_database(status)))
        spool_kept_note_gap(kept);
    if (job->has_old_responder) {
        spool_mark(kept, KEPT_BYPASSED);
        return spool_fail(kept, 0, "a responder from before an upgrade is running: restart it");
    }
    return spool_kept_has_room(kept, 0);
}

void copies_check(bool warns)
{
    run_as_site(&(struct job){SPOOL_WRITE, check, .has_old_responder = has_old_responder()},
                warns ? "a restore may lack the events after this dump" : NULL);
}

static bool expire(const struct job *job, const struct conf *conf UNUSED, struct spool *kept)
{
    return spool_kept_expire(kept, job->dumped_at);
}

void copies_expire(int64_t dumped_at)
{
    run_as_site(&(struct job){SPOOL_REPLAY, expire, .dumped_at = dumped_at},
                "the copies of the dumped events are not deleted");
}

static bool remove_all(const struct job *job UNUSED, const struct conf *conf UNUSED,
                       struct spool *kept)
{
    return spool_kept_remove(kept);
}

void copies_remove(void)
{
    glob_t witnesses;

    if (glob(BACKUP_STATE_DIR "/bypassed.*", 0, NULL, &witnesses) == 0) {
        for (size_t i = 0; i < witnesses.gl_pathc; i++)
            unlink(witnesses.gl_pathv[i]);
        globfree(&witnesses);
    }
    run_as_site(&(struct job){.access = SPOOL_REPLAY, .work = remove_all},
                "the copies of the events are not deleted");
}
