#include "snooze.h"

#include "admin/alerts.h"
#include "common/clock.h"
#include "html.h"

#include <stdio.h>
#include <string.h>

bool page_has_alerts(const struct page *p)
{
    return p->conf != NULL && p->conf->alerts.count > 0;
}

void snooze_form(struct page *p, const char *opener, const char *code, const char *subject)
{
    if (!p->changes)
        return;
    page_form(p, "");
    page_hidden(p, "code", code);
    page_hidden(p, "subject", subject);
    buf_text(&p->html, "<details><summary>");
    html_text(&p->html, opener);
    buf_text(&p->html,
             "…</summary><div class=\"panel\">"
             "<small>A reminder follows if the problem outlasts the snooze.</small>"
             "<label>Duration<select name=\"for\"><option value=\"1h\">1 hour</option>"
             "<option value=\"4h\">4 hours</option><option value=\"1d\" selected>1 day</option>"
             "<option value=\"7d\">1 week</option></select></label>"
             "<label>Reason (optional)<input name=\"note\" maxlength=\"250\"></label>");
    page_button(p, "snooze", "Snooze alerts", false);
    buf_text(&p->html, "</div></details></form>");
}

void snooze_control(struct page *p, const struct alert_state *state, const struct finding *finding)
{
    const char *code = finding_kinds[finding->code].code;
    const struct snooze *snooze;
    char age[TEXT_AGE_MAX], name[CONF_ENDPOINT_MAX + 1];

    snprintf(name, sizeof(name), "%s", finding_name(finding));
    if (finding_name(finding) == finding->endpoint) /* a section's forwards have one alert */
        name[strcspn(name, "/")] = '\0';
    if (!page_has_alerts(p) || p->who == NULL || finding->severity == SEVERITY_OK)
        return;
    snooze = state != NULL ? snooze_find(state, code, finding->subject) : NULL;
    if (state != NULL && snooze == NULL)
        snooze = snooze_find(state, code, name);
    if (snooze != NULL)
        buf_format(&p->html, "<a class=\"button\" href=\"./alerts\">Snoozed for %s</a>",
                   text_age(snooze->until - clock_wall(), age));
    else
        snooze_form(p, "Snooze", code, name);
}

/* Returns seconds, or -1 for invalid input. */
static int64_t read_duration(const struct page *p, struct actor *actor)
{
    const char *text = action_option(p, "for", "for", actor);
    long ms;

    return text != NULL && conf_time(text, &ms) && ms >= 1000 ? ms / 1000 : -1;
}

static void report_change(struct page *p, enum status status, const struct snooze_change *change)
{
    char age[TEXT_AGE_MAX];

    if (status != ST_OK) {
        p->code = status == ST_USAGE ? 400 : status_http(status);
        action_report(p, false, "Nothing was changed: %s.", change->error);
    } else if (change->seconds > 0) {
        action_report(p, true, "Snoozed for %s.", text_age(change->seconds, age));
    } else {
        action_report(p, change->changed, "The snooze has %sended.",
                      change->changed ? "" : "already ");
    }
}

enum status action_snooze(struct page *p, const struct action *action, const char *value UNUSED)
{
    const char *code = fields_get(&p->form, "code");
    struct snooze_change change = {.code = code, .subject = fields_get(&p->form, "subject")};
    char title[ALERT_HEADLINE_MAX];
    struct actor actor;

    if (!page_has_alerts(p) || code == NULL) {
        page_begin(p, NULL, "Nothing was changed", 0);
        action_report(p, false,
                      code == NULL ? "The form names no alert."
                                   : "No alert channel is configured.");
        return ST_OK;
    }
    page_begin(p, NULL, snooze_title(p->conf, code, change.subject, title), 0);
    action_actor(p, action, code, &actor);
    if (change.subject != NULL)
        actor_append(&actor, NULL, change.subject);
    if (action->variant == 1)
        change.seconds = read_duration(p, &actor);
    report_change(p, alerts_snooze(p->conf, p->db, &change, &actor), &change);
    action_check_logged(p, &actor);
    return ST_OK;
}
