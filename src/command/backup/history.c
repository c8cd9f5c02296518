/* Tells whether a new dump has lost the events of the previous one, which it would in time expire.
 * Comparing the dumps themselves needs no state and no privilege in the database. It also works
 * for the dumps of an earlier release, and for those that were copied to a new server. */
#include "backup.h"

#include "cli/installed.h"
#include "common/clock.h"
#include "conf/conf.h"

#include <errno.h>
#include <inttypes.h>
#include <stdio.h>
#include <string.h>
#include <sys/stat.h>
#include <time.h>
#include <unistd.h>

enum {
    DAY = 86400,
    DATE_MAX = 16,
    WHAT_MAX = 128,
    /* Only --force purges an event this recent. Two days allow for time zones. */
    RECENT_DAYS = KEEP_RECEIPTS_MIN_DAYS - 2,
    /* A purge that was still running when a loss was noticed is in the audit log by then. */
    PURGE_DAYS = 2,
};

/* The output of compare_histories in programs.sh. */
struct difference {
    int64_t had;      /* events in the previous dump */
    int64_t missing;  /* of those, in the new one */
    int64_t recent;   /* of the missing ones */
    int64_t earlier;  /* events in the new dump that are older than all in the previous one */
    int64_t purged;   /* events that purge has deleted since the previous dump */
    int64_t restores; /* runs of migrate --restored since then */
};

static enum status list_history(struct backup_step step, int dump, const char *list)
{
    step.input = dump;
    if (lseek(dump, 0, SEEK_SET) != 0)
        return backup_fail(ST_IO, BACKUP_DUMPS ": %s", strerror(errno));
    return step_run(&step, step_exec_call, &(struct step_call){"list_history", list, NULL});
}

static void write_date(time_t moment, char date[DATE_MAX])
{
    struct tm utc;

    strftime(date, DATE_MAX, "%Y-%m-%d", gmtime_r(&moment, &utc));
}

/* Neither date follows the clock, so a loss does not become excusable by waiting. */
static enum status compare(struct backup_step step, time_t dumped_at, int64_t lost_at,
                           struct difference *d)
{
    char recent_since[DATE_MAX], purged_until[DATE_MAX] = "9999-12-31";
    FILE *output = tmpfile();
    enum status status;

    if (output == NULL)
        return backup_fail(ST_IO, "a temporary file: %s", strerror(errno));
    write_date(dumped_at - (time_t)RECENT_DAYS * DAY, recent_since);
    if (lost_at != 0)
        write_date((time_t)lost_at + (time_t)PURGE_DAYS * DAY, purged_until);
    step.output = fileno(output);
    status = step_run(&step, step_exec_call,
                      &(struct step_call){"compare_histories", recent_since, purged_until});
    rewind(output);
    if (status == ST_OK &&
        fscanf(output,
               "%18" SCNd64 " %18" SCNd64 " %18" SCNd64 " %18" SCNd64 " %18" SCNd64 " %18" SCNd64,
               &d->had, &d->missing, &d->recent, &d->earlier, &d->purged, &d->restores) != 6)
        status = backup_fail(ST_IO, "the comparison with the previous dump gave no result");
    fclose(output);
    return status;
}

static bool is_loss(const struct difference *d)
{
    if (d->missing <= d->purged)
        return false;
    /* migrate --restored also runs on an empty inbox. A real restore would have some of the events,
     * or else those of an inbox that had been replaced. */
    if (d->missing == d->had)
        return d->restores == 0 || d->earlier == 0;
    /* Old events also go without a record: while purge runs, or by the site's own means. */
    return d->recent > 0 && d->restores == 0;
}

static enum status refuse_loss(const char *what, const char *option, int64_t *lost_at)
{
    char guide[CONF_PATH_MAX];

    if (*lost_at == 0)
        *lost_at = clock_wall();
    return backup_fail(ST_REFUSED,
                       "the database has lost %s, so newer dumps do not replace it. Run sudo "
                       "hookonce backup restore%s, or accept the loss: see \"If the database has "
                       "lost events\" in %s",
                       what, option, installed_guide(BACKUP_GUIDE, guide));
}

enum status history_check_copies(int64_t lost_copies, int64_t *lost_at)
{
    char what[WHAT_MAX];

    snprintf(what, sizeof(what), "%" PRId64 " of the events since the last confirmed dump",
             lost_copies);
    return lost_copies > 0 ? refuse_loss(what, " --only-copies", lost_at) : ST_OK;
}

enum status history_begin(const struct backup_step *step, int dump)
{
    return list_history(*step, dump, "new");
}

enum status history_check(const struct backup_step *step, int previous, int64_t *lost_at,
                          bool *is_readable)
{
    struct backup_step reader = *step;
    struct difference difference = {0};
    char what[WHAT_MAX];
    struct stat st;
    enum status status;

    reader.quiet = true;
    status = fstat(previous, &st) == 0 ? list_history(reader, previous, "old") : ST_REFUSED;
    *is_readable = status != ST_REFUSED;
    if (status != ST_OK)
        return *is_readable ? status : ST_OK;
    TRY(compare(*step, st.st_mtime, *lost_at, &difference));
    snprintf(what, sizeof(what), "%" PRId64 " of the %" PRId64 " events in the last confirmed dump",
             difference.missing, difference.had);
    return is_loss(&difference) ? refuse_loss(what, "", lost_at) : ST_OK;
}
