/* Open alerts, snoozes and channels. Needs no database. */
#include "admin/alert_state.h"
#include "admin/alert_tests.h"
#include "common/clock.h"
#include "html.h"
#include "outage.h"
#include "routes.h"
#include "snooze.h"
#include "ui.h"

#include <string.h>

enum { ALERTS_SHOWN = 100 };

static void add_age(struct buf *out, const char *verb, int64_t at, const char *remark)
{
    char age[TEXT_AGE_MAX];

    buf_format(out, "<small>%s %s ago%s</small>", verb, text_age(clock_wall() - at, age), remark);
}

/* A snooze of a shared alert's subject would also cover the endpoints that fail later. */
static void add_snooze_forms(struct page *p, const struct alert_state *state, const struct alert *a)
{
    char names[ALERT_NAMES_MAX], opener[ALERT_HEADLINE_MAX], *rest = names;

    if (strchr(a->names, ' ') == NULL) {
        snooze_form(p, "Snooze", a->code, alert_name(a));
        return;
    }
    memcpy(names, a->names, sizeof(names));
    while (rest != NULL) {
        const char *name = strsep(&rest, " ");

        snprintf(opener, sizeof(opener), "Snooze %.200s", name);
        if (snooze_find(state, a->code, name) == NULL)
            snooze_form(p, opener, a->code, name);
    }
}

static void add_alert(struct page *p, const struct alert_state *state, const struct alert *a)
{
    char title[ALERT_HEADLINE_MAX];

    alert_title(a, title);
    if (a->absent_since != 0)
        ui_row(&p->html, TONE_INFO, "Recovering", title);
    else
        ui_row(&p->html, a->severity == SEVERITY_CRITICAL ? TONE_BAD : TONE_WARN,
               severity_name((enum severity)a->severity), title);
    add_age(&p->html, "Opened", a->opened_at, a->flapping ? " · flapping" : "");
    if (a->absent_since != 0)
        add_age(&p->html, "The problem ended", a->absent_since,
                "; the alert resolves unless it returns");
    ui_row_actions(&p->html);
    if (alert_is_snoozed(state, a))
        ui_badge(&p->html, TONE_PLAIN, "Snoozed");
    else
        add_snooze_forms(p, state, a);
    ui_row_end(&p->html);
}

static void add_alerts(struct page *p, const struct alert_state *state)
{
    int count = 0;

    ui_card(&p->html, "Open alerts");
    for (int i = 0; i < state->alerts.count; i++) {
        if (alert_at(state, i)->event != ALERT_RESOLVED && count++ < ALERTS_SHOWN)
            add_alert(p, state, alert_at(state, i));
    }
    if (count == 0)
        ui_empty(&p->html, "No open alerts.");
    if (count > ALERTS_SHOWN)
        buf_format(&p->html, "<p>And %d more.</p>\n", count - ALERTS_SHOWN);
    ui_card_end(&p->html);
}

static void add_snooze(struct page *p, const struct snooze *s)
{
    char title[ALERT_HEADLINE_MAX], age[TEXT_AGE_MAX];

    ui_row(&p->html, TONE_PLAIN, "Snoozed", snooze_title(p->conf, s->code, s->subject, title));
    buf_format(&p->html, "<small>Ends in %s · by ", text_age(s->until - clock_wall(), age));
    html_text(&p->html, s->who);
    buf_text(&p->html, "</small>");
    html_element(&p->html, "small", s->note[0] != '\0' ? s->note : NULL);
    if (p->changes) {
        ui_row_actions(&p->html);
        page_form(p, "");
        page_hidden(p, "code", s->code);
        page_hidden(p, "subject", s->subject);
        page_button(p, "unsnooze", "End snooze", false);
        buf_text(&p->html, "</form>");
    }
    ui_row_end(&p->html);
}

static void add_snoozes(struct page *p, const struct alert_state *state)
{
    if (state->snoozes.count == 0)
        return;
    ui_card(&p->html, "Snoozes");
    for (int i = 0; i < state->snoozes.count; i++)
        add_snooze(p, snooze_at(state, i));
    ui_card_end(&p->html);
}

