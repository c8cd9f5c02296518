#include "reconcile/reconcile.h"
#include "admin/audit.h"
#include "cli/cmd.h"
#include "cli/names.h"
#include "cli/print.h"
#include "common/audience.h"
#include "common/clock.h"
#include "common/jsonbuild.h"
#include "common/stop.h"
#include "common/text.h"
#include "conf/placeholder.h"
#include "conf/tenant.h"

#include <inttypes.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

enum { SHOW_MS = 200, SINCE_SECONDS = RECONCILE_DAYS * 86400 };

enum { FROM, TYPE, ALL, DRY_RUN, JSON };
static const struct cmd_option options[] = {
    [FROM] = {"from", "TIME", "start time; unlike --since, sends no held events", CMD_MOMENT},
    [TYPE] = {"type", "TYPE", "only this type; may end in * (default: handled types)"},
    [ALL] = {"all", NULL, "include events without a handler"},
    [DRY_RUN] = {"dry-run", NULL, "list missing events, and change nothing"},
    [JSON] = {"json", NULL, "print a JSON object"},
    {0},
};

struct report {
    bool bar;
    bool json; /* --json was given */
    struct buf output;
    struct jsonbuild root, events; /* in output */
    int64_t shown;
    int64_t found, missing, done, failed; /* of all endpoints */
    bool incomplete;
};

static void report_release(struct report *t)
{
    buf_release(&t->output);
}

/* Clears the progress line. */
static void clear_line(const struct report *t)
{
    if (t->bar && t->shown != 0)
        fputs("\r\033[K", stderr);
}

static void add_event(struct jsonbuild events, const char *id, const char *type,
                      const char *outcome)
{
    struct jsonbuild event = jsonbuild_object(events, NULL);

    jsonbuild_text(event, "event_id", id);
    jsonbuild_text(event, "event_type", type);
    jsonbuild_text(event, "outcome", outcome);
}

static void report_event(void *to, const char *id, const char *type, const char *outcome)
{
    struct report *t = to;
    char clean[3][512];

    clear_line(t);
    text_clean(clean[0], sizeof(clean[0]), id, 120, 0);
    text_clean(clean[1], sizeof(clean[1]), type, 120, 0);
    text_clean(clean[2], sizeof(clean[2]), outcome, 120, 0);
    if (t->json)
        add_event(t->events, clean[0], clean[1], clean[2]);
    else
        printf("%s %s %s\n", clean[0], clean[1], clean[2]);
}

static void print_warning(void *to, const char *sentence)
{
    char clean[1024];

    clear_line(to);
    text_clean(clean, sizeof(clean), sentence, sizeof(clean), 0);
    cmd_warn("%s", clean);
}

static void progress(void *to, const struct reconcile *r)
{
    struct report *t = to;

    if (!t->bar || clock_ms() - t->shown < SHOW_MS)
        return;
    t->shown = clock_ms();
    fprintf(stderr, "\r\033[K%" PRId64 " events checked, %" PRId64 " missing, %" PRId64 " done",
            r->found, r->missing, r->done + r->failed);
    if (r->waits_until != 0)
        fprintf(stderr, ", waiting for %" PRId64 " s", r->waits_until - clock_wall());
}

static enum status print_totals_json(struct report *t)
{
    jsonbuild_number(t->root, "found", t->found);
    jsonbuild_number(t->root, "missing", t->missing);
    jsonbuild_number(t->root, "done", t->done);
    jsonbuild_number(t->root, "failed", t->failed);
    jsonbuild_bool(t->root, "complete", !t->incomplete);
    return print_json(&t->output, JSON_C_TO_STRING_SPACED);
}

static enum status print_totals(struct report *t)
{
    clear_line(t);
    if (t->json)
        return print_totals_json(t);
    printf("%" PRId64 " events found, %" PRId64 " missing, %" PRId64 " done, %" PRId64 " failed\n",
           t->found, t->missing, t->done, t->failed);
    return ST_OK;
}

/* Reports why reconcile ended early, and how to continue. */
static enum status end_early(const struct reconcile *r, enum status status)
{
    bool again = status != ST_USAGE && status != ST_CONF;
    char clean[RECONCILE_ERROR_MAX];

