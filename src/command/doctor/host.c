/* Checks of this host, none of which needs the database: its services, its clock, the spool, the
 * alerts and the backup. */
#include "doctor.h"

#include "admin/alerts.h"
#include "admin/backup_state.h"
#include "admin/spool_health.h"
#include "cli/installed.h"
#include "command/setup/servers.h"
#include "command/setup/service.h"
#include "command/setup/setup.h"
#include "command/setup/supervisor.h"
#include "common/audience.h"
#include "common/clock.h"

#include <errno.h>
#include <linux/magic.h>
#include <stdio.h>
#include <string.h>
#include <sys/timex.h>
#include <sys/vfs.h>
#include <sys/xattr.h>
#include <unistd.h>

/* A unit must be enabled if the one in its second column is running. */
static const struct {
    const char *name, *running;
    bool in_target; /* hookonce.target starts it */
} units[] = {
    {"postgresql", SERVICE_CLUSTERS, false},
    {"hookonce.target", "hookonce.target", false},
    {"hookonce-fcgi.socket", "hookonce-fcgi.socket", true},
    {"hookonce-page.socket", "hookonce-page.socket", false},
    {"hookonce-worker", "hookonce-worker", true},
    {"hookonce-dispatch", "hookonce-dispatch", true},
    {"hookonce-drain.timer", "hookonce-drain.timer", false},
    {"hookonce-purge.timer", "hookonce-purge.timer", true},
    {"hookonce-check.timer", "hookonce-check.timer", true},
};

static void fail_stopped(struct doctor *d, const char *check, const char *name, const char *effect)
{
    char start[SERVICE_COMMAND_MAX];

    doctor_report(d, DOCTOR_FAILED, check, "%s is not running, so %s: %s", name, effect,
                  service_command(SERVICE_START, name, true, start));
}

static void fail_disabled(struct doctor *d, const char *check, const char *unit)
{
    char enable[SERVICE_COMMAND_MAX];

    doctor_report(d, DOCTOR_FAILED, check, "%s is disabled and will not start after a reboot: %s",
                  unit, service_command(SERVICE_ENABLE, unit, true, enable));
}

static void check_socket(struct doctor *d, const struct web_server *server,
                         const struct web_snippet *snippet, const char *socket, const char *unit)
{
    const bool is_missing = access(socket, F_OK) != 0 && errno == ENOENT;
    const bool is_stale = supervisor_is_in_use() && supervisor_socket_is_stale(socket);
    char start[SERVICE_COMMAND_MAX];

    if ((is_missing || is_stale) && web_server_uses(server, snippet, socket))
        doctor_report(d, DOCTOR_FAILED, "services", "%s passes requests to %s, %s: %s",
                      server->unit, socket,
                      is_missing ? "which does not exist" : "on which nothing listens",
                      supervisor_is_in_use() ? "have your supervisor start it"
                                             : service_command(SERVICE_START, unit, true, start));
}

static void check_web_server(struct doctor *d, const struct web_server *configured)
{
    const struct web_server *server = configured != NULL ? configured : web_server_detect();
    char guide[CONF_PATH_MAX];

    if (server == NULL)
        doctor_report(d, DOCTOR_NOTE, "web server", "Apache, lighttpd and nginx are not installed");
    else if (configured == NULL && access(server->responder.file, F_OK) != 0)
        doctor_report(d, DOCTOR_NOTE, "web server", "%s is not set up for hookonce: see %s",
                      server->unit, installed_guide("deploy/servers.md", guide));
    else if (service_is_stopped(server->unit))
        fail_stopped(d, "web server", server->unit, "no delivery arrives");
    else if (service_is_disabled(server->unit))
        fail_disabled(d, "web server", server->unit);
    else if (configured == NULL)
        doctor_report(d, DOCTOR_NOTE, "web server",
                      "the configuration of %s does not mention hookonce. %s", server->unit,
                      web_routing_steps());
    else if (service_is_running(server->unit))
        doctor_report(d, DOCTOR_OK, "web server", "%s is running and enabled", server->unit);
    else
        doctor_report(d, DOCTOR_NOTE, "web server", "its state is unknown: use sudo");
}