static void add_test(struct page *p, const struct alert_test *test)
{
    switch (alert_test_result(p->conf, test)) {
    case TEST_NONE:
        break;
    case TEST_RUNNING:
        add_age(&p->html, "The test began", test->began_at, ", and has no result yet");
        ui_row_actions(&p->html);
        page_link_button(p, "alerts?from", "test", "Refresh");
        break;
    case TEST_INTERRUPTED:
        add_age(&p->html, "The test began", test->began_at, ", and was interrupted");
        break;
    case TEST_FAILED:
        add_age(&p->html, "The test failed", test->ended_at, ":");
        html_element(&p->html, "small", test->error);
        break;
    case TEST_SENT:
        add_age(&p->html, "The test alert was sent", test->ended_at, "");
        break;
    }
}

/* URLs and commands may contain secrets, so only addresses are shown. */
static void add_channel(struct page *p, const struct conf_channel *conf,
                        const struct alert_channel *c, const struct alert_test *test)
{
    const char *title = conf->type == CHANNEL_EMAIL ? conf->target.text : conf->name;
    const enum alert_test_result result = alert_test_result(p->conf, test);
    struct buf *out = &p->html;

    if (result == TEST_RUNNING)
        ui_row(out, TONE_INFO, "Testing", title);
    else if (c->failing_since != 0 || alert_test_is_failing(test, c))
        ui_row(out, TONE_BAD, "Failing", title);
    else if (c->sent_at != 0 || result == TEST_SENT)
        ui_row(out, TONE_GOOD, "Working", title);
    else
        ui_row(out, TONE_PLAIN, "Idle", title);
    if (c->failing_since != 0) {
        html_element(out, "small", c->error);
        add_age(out, "Last attempt", c->failed_at, "");
    } else if (c->sent_at != 0) {
        add_age(out, "Last sent", c->sent_at, "");
    }
    add_test(p, test);
    ui_row_end(out);
}

static void add_channels(struct page *p, const struct alert_state *state)
{
    struct alert_tests tests;

    alert_tests_load(p->conf, &tests);
    ui_card(&p->html, "Channels");
    for (int i = 0; i < p->conf->alerts.count; i++)
        add_channel(p, &p->conf->alerts.channels[i], &state->channels[i], &tests.of[i]);
    if (p->changes) {
        buf_text(&p->html, "<div class=\"actions\">");
        if (p->conf->alerts.configured > 0)
            page_action(p, "test-alert", "Send test alert", "", NULL);
        snooze_form(p, "Snooze all", SNOOZE_ALL, NULL);
        buf_text(&p->html, "</div>\n");
    }
    ui_card_end(&p->html);
}

static void add_state(struct page *p)
{
    SCOPED(alert_state) state = {0};
    char age[TEXT_AGE_MAX];

    if (alert_state_load(p->conf, &state) != ST_OK)
        ui_notice(&p->html, TONE_BAD, state.error);
    else if (state.ran_at == 0)
        ui_notice(
            &p->html, TONE_WARN,
            "Alerts have never run on this host. Schedule them as the monitoring guide describes.");
    else
        buf_format(&p->html, "<p class=\"soft\">Last checked %s ago.</p>\n",
                   text_age(clock_wall() - state.ran_at, age));
    add_alerts(p, &state);
    add_snoozes(p, &state);
    add_channels(p, &state);
}

enum status alerts_page(struct page *p)
{
    if (p->conf == NULL)
        return ST_CONF;
    page_begin(p, NULL, "Alerts", 0);
    if (page_value(p, "tested") != NULL)
        ui_notice(&p->html, TONE_INFO, "Each channel below shows the result of its test.");
    if (p->conf->alerts.wrong != NULL)
        ui_notice(&p->html, TONE_BAD, p->conf->alerts.wrong);
    if (page_has_alerts(p))
        add_state(p);
    if (p->db == NULL)
        outage_card(p);
    if (p->conf->alerts.configured > 0)
        return ST_OK;
    ui_card(&p->html, page_has_alerts(p) ? "Only cron's mail reports problems"
                                         : "Nobody is notified of problems");
    buf_format(&p->html,
               "<p>Add these lines to the end of the configuration%s.</p>\n"
               "<pre>[alerts]\nemail = you@example.com</pre>\n",
               page_has_alerts(p) ? ""
                                  : ", and schedule the alerts as the monitoring guide describes");
    ui_card_end(&p->html);
    return ST_OK;
}
