/* Under systemd, the periodic work belongs to the cron file with plain CGI, and otherwise to the
 * units. A change between the two turns the file's jobs off or on, and keeps its other lines. */
#include "setup.h"

#include "cli/cmd.h"
#include "service.h"

#include <string.h>
#include <unistd.h>

#define OFF_MARK   "  # left to systemd"
#define PURGE_JOB  " hookonce purge 2>&1 "
#define MASK_PURGE "systemctl mask --now hookonce-purge.timer"
#define HAS_OWN_PURGE                                                                              \
    "test -d /etc/systemd/system/hookonce-purge.service.d || "                                     \
    "systemctl is-enabled hookonce-purge.timer | grep -qx masked"

/* A purge with options of its own is none of these, and so stays with cron. */
static const char *const jobs[] = {" hookonce worker ", " hookonce alerts run ",
                                   " hookonce status --check ", PURGE_JOB};

struct handover {
    bool to_cron;
    bool keeps_purge_off; /* the administrator has masked or changed systemd's purge */
    bool has_purge;       /* set if the file has the shipped job for the purge */
};

static bool is_job(const char *line)
{
    for (size_t i = 0; i < ARRAY_LEN(jobs); i++) {
        if (strstr(line, jobs[i]) != NULL)
            return true;
    }
    return false;
}

/* A job that the administrator has commented out has no mark, and stays off. */
static void hand_over_line(struct handover *h, char *line, struct buf *out)
{
    char *mark = line[0] == '#' ? strstr(line, OFF_MARK) : NULL;
    bool is_off = false;

    if (mark != NULL) {
        *mark = '\0';
        line++;
    }
    if (line[strspn(line, " \t")] != '#' && is_job(line)) {
        const bool is_purge = strstr(line, PURGE_JOB) != NULL;

        h->has_purge |= is_purge;
        is_off = !h->to_cron || (is_purge && h->keeps_purge_off);
    }
    buf_format(out, is_off ? "#%s" OFF_MARK "\n" : "%s\n", line);
}

static enum status hand_over(const struct setup *s, struct handover *h)
{
    SCOPED(buf) old = {0}, text = BUF(INT32_MAX);
    char *rest;

    TRY(cmd_read(SETUP_CRON_FILE, &old));
    for (rest = old.data; old.len > 0 && rest != NULL && *rest != '\0';)
        hand_over_line(h, strsep(&rest, "\n"), &text);
    return setup_write_public(s, SETUP_CRON_FILE, &text);
}

enum status setup_jobs_to_cron(const struct setup *s)
{
    SCOPED(buf) output = {0};
    struct handover h = {.to_cron = true};

    if (!service_has_systemd())
        return ST_OK;
    h.keeps_purge_off = service_shell(HAS_OWN_PURGE, &output);
    TRY(hand_over(s, &h));
    if (h.has_purge && h.keeps_purge_off)
        setup_report("warning", "nothing is purged, because you have masked or changed systemd's "
                                "purge: to purge, write a job for that in " SETUP_CRON_FILE);
    return ST_OK;
}

enum status setup_jobs_to_units(const struct setup *s)
{
    SCOPED(buf) output = {0};
    struct handover h = {0};

    if (!service_has_systemd() || access(SETUP_CRON_FILE, F_OK) != 0)
        return ST_OK;
    TRY(hand_over(s, &h));
    if (h.has_purge)
        return ST_OK;
    if (!service_shell(MASK_PURGE, &output))
        return cmd_fail(ST_REFUSED, "this command failed: " MASK_PURGE);
    setup_report("note", "hookonce-purge.timer is masked, because you have removed or changed the "
                         "purge in " SETUP_CRON_FILE);
    return ST_OK;
}