static void check_units(struct doctor *d, const struct web_server *server)
{
    const bool has_target = service_is_running("hookonce.target");
    char failure[SETUP_MESSAGE_MAX];

    if (setup_find_failed_socket(failure)) {
        doctor_report(d, DOCTOR_FAILED, "services", "%s", failure);
    } else if (server != NULL) {
        check_socket(d, server, &server->responder, SERVICES_SOCKET, "hookonce-fcgi.socket");
        check_socket(d, server, &server->dashboard, SERVICES_DASHBOARD_SOCKET,
                     "hookonce-page.socket");
    }
    for (size_t i = 0; i < ARRAY_LEN(units); i++) {
        if (has_target && units[i].in_target)
            continue;
        if (service_is_running(units[i].running) && service_is_disabled(units[i].name))
            fail_disabled(d, "services", units[i].name);
    }
}

static bool selinux_is_enforcing(void)
{
    FILE *file = fopen("/sys/fs/selinux/enforce", "re");
    const bool enforcing = file != NULL && fgetc(file) == '1';

    if (file != NULL)
        fclose(file);
    return enforcing;
}

/* The module gives the socket its label. Only a note, because a site may have its own policy. */
static void check_selinux(struct doctor *d)
{
    char label[256] = "", guide[CONF_PATH_MAX];

    if (!selinux_is_enforcing() || access(SERVICES_SOCKET, F_OK) != 0)
        return;
    if (getxattr(SERVICES_SOCKET, "security.selinux", label, sizeof(label) - 1) > 0 &&
        strstr(label, ":httpd_var_run_t:") != NULL)
        doctor_report(d, DOCTOR_OK, "SELinux", "the socket has the label for the web server");
    else
        doctor_report(d, DOCTOR_NOTE, "SELinux",
                      "it keeps the web server from hookonce's socket until you load the module "
                      "hookonce.cil: see \"SELinux\" in %s",
                      installed_guide("deploy/servers.md", guide));
}

static void check_scripts(struct doctor *d)
{
    static const char *const names[] = {"postgresql", "hookonce", "cron"};
    const bool has_jobs = access(SETUP_CRON_FILE, F_OK) == 0;

    if (service_is_stopped("hookonce") && !supervisor_is_in_use())
        fail_stopped(d, "services", "hookonce", "the web server cannot reach it");
    d->has_cron = has_jobs && !service_is_stopped("cron");
    if (has_jobs && !d->has_cron)
        fail_stopped(d, "services", "cron", "nothing is retried on time");
    for (size_t i = 0; i < ARRAY_LEN(names); i++) {
        if (service_is_disabled(names[i]) && service_is_running(names[i]))
            fail_disabled(d, "services", names[i]);
    }
}

/* Under plain CGI, nothing but cron retries an event or sends an alert. */
static void check_cgi(struct doctor *d)
{
    const bool has_jobs = access(SETUP_CRON_FILE, F_OK) == 0;

    d->has_cron = has_jobs && service_is_running("cron");
    if (!has_jobs)
        doctor_report(d, DOCTOR_NOTE, "services",
                      SETUP_CRON_FILE " is missing: unless you have cron jobs of your own, run "
                                      "sudo hookonce setup --yes --start");
    else if (service_is_stopped("cron"))
        fail_stopped(d, "services", "cron", "nothing is retried on time");
    else if (service_is_disabled("cron"))
        fail_disabled(d, "services", "cron");
    if (!service_has_systemd() && service_is_running("postgresql") &&
        service_is_disabled("postgresql"))
        fail_disabled(d, "services", "postgresql");
}

/* Unless hookonce's script is in use, another supervisor may run the services, such as a
 * container's, and their scripts would not know. */