    text_clean(clean, sizeof(clean), r->error, sizeof(clean), 0);
    return cmd_fail(status, "%s%s", clean[0] != '\0' ? clean : status_text(status),
                    again ? "; run it again to continue" : "");
}

static enum status conclude(struct command *c, const struct reconcile *r, enum status status)
{
    if (!r->dry_run && r->done > 0 && audit_record(c->db, cmd_actor(c, NULL), r->done) != ST_OK)
        cmd_warn("could not write the audit log: %s", db_error(c->db));
    if (stop_requested())
        return cmd_fail(ST_REFUSED, "interrupted: run it again to continue");
    if (status != ST_OK)
        return end_early(r, status);
    if (r->failed == 0 && r->shortfalls > 0)
        return cmd_fail(ST_REFUSED, "%s: %s%s", r->endpoint->name,
                        r->shortfalls > r->doubled ? "events may still be missing"
                                                   : "events arrive twice",
                        r->dry_run ? ""
                                   : ADVICE(": see hookonce review --reason " RECONCILE_REVIEW,
                                            ": see the open reviews"));
    if (r->failed == 0 && (!r->dry_run || r->missing == 0))
        return ST_OK;
    return c->site == NULL ? ST_REFUSED
                           : cmd_fail(ST_REFUSED, "%s: %" PRId64 " missing, %" PRId64 " failed",
                                      r->endpoint->name, r->missing, r->failed);
}

/* The provider can only say that it does not know the key, for example a path without file:. */
static void explain_key(const struct conf_endpoint *e)
{
    const char *mistake = e->api_key != NULL ? placeholder_in_secret(e->api_key) : NULL;

    if (mistake != NULL)
        cmd_warn("the api_key of %s %s", e->name, mistake);
}

/* Prints the totals after the last endpoint. */
static enum status reconcile_endpoint(struct command *c, const struct conf_endpoint *endpoint,
                                      struct report *report, bool last)
{
    const int64_t start = c->value[FROM] != NULL ? c->number[FROM] : c->since;
    struct reconcile r = {
        .conf = c->conf,
        .endpoint = endpoint,
        .file = c->config,
        .db = c->db,
        .since = start != 0 ? start : clock_wall() - SINCE_SECONDS,
        .start_given = start != 0,
        .sends_held = c->since != 0,
        .until = c->until != 0 ? c->until : clock_wall(),
        .until_given = c->until != 0,
        .type = c->value[TYPE],
        .all = c->value[ALL] != NULL,
        .dry_run = c->value[DRY_RUN] != NULL,
        .report = report_event,
        .say = print_warning,
        .progress = progress,
        .to = report,
    };
    enum status status = reconcile(&r);

    if (status != ST_OK)
        explain_key(endpoint);
    report->found += r.found;
    report->missing += r.missing;
    report->done += r.done;
    report->failed += r.failed;
    report->incomplete |= status != ST_OK || r.failed > 0 || r.shortfalls > 0 || stop_requested();

    const enum status printed = last || stop_requested() ? print_totals(report) : ST_OK;

    TRY(conclude(c, &r, status));
    return printed;
}

/* Sites differ, so in a directory an endpoint that is not set up for reconcile is no error. */
static bool is_selected(const struct command *c, const struct conf_endpoint *e)
{
    return c->site == NULL || e->wrong != NULL || e->api_error != NULL ||
           (e->api_key != NULL && reconcile_supports(e));
}

/* Lists the usable endpoints that are selected, and reports the others. */
static enum status select_endpoints(const struct command *c, const struct conf_endpoint **selected,
                                    int *count)
{
    const struct conf_endpoint *first =
        c->count > 0 ? tenant_endpoint(c->conf, c->args[0]) : c->conf->endpoints;
    int candidates = c->count > 0 ? first != NULL : c->conf->count;
    enum status status = ST_OK;

    for (int i = 0; i < candidates; i++) {
        const struct conf_endpoint *e = &first[i];

        if (is_selected(c, e) && e->wrong == NULL && e->api_error == NULL)
            selected[(*count)++] = e;
        else if (e->wrong != NULL && tenant_of(e->name) != NULL)
            status = cmd_fail(ST_CONF, "%s", e->wrong);
        else if (is_selected(c, e))
            status = cmd_fail(ST_CONF,
                              ADVICE("endpoint %s is misconfigured: see hookonce config",
                                     "endpoint %s is misconfigured: see the Setup page"),
                              e->name);
    }
    return status;
}

