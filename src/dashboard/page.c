#include "page.h"

#include "admin/spool_health.h"
#include "common/random.h"
#include "html.h"
#include "ui.h"

#include <string.h>
#include <time.h>

static const struct {
    const char *name, *title; /* title NULL: that of page_terms */
} pages[] = {
    {"", "Overview"},       {"events", "Events"}, {"rejected", "Rejected"}, {"outbox", NULL},
    {"reviews", "Reviews"}, {"alerts", "Alerts"}, {"log", "Audit log"},     {"setup", "Setup"},
};

const struct page_terms *page_terms(const struct page *p)
{
    static const struct page_terms general = {
        .command = "outbox",
        .outbox = "Outbox",
        .subtitle = "Messages and forwards on their way to your services.",
        .sinks = "Sinks",
        .messages = "Messages",
        .sink = "sink",
        .message = "message",
        .receiver = "receiver"};
    static const struct page_terms forwards = {.command = "forward",
                                               .outbox = "Forwards",
                                               .subtitle =
                                                   "Events on their way to your applications.",
                                               .sinks = "Destinations",
                                               .messages = "Forwards",
                                               .sink = "forward",
                                               .message = "forward",
                                               .receiver = "application"};

    return conf_only_forwards(p->conf) ? &forwards : &general;
}

const char *page_value(const struct page *p, const char *name)
{
    return fields_get(&p->query, name);
}

static void add_navigation(struct page *p)
{
    const char *current = strcmp(p->name, "event") == 0 ? "events" : p->name;

    buf_text(&p->html,
             "<a class=\"skip\" href=\"#main\">Skip to content</a><nav aria-label=\"Pages\">\n");
    for (size_t i = 0; i < ARRAY_LEN(pages); i++)
        buf_format(&p->html, "<a href=\"./%s\"%s>%s</a>\n", pages[i].name,
                   strcmp(pages[i].name, current) == 0 ? " aria-current=\"page\"" : "",
                   pages[i].title != NULL ? pages[i].title : page_terms(p)->outbox);
    buf_text(&p->html, "</nav>\n");
}

static void add_search(struct page *p)
{
    buf_text(&p->html,
             "<form action=\"./about\" role=\"search\"><input type=\"search\" name=\"id\" "
             "required placeholder=\"Event, customer, order, e-mail\" "
             "aria-label=\"Search by event, invoice, customer or email address\" value=\"");
    if (strcmp(p->name, "about") == 0)
        html_value(&p->html, page_value(p, "id"));
    buf_text(&p->html, "\"><button>Search</button></form>\n");
}

void page_begin(struct page *p, const char *title, const char *heading, int seconds)
{
    p->refresh = seconds;
    html_begin(&p->html, title != NULL ? title : heading, p->request == NULL ? seconds : 0);
    buf_text(&p->html, "<header><b>hookonce</b>");
    if (p->who != NULL)
        add_navigation(p);
    if (p->who != NULL && seconds == 0)
        add_search(p);
    buf_text(&p->html, "</header>\n<main id=\"main\">\n");
    if (p->standby)
        ui_notice(
            &p->html, TONE_INFO,
            "This database is a read-only standby and may lag behind. Actions and payload views are "
            "written to the audit log, so they need the dashboard of the primary.");
    if (p->who != NULL && p->conf != NULL && !p->is_operator && seconds == 0)
        buf_text(&p->html,
                 "<p class=\"soft\">Your login is read-only, so no page has buttons that "
                 "change something. <a href=\"./setup\">Setup</a> says how to get them.</p>\n");
    html_name(&p->html, "h1", heading);
    buf_text(&p->html, "\n");
}

void page_subtitle(struct page *p, const char *text)
{
    tzset();
    buf_format(&p->html, "<p class=\"soft\">%s Times are in ", text);
    html_text(&p->html, tzname[0]);
    if (strcmp(tzname[0], tzname[1]) != 0) {
        buf_text(&p->html, "/");
        html_text(&p->html, tzname[1]);
    }
    buf_text(&p->html, ".</p>\n");
}

void page_error(struct page *p, int code, const char *heading, const char *why)
{
    p->code = code;
    page_begin(p, NULL, heading, 0);
    ui_notice(&p->html, TONE_BAD, why);
    buf_text(&p->html, "<p><a class=\"button\" href=\"./\">Go to the overview</a></p>\n");
}

