/* Checks of the configuration, which is read as the user that the services run as. */
#include "doctor.h"

#include "common/user.h"
#include "conf/paste_error.h"
#include "conf/placeholder.h"
#include "conf/tenant.h"
#include "provider/credential.h"

#include <stdlib.h>
#include <string.h>

/* The formats of the secrets that providers generate. A text in another format is not the secret.
 */
static const struct secret_format {
    const char *provider, *prefix;
    size_t hex; /* number of hexadecimal digits; 0: any text */
    const char *description;
} secret_formats[] = {
    {"stripe", "whsec_", 0, "the endpoint's signing secret begins with whsec_"},
    {"paddle", "pdl_ntfset_", 0, "the destination's secret key begins with pdl_ntfset_"},
    {"slack", "", 32, "the app's signing secret has 32 hexadecimal digits"},
    {"twilio", "", 32, "the account's auth token has 32 hexadecimal digits"},
};

static bool has_format(const struct secret_format *format, const char *text, size_t len)
{
    return strncmp(text, format->prefix, strlen(format->prefix)) == 0 &&
           (format->hex == 0 ||
            (len == format->hex && strspn(text, "0123456789abcdefABCDEF") == len));
}

/* Reports a secret that does not have the format of the endpoint's provider. conf_load has already
 * rejected those that no provider could have issued. */
static void check_secrets(struct doctor *d, const struct conf_endpoint *e)
{
    const struct secrets *secrets = &e->policy.secrets;
    const char *path = strcmp(e->path, "*") == 0 ? "every path" : e->path;

    for (size_t n = 0; n < ARRAY_LEN(secret_formats); n++) {
        if (strcmp(e->policy.scheme->provider, secret_formats[n].provider) != 0)
            continue;
        for (int i = 0; i < secrets->count; i++) {
            if (!has_format(&secret_formats[n], secrets->of[i].text, secrets->of[i].len)) {
                doctor_report(d, DOCTOR_FAILED, e->name,
                              "secret %d has the wrong format for %s: %s; copy it again", i + 1,
                              e->policy.scheme->provider, secret_formats[n].description);
                return;
            }
        }
    }
    if (secrets->count == 0)
        doctor_report(d, DOCTOR_OK, e->name, "%s on %s, with public keys",
                      e->policy.scheme->provider, path);
    else
        doctor_report(d, DOCTOR_OK, e->name, "%s on %s, with %d %s%s", e->policy.scheme->provider,
                      path, secrets->count, credential_name(credential_variant(&e->policy)),
                      secrets->count == 1 ? "" : "s");
}

/* Returns the name of an environment variable that holds one of the endpoint's secrets and is not
 * set, or NULL. That need not be an error: the web server may set it for the responder. */
static const char *absent_variable(const struct conf_endpoint *e)
{
    for (int i = 0; i < e->written.count; i++) {
        const char *name = conf_env_of(e->written.of[i].text);

        if (name != NULL && getenv(name) == NULL)
            return name;
    }
    return NULL;
}

/* Errors that show without reading a secret are findings, and are printed with those. */
static bool endpoint_has_finding(const struct doctor *d, const char *name)
{
    const struct conf_endpoint *e = conf_endpoint(d->plain_conf, name);
    char error[CONF_ERROR_MAX];

    return e != NULL && (e->wrong != NULL || !conf_endpoint_files_ok(e, error) ||
                         empty_secret_in_endpoint(e, NULL, error));
}

static bool sink_has_finding(const struct conf_sink *plain)
{
    char error[CONF_ERROR_MAX];

    return plain->wrong != NULL || !conf_sink_files_ok(plain, error) ||
           empty_secret_in_sink(plain, error);
}

