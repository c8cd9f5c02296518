#include "cli/as_user.h"
#include "cli/cmd.h"
#include "common/audience.h"
#include "common/user.h"
#include "doctor.h"

#include <unistd.h>

enum { USER, SINKS };
static const struct cmd_option options[] = {
    [USER] = {"user", "NAME", "as root, check as NAME (default: the configured user)"},
    [SINKS] = {"sinks", NULL, "also connect to each destination", .newer = "forwards"},
    {0},
};

/* Returns the user whom the services run as, by --user or by the configuration; NULL: unknown. */
static const char *find_user(const struct command *c, const char *path, char found[USER_NAME_MAX])
{
    if (c->value[USER] != NULL)
        return c->value[USER];
    return user_of_file(path, found) ? found : NULL;
}

/* Root can read files that the services cannot, which would hide errors. So doctor switches to the
 * services' user. */
static enum status switch_user(struct doctor *d, const char *path, const char *name)
{
    if (cmd_needs_sudo(path))
        doctor_report(d, DOCTOR_NOTE, "configuration",
                      "you may not read %s: run the command with sudo", path);
    if (geteuid() != 0)
        return ST_OK;
    if (name != NULL && !user_become(name))
        return cmd_fail(ST_USAGE, "user %s does not exist", name);
    if (name == NULL && path[0] != '\0')
        doctor_report(
            d, DOCTOR_NOTE, "configuration",
            ADVICE(
                "checking as root can hide permission errors: specify the service user with --user",
                "checking as root can hide permission errors"));
    return ST_OK;
}

static enum status run_checks(struct command *c)
{
    struct doctor d = {.json = c->json};
    char found[CONF_PATH_MAX], name[USER_NAME_MAX];
    const char *path = conf_choose(c->config, found), *user = find_user(c, path, name);
    const bool has_wrong_owner = as_user_check_group();
    SCOPED(conf) *conf = NULL;
    SCOPED(db) *db = NULL;
    bool url_checked;

    doctor_services(&d, path);
    doctor_find_hosts(&d, path);
    doctor_login(&d, path, has_wrong_owner ? NULL : user);
    if (switch_user(&d, path, user) != ST_OK) {
        vhosts_release(&d.hosts);
        return ST_USAGE;
    }
    health_init(&d.health);
    conf = doctor_conf(&d, path);
    if (conf != NULL)
        doctor_routes(&d, conf);
    vhosts_release(&d.hosts);
    url_checked = conf != NULL && c->count > 0 && doctor_declared_rule(&d, conf, c->args[0]);
    doctor_clock(&d);
    if (conf != NULL)
        db = doctor_db(&d, conf);
    if (db != NULL)
        doctor_inbox(&d, db, conf);
    if (conf != NULL)
        doctor_spool(&d, conf);
    if (conf != NULL)
        doctor_alerts(&d, conf);
    if (conf != NULL)
        doctor_backup(&d, conf);
    doctor_findings(&d);
    if (conf != NULL && c->value[SINKS] != NULL)
        doctor_sinks(&d, db, conf);
    else if (db != NULL)
        doctor_failed_tests(&d, db, conf);
    if (conf != NULL && c->count > 0 && !url_checked)
        doctor_url(&d, conf, c->args[0]);
    if (conf != NULL && c->count == 0)
        doctor_unchecked_rules(&d, conf);
    doctor_end(&d);
    health_release(&d.health);
    conf_free(d.plain_conf);
    return d.failed == 0 ? ST_OK
                         : cmd_fail(ST_REFUSED, "%d of %d checks failed", d.failed, d.lines);
}

static enum status doctor_options(struct command *c)
{
    if (c->value[USER] != NULL && geteuid() != 0)
        return cmd_fail(
            ST_USAGE,
            "--user requires root: run sudo hookonce doctor, or sudo -u %s hookonce doctor",
            c->value[USER]);
    return c->count <= 1 ? ST_OK : cmd_fail(ST_USAGE, "doctor takes at most one URL");
}

const struct cmd cmd_doctor = {
    .name = "doctor",
    .args = "[URL]",
    .summary = "check the installation and suggest fixes",
    .text = "Prints one line per check, and exits with 1 if any fails. Given an endpoint's\n"
            "public URL, also sends it a signed test event, which is stored as ignored.\n"
            "Given a forward's URL, checks the rule that sends its requests to hookonce.",
    .options = options,
    .needs = CMD_CONFIG | CMD_JSON,
    .check = doctor_options,
    .run = run_checks,
};
