#include "outage.h"

#include "admin/spool_health.h"
#include "common/text.h"
#include "html.h"
#include "ui.h"

/* If the database's server cannot be verified, more endpoints spool (store_or_spool.c). */
static bool wants_spool(const struct page *p, const struct conf_endpoint *e)
{
    const bool unverified = p->db != NULL ? db_unverified(p->db) : p->unverified;

    return (e->spools || unverified) && conf_can_spool(p->conf, e);
}

static void add_refusal(struct page *p, const struct conf_endpoint *e)
{
    const bool is_retried = !conf_may_never_retry(e);
    char window[TEXT_AGE_MAX];

    ui_row(&p->html, conf_outlasts_outage(e) ? TONE_WARN : TONE_BAD,
           is_retried ? "Not stored" : "May be lost", e->name);
    buf_format(&p->html, "<small>%sNew events get the status %d, and are not stored. ",
               wants_spool(p, e) ? "The spool cannot take them. " : "", conf_failure_code(e, 503));
    if (is_retried)
        buf_format(&p->html, "The provider retries each for %s. After a longer outage, ",
                   text_age(e->retry.window, window));
    else
        buf_text(&p->html, "The provider may never retry them. After the outage, ");
    buf_text(&p->html, "fetch the missed events, or have the provider resend them.</small>");
}

static void add_endpoint(struct page *p, const struct conf_endpoint *e, bool spool_works)
{
    if (e->rule == RULE_FRONT) {
        ui_row(&p->html, TONE_WARN, "Passed on", e->name);
        html_element(&p->html, "small",
                     "New events go straight to your route, as they did without hookonce.");
    } else if (wants_spool(p, e) && spool_works) {
        ui_row(&p->html, TONE_GOOD, "Saved on disk", e->name);
        html_element(&p->html, "small",
                     "New events are acknowledged, and wait in the spool. They are processed when "
                     "the database is back.");
    } else {
        add_refusal(p, e);
    }
    ui_row_end(&p->html);
}

void outage_card(struct page *p)
{
    struct spool_health spools;
    int count = 0;

    spool_health_local(p->conf, &spools);
    for (int i = 0; p->conf != NULL && i < p->conf->count; i++) {
        if (p->conf->endpoints[i].wrong != NULL) /* it has a finding of its own */
            continue;
        if (count++ == 0)
            ui_card(&p->html, "New events, while the database is unavailable");
        add_endpoint(p, &p->conf->endpoints[i], spools.local.error[0] == '\0');
    }
    if (count > 0)
        ui_card_end(&p->html);
}

void outage_refuse_action(struct page *p)
{
    p->code = status_http(ST_DB_DOWN);
    page_begin(p, NULL, "Nothing was changed", 0);
    ui_notice(&p->html, TONE_BAD,
              p->conf == NULL
                  ? "The configuration cannot be loaded. Correct it, and repeat the action."
                  : "The database is unavailable. Repeat the action when it is back.");
    buf_text(&p->html, "<pre>");
    html_lines(&p->html, p->wrong);
    buf_text(&p->html, "</pre>\n");
    outage_card(p);
    page_spool(p, true);
    buf_text(&p->html, "<p><a class=\"button\" href=\"./\">Go to the overview</a></p>\n");
}
