#include "cli/cmd.h"
#include "conf/paste_error.h"
#include "conf/placeholder.h"
#include "conf/tenant.h"
#include "reconcile/reconcile.h"

#include <stdio.h>

static enum status config_explain(const struct command *c)
{
    struct buf out;
    enum status status = ST_OK;

    cmd_ignored(c, "config", "when describing keys");
    buf_init(&out, 1 << 20);
    for (int i = 0; i < c->count && status == ST_OK; i++) {
        if (!conf_explain(c->args[i], &out))
            status = cmd_fail(ST_USAGE, "unknown key %s: see hookonce config keys", c->args[i]);
    }
    if (status == ST_OK && !buf_failed(&out))
        fputs(out.data, stdout);
    buf_release(&out);
    return status;
}

/* These are only warnings: requests do not depend on api_key, and what looks like a paste error
 * may be intended. */
static void warn_of_credentials(const struct conf *conf)
{
    char error[RECONCILE_ERROR_MAX], paste_error[CONF_ERROR_MAX];

    for (int i = 0; i < conf->count; i++) {
        const struct conf_endpoint *e = &conf->endpoints[i];

        if (e->api_key != NULL && !reconcile_configured(e, error))
            cmd_warn("warning: endpoint %s cannot be reconciled: %s", e->name, error);
        if (placeholder_in_endpoint(e, NULL, paste_error) ||
            paste_error_in_endpoint(e, paste_error))
            cmd_warn("warning: %s", paste_error);
    }
    for (int i = 0; i < conf->sink_count; i++) {
        if (placeholder_in_sink(&conf->sinks[i], paste_error))
            cmd_warn("warning: %s", paste_error);
    }
}

/* Only warnings: a tenant's file affects no other tenant. */
static void warn_of_tenants(const struct conf *conf)
{
    struct tenant_survey survey;

    for (const struct conf_endpoint *e = conf->endpoints; e < conf->endpoints + conf->count; e++) {
        if (!e->has_tenants)
            continue;
        tenant_survey(conf, e, &survey);
        if (survey.error[0] != '\0')
            cmd_warn("warning: endpoint %s: %s", e->name, survey.error);
        if (survey.placeholder[0] != '\0')
            cmd_warn("warning: %s", survey.placeholder);
        if (survey.paste_error[0] != '\0')
            cmd_warn("warning: %s", survey.paste_error);
        if (survey.several[0] != '\0')
            cmd_warn("warning: %s", survey.several);
        if (survey.stray[0] != '\0')
            cmd_warn("warning: endpoint %s: " TENANT_STRAY, e->name, survey.stray);
    }
}

/* Only a warning: the alerts may run with another user or environment. */
static void warn_of_channels(const struct conf_alerts *alerts)
{
    for (int i = 0; i < alerts->count; i++) {
        const char *error = conf_channel_error(alerts, &alerts->channels[i]);

        if (error != NULL)
            cmd_warn("warning: %s", error);
    }
}

static enum status print_settings(struct conf *conf)
{
    struct buf out;

    warn_of_credentials(conf);
    warn_of_tenants(conf);
    warn_of_channels(&conf->alerts);
    buf_init(&out, 1 << 20);
    conf_print(conf, &out);
    if (!buf_failed(&out) && out.len > 0)
        fputs(out.data, stdout);
    fflush(stdout);
    buf_release(&out);
    if (conf->mistake != NULL)
        return cmd_fail(ST_CONF, "%s:%d: %s", conf->source, conf->mistake_line, conf->mistake);
    return ST_OK;
}

static enum status print_conf(struct command *c)
{
    char why[DB_WHY_MAX] = "";
    const char *wrong;
    enum status status;

    if (c->count > 0)
        return config_explain(c);
    status = cmd_conf_quietly(c->config, CONF_ALL_SECRETS, &c->conf);
    if (status != ST_OK)
        return status;
    if (!db_readable(c->conf->database, why))
        status = cmd_fail(ST_CONF, "%s: database: %s", c->conf->source, why);
    else if (conf_can_receive(c->conf))
        status = print_settings(c->conf);
    /* The errors come last, because the settings fill more than a screen. */
    for (int n = 0; (wrong = conf_error_at(c->conf, n)) != NULL; n++)
        status = cmd_fail(ST_CONF, "%s", wrong);
    return status;
}

const struct cmd cmd_config = {
    .name = "config",
    .args = "[KEY...]",
    .summary = "validate the configuration and print the effective settings",
    .text = "Secrets are masked. Exits with 3 if the configuration is invalid.\n"
            "config KEY describes one key; config keys describes all of them.",
    .needs = CMD_CONFIG,
    .run = print_conf,
};
