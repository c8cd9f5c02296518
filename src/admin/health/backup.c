/* The finding about the daily backup. It goes by the time of the last success, so it also appears
 * if the schedule never starts an attempt. */
#include "rules.h"

#include "admin/backup_state.h"

#include <stdlib.h>
#include <sys/stat.h>

enum { OVERDUE_SECONDS = 2 * 86400 };

static bool is_backed_up(const struct conf *conf)
{
    struct stat own, backed_up;

    return stat(conf->source, &own) == 0 && stat(BACKUP_CONF, &backed_up) == 0 &&
           own.st_dev == backed_up.st_dev && own.st_ino == backed_up.st_ino;
}

void evaluate_backup(struct health *h)
{
    struct finding f = {.code = FINDING_BACKUP_FAILING, .subject = "backup"};
    struct backup_state state;
    char time[TEXT_TIME_MAX];

    if (!is_backed_up(h->conf) || !backup_state_load(&state))
        return;
    f.since = state.dumped_at != 0 ? state.dumped_at : state.enabled_at;
    if (llabs(h->now - f.since) >= OVERDUE_SECONDS)
        f.severity = SEVERITY_WARNING;
    if (state.error[0] != '\0')
        findings_add(&h->findings, &f, "the last attempt to dump the database failed: %s",
                     state.error);
    else if (f.severity != SEVERITY_OK)
        findings_add(&h->findings, &f, "its timer or cron job has finished no dump since %s",
                     text_utc(f.since, time));
}
