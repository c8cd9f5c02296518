#include "cli/health_report.h"

#include "admin/base_url.h"
#include "admin/rule_check.h"
#include "common/clock.h"
#include "common/user.h"
#include "conf/session.h"

#include <stdlib.h>

/* The finding needs the error's text, which cmd_conf only prints, so the file is read again. */
static void record_config_error(const char *path, struct health *health)
{
    const struct conf_lookup lookup = {.need = CONF_NO_SECRETS};
    char found[CONF_PATH_MAX], error[CONF_ERROR_MAX];
    SCOPED(conf) *conf = NULL;
    enum status status;

    status = conf_load(conf_choose(path, found), &lookup, &conf, error);
    health_fail(health, NULL, ST_CONF, "", status != ST_OK ? error : status_text(ST_CONF));
}

/* The tests have their own time limit, so they must not use up that of a site's process. */
static void test_urls(const struct command *c, int seconds)
{
    if (c->site != NULL)
        site_progress(SITE_STARTING, 0);
    rule_check_due(c->conf);
    base_url_check_due(c->conf);
    if (c->site != NULL)
        site_progress(SITE_STARTING, (seconds + 1) * 1000);
}

static void load_from_database(struct command *c, struct health *health, int seconds)
{
    enum status status;

    if (health->is_periodic && c->conf != NULL)
        test_urls(c, seconds);
    c->db = conf_session(c->conf, c->url);
    if (c->db == NULL) {
        health_fail(health, c->conf, cmd_fail(ST_NOMEM, "out of memory"), "", "");
        return;
    }
    db_until(c->db, clock_ms() + (int64_t)seconds * 1000);
    status = db_ready(c->db);
    if (status != ST_OK) {
        health_fail(health, c->conf, status, db_failure(c->db)->sqlstate, db_error(c->db));
        (void)cmd_db_fail(c->db, status);
        return;
    }
    if (c->site != NULL)
        site_progress(SITE_CONNECTED, (seconds + 1) * 1000);
    health_load(health, c->db, c->conf);
    if (health->failure != ST_OK)
        (void)cmd_db_fail(c->db, health->failure);
}

enum status health_report(struct command *c, struct health *health, int seconds,
                          enum status (*render)(struct command *c, const struct health *health))
{
    enum status status;

    if (c->url == NULL && cmd_conf_quietly(c->config, CONF_NO_SECRETS, &c->conf) != ST_OK)
        record_config_error(c->config, health);
    else
        load_from_database(c, health, seconds);
    status = render(c, health);
    if (health->failure == ST_OK && status_of_database(status))
        (void)cmd_db_fail(c->db, status);
    health_release(health);
    db_free(c->db);
    conf_free(c->conf);
    return status;
}

enum status health_report_write(struct buf *out, enum status status)
{
    if (buf_failed(out))
        status = cmd_fail(ST_NOMEM, "out of memory");
    else if (out->len > 0 && fwrite(out->data, 1, out->len, stdout) != out->len)
        status = ST_IO;
    buf_release(out);
    return status;
}

/* Under sudo, a worker or dispatcher is suggested for the services' user, because it would run
 * the commands of exec sinks as root. */
static void print_remedy(const struct health *health, const struct finding *f)
{
    bool runs_service = f->remedy == REMEDY_WORKER || f->remedy == REMEDY_DISPATCH;
    char line[FINDING_LINE_MAX], user[USER_NAME_MAX];

    finding_command(f, f->remedy, line);
    if (runs_service && getenv("SUDO_USER") != NULL && health->conf != NULL &&
        user_of_file(health->conf->source, user))
        printf("         sudo -u %s hookonce %s\n", user, line);
    else
        printf("         %s %s\n", cmd_program(), line);
}

static void print_finding(const struct health *health, const struct finding *f)
{
    char age[TEXT_AGE_MAX], line[FINDING_LINE_MAX];

    printf("%-8s %s\n", f->since != 0 ? text_age(health->now - f->since, age) : "-",
           finding_summary(f, line));
    printf("         %s [%s]: %s\n", finding_severity(f), finding_kinds[f->code].code, f->steps);
    print_remedy(health, f);
    if (finding_command(f, f->alternative, line) != NULL)
        printf("         %s: %s %s\n",
               f->alternative == REMEDY_RECONCILE ? "if still needed" : "to skip", cmd_program(),
               line);
}

int health_report_findings(const struct health *health, const char *subject)
{
    int count = 0;

    for (int i = 0; i < health->findings.count; i++) {
        const struct finding *f = &health->findings.of[i];

        if (finding_concerns(f, subject) && ++count <= FINDINGS_SHOWN)
            print_finding(health, f);
    }
    if (count > FINDINGS_SHOWN)
        printf("and %d more: %s causes --json\n", count - FINDINGS_SHOWN, cmd_program());
    return count;
}
