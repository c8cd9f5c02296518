/* Describes the handlers and the running processes, and checks the API keys. */
#include "doctor.h"

#include "admin/bindings.h"
#include "admin/diagnostics.h"
#include "cli/installed.h"
#include "common/audience.h"
#include "provider/test_mode.h"
#include "reconcile/reconcile.h"

#include <inttypes.h>
#include <string.h>

/* Returns whether cron stands in for the daemons. If it has stopped, a finding says so. */
static bool report_cron(struct doctor *d, const struct health *h)
{
    char text[HEALTH_CRON_TEXT_MAX];

    if (findings_find(&h->findings, FINDING_CRON_MISSING, NULL) != NULL)
        return true;
    if (h->cron.ran_at != 0)
        doctor_report(d, DOCTOR_OK, "cron", "%s", health_cron_text(h, text));
    else if (d->has_cron)
        doctor_report(d, DOCTOR_NOTE, "cron",
                      "has not run the worker yet, which takes up to a minute");
    return d->has_cron || (h->cron.needed && h->cron.ran_at != 0);
}

static void report_programs(struct doctor *d, const struct conf *conf, const struct queue_stats *s,
                            const struct health *health)
{
    if (health->responders > 0)
        doctor_report(d, DOCTOR_OK, "responders", "%" PRId64 " running", health->responders);
    else if (d->uses_cgi)
        doctor_report(d, DOCTOR_OK, "responders", "the web server starts them as plain CGI");
    else if (health->gone_seconds < 0)
        doctor_report(d, DOCTOR_NOTE, "responders",
                      "none seen recently, which is normal with plain CGI or just after startup");
    if (report_cron(d, health))
        return;
    if (s->workers > 0)
        doctor_report(d, DOCTOR_OK, "workers", "%" PRId64 " running", s->workers);
    else if (health_needs_worker(conf))
        doctor_report(d, DOCTOR_NOTE, "workers",
                      ADVICE("none running, but modes async and auto need one: run hookonce worker "
                             "from systemd or cron",
                             "none running, but modes async and auto need one"));
    else if (conf_spools(conf))
        doctor_report(d, DOCTOR_NOTE, "workers",
                      ADVICE("none running, but spooled events whose handler fails need one: run "
                             "hookonce worker from systemd or cron",
                             "none running, but spooled events whose handler fails need one"));
    if (conf->sink_count > 0 && s->dispatchers == 0)
        doctor_report(
            d, DOCTOR_NOTE, "dispatchers",
            ADVICE(
                "none running, but nothing is sent without one: run hookonce dispatch from systemd or cron",
                "none running, but nothing is sent without one"));
    else if (s->dispatchers > 0)
        doctor_report(d, DOCTOR_OK, "dispatchers", "%" PRId64 " running", s->dispatchers);
}

/* A library with a finding is reported by that. */
static void report_libraries(struct doctor *d, const struct conf *conf)
{
    const struct findings *findings = &d->health.findings;
    char text[SDK_REPORT_MAX];
    struct sdk_report report;

    for (const struct conf_sink *s = conf->sinks; s < conf->sinks + conf->sink_count; s++) {
        if (sinks_library(d->health.libraries, s, &report) && !sdk_report_is_outdated(&report) &&
            findings_failing(findings, s->name) == NULL &&
            findings_find(findings, FINDING_NO_ROLLBACK, s->name) == NULL)
            doctor_report(d, DOCTOR_OK, s->name, "the application confirms with %s",
                          sdk_report_describe(&report, text));
    }
}

static void report_figures(struct doctor *d, const struct conf *conf)
{
    const struct health *h = &d->health;

    if (h->failure != ST_OK)
        return;
    if (findings_find(&h->findings, FINDING_TABLES_EXPOSED, NULL) == NULL)
        doctor_report(d, DOCTOR_OK, "rights", "no unexpected roles have table privileges");
    if (findings_find(&h->findings, FINDING_PURGE_OVERDUE, NULL) == NULL)
        doctor_report(d, DOCTOR_OK, "purge", "no payloads are overdue for purging");
    report_programs(d, conf, &h->queues, h);
    report_libraries(d, conf);
    if (h->findings.verdict == SEVERITY_OK && findings_failing(&h->findings, NULL) == NULL)
        doctor_report(d, DOCTOR_OK, "inbox",
                      "%" PRId64 " events in the last hour, %" PRId64 " unprocessed",
                      h->queues.hour_events, h->queues.unprocessed);
}

static bool forwards(const struct conf *conf, const char *name)
{
    const struct conf_endpoint *endpoint = name == NULL ? NULL : conf_endpoint(conf, name);

    return endpoint != NULL && endpoint->forwards.count > 0;
}

static void check_handlers(struct doctor *d, struct db *db, const struct conf *conf)
{
    SCOPED(db_rows) *rows = NULL;
    char guide[CONF_PATH_MAX];
    int count = 0;

    if (bindings_list(db, conf, NULL, &rows) != ST_OK) {
        doctor_unchecked(d, "handlers", db);
        return;
    }
    for (int row = 0; row < db_rows_count(rows); row++) {
        const char *endpoint = db_value(rows, row, BINDING_ENDPOINT);
        const char *type = db_value(rows, row, BINDING_TYPE);

        count += endpoint != NULL && type != NULL && bindings_trouble(rows, row) == NULL;
        if (type == NULL && !forwards(conf, endpoint))
            doctor_report(d, DOCTOR_NOTE, "handlers",
                          "%s has no handler, so its events are only stored: bind a function (see "
                          "%s)",
                          endpoint, installed_guide("configure/handlers.md", guide));
        if (bindings_splits_built_in(rows, row))
            doctor_report(d, DOCTOR_NOTE, "handlers", BINDINGS_SPLIT_FORMAT,
                          db_value(rows, row, BINDING_PROVIDER), type,
                          installed_guide("configure/handlers.md", guide));
    }
    if (count > 0)
        doctor_report(d, DOCTOR_OK, "handlers", "%d event types have a handler, built in or yours",
                      count);
}

/* Finds a Stripe test key where live events arrive, or the reverse. */
static void check_livemodes(struct doctor *d, struct db *db, const struct conf *conf)
{
    SCOPED(db_rows) *rows = NULL;

    if (diagnose_livemodes(db, &rows) != ST_OK)
        return; /* a finding says why */
    for (int row = 0; row < db_rows_count(rows); row++) {
        const struct conf_endpoint *e = conf_endpoint(conf, db_value(rows, row, LIVEMODE_ENDPOINT));
        bool live = db_true(rows, row, LIVEMODE_LIVE);

        if (e != NULL && e->api_key != NULL && test_mode_is_test_key(e->api_key) == live)
            doctor_report(
                d, DOCTOR_FAILED, e->name,
                "api_key is a %s key, but the events are in %s mode: use the matching key",
                live ? "test" : "live", live ? "live" : "test");
    }
}

static void check_api_keys(struct doctor *d, const struct conf *conf)
{
    char error[RECONCILE_ERROR_MAX];

    for (int i = 0; i < conf->count; i++) {
        const struct conf_endpoint *e = &conf->endpoints[i];

        if (e->wrong == NULL && e->api_key != NULL && !reconcile_configured(e, error) &&
            findings_find(&d->health.findings, FINDING_CONFIG_SECTION, e->name) == NULL)
            doctor_report(d, DOCTOR_FAILED, e->name, "%s", error);
    }
}

void doctor_inbox(struct doctor *d, struct db *db, const struct conf *conf)
{
    check_handlers(d, db, conf);
    report_figures(d, conf);
    check_livemodes(d, db, conf);
    check_api_keys(d, conf);
}