static bool uses_script(void)
{
    return service_has_scripts() && access(SETUP_INIT_SCRIPT, X_OK) == 0 &&
           (!service_is_disabled("hookonce") || service_is_running("hookonce"));
}

void doctor_services(struct doctor *d, const char *path)
{
    const struct web_server *server;

    d->uses_cgi = web_server_of(path) != NULL && web_server_with_cgi() != NULL;
    if (strncmp(path, "/etc/", strlen("/etc/")) != 0 ||
        !(service_has_systemd() || uses_script() ||
          (d->uses_cgi && access(SETUP_CRON_FILE, F_OK) == 0)))
        return;
    server = web_server_configured();
    check_web_server(d, server);
    check_selinux(d);
    if (d->uses_cgi)
        check_cgi(d);
    if (service_has_systemd())
        check_units(d, server);
    else if (!d->uses_cgi)
        check_scripts(d);
}

void doctor_clock(struct doctor *d)
{
    struct timex state = {0};

    if (adjtimex(&state) == TIME_ERROR || (state.status & STA_UNSYNC) != 0)
        doctor_report(d, DOCTOR_NOTE, "clock",
                      "not synchronized, and clock drift causes rejected signatures: %s",
                      service_has_systemd()
                          ? "install systemd-timesyncd, or run sudo timedatectl set-ntp true"
                          : "run an NTP client, such as chrony");
    else
        doctor_report(d, DOCTOR_OK, "clock", "synchronized with a time server");
}

/* Reports the endpoints that the default spool leaves to a retry, although that may not come. */
static void check_retries(struct doctor *d, const struct conf *conf)
{
    for (const struct conf_endpoint *e = conf->endpoints; e < conf->endpoints + conf->count; e++) {
        if (e->wrong != NULL || e->spools || conf_given(e, "spool") || e->rule == RULE_FRONT ||
            conf_outlasts_outage(e))
            continue;
        doctor_report(d, DOCTOR_NOTE, "spool",
                      "the provider of %s %s, so a database outage loses its events: "
                      "set spool = DIR",
                      e->name,
                      conf_may_never_retry(e) ? "may never retry" : "may stop retrying early");
    }
}

static bool is_variable(const char *written)
{
    return conf_env_of(written) != NULL;
}

static void check_placement(struct doctor *d, const struct conf *conf)
{
    struct statfs fs;

    if (!conf->spool.is_default && is_variable(conf->written_database.text) &&
        !is_variable(conf->spool.written))
        doctor_report(
            d, DOCTOR_NOTE, "spool",
            "if several sites share this file, each needs its own spool: spool = env:NAME");
    if (statfs(conf->spool.path, &fs) == 0 && fs.f_type == OVERLAYFS_SUPER_MAGIC)
        doctor_report(d, DOCTOR_NOTE, "spool",
                      "%s is deleted with its container: mount a volume there", conf->spool.path);
}

void doctor_spool(struct doctor *d, const struct conf *conf)
{
    const struct spool_health *spools = &d->health.spools;
    char summary[SPOOL_SUMMARY_MAX];
    struct spool_state state;

    for (int n = 0; spool_health_at(spools, n, &state); n++) {
        if (spool_state_level(&state) == ST_OK) /* the others have findings */
            doctor_report(d, DOCTOR_OK, "spool", "%s", spool_state_summary(&state, summary));
    }
    if (conf->spool.is_default)
        check_retries(d, conf);
    if (!conf_has_spool(conf))
        return;
    if (spools->local.name == NULL)
        doctor_report(d, DOCTOR_FAILED, "spool", "%s: %s", conf->spool.path, spools->local.error);
    else
        check_placement(d, conf);
}