static enum status select_nothing(const struct command *c)
{
    if (c->site == NULL)
        return names_fail(ST_USAGE, NAMES_ENDPOINT, c->conf, c->args[0]);
    c->site->skipped = true;
    if (c->value[JSON] != NULL)
        puts("{\"skipped\": true}");
    else
        printf("no endpoint%s%s with an api_key\n", c->count > 0 ? " " : "",
               c->count > 0 ? c->args[0] : "");
    return ST_OK;
}

static enum status reconcile_selected(struct command *c, struct report *report)
{
    const struct conf_endpoint *selected[CONF_ENDPOINTS_MAX];
    int count = 0;
    enum status worst = select_endpoints(c, selected, &count);

    if (count == 0)
        return worst != ST_OK ? worst : select_nothing(c);
    stop_install();
    for (int i = 0; i < count && (i == 0 || !stop_requested()); i++) {
        enum status status = reconcile_endpoint(c, selected[i], report, i == count - 1);

        if (status_exit(status) > status_exit(worst))
            worst = status;
    }
    return worst;
}

static enum status reconcile_check(struct command *c)
{
    const char *type = c->value[TYPE], *star = type != NULL ? strchr(type, '*') : NULL;

    if (type != NULL && (type[0] == '\0' || (star != NULL && star[strspn(star, "*")] != '\0')))
        return cmd_fail(ST_USAGE, "--type needs an event type, which may have * only at its end");
    if (c->value[FROM] != NULL && c->since != 0)
        return cmd_fail(ST_USAGE, "give the start with either --from or --since");
    if (c->until != 0 && c->until < c->number[FROM])
        return cmd_fail(ST_USAGE, "--until is before --from");
    return c->count == 1 || (c->count == 0 && c->directory != NULL)
               ? ST_OK
               : cmd_fail(ST_USAGE, "reconcile needs one endpoint name");
}

static enum status reconcile_start(struct command *c)
{
    SCOPED(report) report = {.bar = isatty(STDERR_FILENO) != 0, .json = c->value[JSON] != NULL};

    report.root = jsonbuild_new_object(&report.output);
    report.events = jsonbuild_array(report.root, "events");
    return reconcile_selected(c, &report);
}

static enum status print_sites(const struct command *c, const struct site_list *list)
{
    enum status status =
        c->value[JSON] != NULL ? sites_print_json(list, NULL, NULL) : sites_print_table(list);
    int skipped = 0;

    for (int i = 0; i < list->count; i++)
        skipped += list->of[i]->result.skipped;
    if (skipped == list->count && c->count > 0)
        return cmd_fail(ST_CONF, "no site has an endpoint %s with an api_key", c->args[0]);
    return status;
}

static enum status reconcile_sites(struct command *c)
{
    return cmd_each_site(c, print_sites);
}

const struct cmd cmd_reconcile = {
    .name = "reconcile",
    .args = "ENDPOINT",
    .summary = "recover missed events from the provider's API",
    .text = "Lists the provider's events with the endpoint's api_key, and recovers the\n"
            "missing ones, oldest first. Safe under live traffic and to interrupt. By\n"
            "default, goes back 3 days or to the start of a longer gap, but not before the\n"
            "endpoint's first receipt. Holds back what the route or another program may have\n"
            "had, unless you give --since.\n"
            "For a directory of sites, ENDPOINT defaults to all that have an api_key.\n"
            "Supports " RECONCILE_PROVIDERS ".",
    .options = options,
    .needs = CMD_CONF | CMD_DB | CMD_PERIOD | CMD_ACTION,
    .seconds = 30,
    .check = reconcile_check,
    .run = reconcile_start,
    .run_sites = reconcile_sites,
};