static void add_link(struct page *p, const char *attributes, const char *to, const char *value,
                     const char *text)
{
    buf_format(&p->html, "<a%s href=\"./%s=", attributes, to);
    html_url(&p->html, value);
    buf_text(&p->html, "\">");
    html_text(&p->html, text);
    buf_text(&p->html, "</a>");
}

void page_link(struct page *p, const char *to, const char *value, const char *text)
{
    if (p->who != NULL && value != NULL)
        add_link(p, "", to, value, text != NULL ? text : value);
    else
        html_text(&p->html, text != NULL ? text : value);
}

void page_link_button(struct page *p, const char *to, const char *value, const char *text)
{
    if (p->who != NULL)
        add_link(p, " class=\"button\"", to, value, text);
}

void page_spool(struct page *p, bool even_if_empty)
{
    char summary[SPOOL_SUMMARY_MAX];
    struct spool_health spools;

    spool_health_local(p->conf, &spools);
    if (spools.local.name == NULL)
        return;
    if (!even_if_empty && spools.local.usage.files == 0 &&
        spool_state_level(&spools.local) == ST_OK)
        return;
    ui_card(&p->html, "Spool");
    buf_format(&p->html, "<p%s>",
               spool_state_level(&spools.local) == ST_OK ? "" : " class=\"bad\"");
    html_lines(&p->html, spool_state_summary(&spools.local, summary));
    buf_text(&p->html, "</p>\n");
    ui_card_end(&p->html);
}

void page_form(struct page *p, const char *class)
{
    buf_format(&p->html, "<form method=\"post\" action=\"./do\"%s%s%s>",
               class[0] != '\0' ? " class=\"" : "", class, class[0] != '\0' ? "\"" : "");
    page_hidden(p, "token", p->token);
    buf_format(&p->html, "<input type=\"hidden\" name=\"nonce\" value=\"%llx\">", /* submission.h */
               (unsigned long long)random_bits());
    /* A confirmation leads back to the page of the first form. */
    page_hidden(p, "page", p->form.count > 0 ? fields_get(&p->form, "page") : p->name);
    page_hidden(p, "asked", p->form.count > 0 ? fields_get(&p->form, "asked") : p->raw_query);
    p->has_button = false;
}

void page_hidden(struct page *p, const char *name, const char *value)
{
    if (value == NULL)
        return;
    buf_format(&p->html, "<input type=\"hidden\" name=\"%s\" value=\"", name);
    html_value(&p->html, value);
    buf_text(&p->html, "\">");
}

/* Pressing Enter in a field submits the form with its first button. This button comes first and
 * does nothing outside a dialog. A disabled or hidden button would not work, because browsers may
 * then use the next one. */
static const char inert_button[] =
    "<input type=\"submit\" class=\"unseen\" formmethod=\"dialog\" formnovalidate tabindex=\"-1\" aria-hidden=\"true\">";

void page_button(struct page *p, const char *action, const char *label, bool without_note)
{
    if (without_note && !p->has_button)
        buf_text(&p->html, inert_button);
    p->has_button = true;
    buf_format(&p->html, "<button name=\"deed\" value=\"%s\"%s>", action,
               without_note ? " formnovalidate" : "");
    html_text(&p->html, label);
    buf_text(&p->html, "</button>\n");
}

void page_primary(struct page *p, const char *action, const char *label)
{
    buf_format(&p->html, "<button name=\"deed\" value=\"%s\" class=\"primary\">", action);
    html_text(&p->html, label);
    buf_text(&p->html, "</button>\n");
}

void page_action(struct page *p, const char *action, const char *label, const char *field,
                 const char *value)
{
    if (!p->changes)
        return;
    page_form(p, "");
    page_hidden(p, field, value);
    page_button(p, action, label, false);
    buf_text(&p->html, "</form>");
}

void page_noted_button(struct page *p, const char *action, const char *opener,
                       const char *consequence, const char *label)
{
    buf_text(&p->html, "<details><summary>");
    html_text(&p->html, opener);
    buf_text(&p->html, "…</summary><div class=\"panel\">");
    html_element(&p->html, "small", consequence);
    buf_text(&p->html, "<label>Reason, for the audit log"
                       "<input name=\"note\" required pattern=\".*\\S.*\" "
                       "title=\"A reason, not only spaces\" maxlength=\"500\"></label>\n");
    page_button(p, action, label, false);
    buf_text(&p->html, "</div></details>");
}