static void check_alert_state(struct doctor *d, const struct conf *conf)
{
    SCOPED(alert_state) state = {0};
    char age[TEXT_AGE_MAX];

    if (alert_state_load(conf, &state) != ST_OK || !alerts_writable(conf, state.error))
        doctor_report(d, DOCTOR_FAILED, "alerts", "%s", state.error);
    else if (state.ran_at == 0 && service_has_systemd() &&
             service_is_running("hookonce-alerts.timer"))
        doctor_report(
            d, DOCTOR_NOTE, "alerts",
            "not run yet: hookonce-alerts.timer is active, so check again in two minutes");
    else if (state.ran_at == 0 && access(SETUP_CRON_FILE, F_OK) == 0)
        doctor_report(d, DOCTOR_NOTE, "alerts",
                      "never run on this host: if that lasts for two minutes, check that cron is "
                      "running, and that " SETUP_CRON_FILE " has the job for alerts");
    else if (state.ran_at == 0 && service_has_systemd() &&
             !service_is_stopped("hookonce-alerts.timer")) /* without D-Bus, only root may ask */
        doctor_report(d, DOCTOR_NOTE, "alerts",
                      "not run yet: if that lasts for two minutes, check that "
                      "hookonce-alerts.timer is active");
    else if (state.ran_at == 0)
        doctor_report(
            d, DOCTOR_NOTE, "alerts",
            ADVICE(
                "never run on this host: add hookonce alerts run to cron, or enable hookonce-alerts.timer",
                "never run on this host: see the monitoring guide"));
    else if (snooze_find(&state, SNOOZE_ALL, "") != NULL)
        doctor_report(d, DOCTOR_NOTE, "alerts", "last run %s ago, but they are all snoozed",
                      text_age(clock_wall() - state.ran_at, age));
    else if (findings_find(&d->health.findings, FINDING_ALERTS_STALE, NULL) == NULL)
        doctor_report(d, DOCTOR_OK, "alerts", "last run %s ago, %d snoozed",
                      text_age(clock_wall() - state.ran_at, age), state.snoozes.count);
}

/* Failing channels and a stopped schedule are findings, and are printed with those. */
void doctor_alerts(struct doctor *d, const struct conf *conf)
{
    if (conf->alerts.line == 0) {
        doctor_report(d, DOCTOR_NOTE, "alerts", "%s: add [alerts] with email = ADDRESS",
                      conf->alerts.count > 0 ? "only cron's mail reports problems"
                                             : "nobody is notified of problems");
        return;
    }
    for (int i = 0; i < conf->alerts.count; i++) {
        const char *error = conf_channel_error(&conf->alerts, &conf->alerts.channels[i]);

        if (error != NULL && error != conf->alerts.wrong)
            doctor_report(d, DOCTOR_FAILED, "alerts", "%s", error);
    }
    check_alert_state(d, conf);
}

/* Only for a server's installation, because the daily backup needs root. A failure is a finding. */
void doctor_backup(struct doctor *d, const struct conf *conf)
{
    char guide[CONF_PATH_MAX], age[TEXT_AGE_MAX];
    const enum backup_coverage coverage = backup_coverage(conf);
    struct backup_state state;

    if (coverage == BACKUP_OMITS && strncmp(conf->source, "/etc/", strlen("/etc/")) != 0)
        return;
    if (coverage != BACKUP_COVERS)
        doctor_report(d, DOCTOR_NOTE, "backup",
                      "the daily backup is only for the database of " BACKUP_CONF
                      ": to back up another, see \"Make a backup\" in %s",
                      installed_guide(BACKUP_GUIDE, guide));
    else if (!backup_state_load(&state))
        doctor_report(
            d, DOCTOR_NOTE, "backup",
            "the daily backup is disabled: unless the database has another backup, %s",
            ADVICE("run sudo hookonce backup enable", "have the server's administrator enable it"));
    else if (state.dumped_at != 0 &&
             findings_find(&d->health.findings, FINDING_BACKUP_FAILING, NULL) == NULL)
        doctor_report(d, DOCTOR_OK, "backup", "last dump %s ago",
                      text_age(clock_wall() - state.dumped_at, age));
}