static void check_tenants(struct doctor *d, const struct conf *conf, const struct conf_endpoint *e)
{
    struct tenant_survey survey;

    tenant_survey(conf, e, &survey);
    if (survey.error[0] != '\0')
        doctor_report(d, DOCTOR_FAILED, e->name, "%s", survey.error);
    else
        doctor_report(d, DOCTOR_OK, e->name, "%s on %s, with %d tenant%s",
                      e->policy.scheme->provider, e->path, survey.count,
                      survey.count == 1 ? "" : "s");
    if (survey.writable[0] != '\0')
        doctor_report(d, DOCTOR_NOTE, e->name, "%s", survey.writable);
    if (survey.paste_error[0] != '\0')
        doctor_report(d, DOCTOR_NOTE, e->name, "%s", survey.paste_error);
    if (survey.several[0] != '\0')
        doctor_report(d, DOCTOR_NOTE, e->name, "%s", survey.several);
    if (survey.stray[0] != '\0')
        doctor_report(d, DOCTOR_NOTE, e->name, TENANT_STRAY, survey.stray);
}

static void check_endpoint(struct doctor *d, const struct conf *conf, const struct conf_endpoint *e)
{
    const char *variable = absent_variable(e);
    char paste_error[CONF_ERROR_MAX];

    if (e->wrong == NULL && e->has_tenants)
        check_tenants(d, conf, e);
    else if (e->wrong == NULL)
        check_secrets(d, e);
    else if (variable != NULL)
        doctor_report(d, DOCTOR_NOTE, e->name,
                      "secret not checked: set the environment variable %s and run doctor again",
                      variable);
    else if (!endpoint_has_finding(d, e->name))
        doctor_report(d, DOCTOR_FAILED, e->name, "%s", e->wrong);
    if (e->api_error != NULL && !endpoint_has_finding(d, e->name))
        doctor_report(d, DOCTOR_FAILED, e->name, "%s", e->api_error);
    if (paste_error_in_endpoint(e, paste_error))
        doctor_report(d, DOCTOR_NOTE, e->name, "%s", paste_error);
}

static void report_notes(struct doctor *d, const char *notes)
{
    for (size_t len; *(notes += strspn(notes, "# \n")) != '\0'; notes += len) {
        len = strcspn(notes, "\n");
        doctor_report(d, DOCTOR_NOTE, "configuration", "%.*s", (int)len, notes);
    }
}

/* Reads the configuration with its secrets into *conf, and without them into d->plain_conf. */
static enum status load_conf(struct doctor *d, const char *path, struct conf **conf,
                             char error[CONF_ERROR_MAX])
{
    const struct conf_lookup lookup = {.need = CONF_ALL_SECRETS}, plain = {.need = CONF_NO_SECRETS};
    char why[DB_WHY_MAX] = "";

    TRY(conf_load(path, &lookup, conf, error));
    TRY(conf_load(path, &plain, &d->plain_conf, error));
    if (!db_readable((*conf)->database, why)) {
        snprintf(error, CONF_ERROR_MAX, "database: %s", why);
        return ST_CONF;
    }
    return ST_OK;
}

struct conf *doctor_conf(struct doctor *d, const char *path)
{
    char error[CONF_ERROR_MAX], name[USER_NAME_MAX];
    struct conf *conf = NULL;

    if (load_conf(d, path, &conf, error) != ST_OK) {
        health_fail(&d->health, NULL, ST_CONF, "", error);
        conf_free(conf);
        return NULL;
    }
    doctor_report(d, DOCTOR_OK, "configuration", "%s, read as %s", conf->source, user_name(name));
    report_notes(d, conf->notes != NULL ? conf->notes : "");
    for (int i = 0; i < conf->count; i++)
        check_endpoint(d, conf, &conf->endpoints[i]);
    for (int i = 0; i < conf->sink_count; i++) {
        if (conf->sinks[i].wrong != NULL && !sink_has_finding(&d->plain_conf->sinks[i]))
            doctor_report(d, DOCTOR_FAILED, conf->sinks[i].name, "%s", conf->sinks[i].wrong);
    }
    return conf;
}
