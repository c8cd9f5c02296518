/* /reviews: open reviews, grouped by endpoint and reason, and resolved ones. */
#include "routes.h"

#include "admin/reviews.h"
#include "html.h"
#include "outbox/review_reasons.h"
#include "table.h"
#include "ui.h"

#include <stdio.h>
#include <string.h>

enum { GROUPS = 10, SAMPLE_ROWS = 5 };

static const struct reason {
    const char *name, *title, *advice;
    const char *dead_letters; /* the page that lists them; may be NULL */
} reasons[] = {
    {"attempts_exhausted", "Out of attempts",
     "Fix the error, then retry or skip the events. That also resolves their reviews.",
     "events?state=resting&amp;endpoint"},
    {"parked", "Could not be applied",
     "Fix the handler, then retry or skip the events. That also resolves their reviews.",
     "events?state=resting&amp;endpoint"},
    {REVIEW_UNDELIVERED, "Message not delivered",
     "Fix the receiver, then retry or skip the messages on the Outbox page.", NULL},
    {REVIEW_MAY_BE_THERE, "May have had its effect",
     "Check whether the receiver has applied each message. On the Outbox page, skip it if so, and "
     "otherwise fix the receiver and retry it.",
     NULL},
    {REVIEW_CONTRADICTION, "Applied with an error",
     "The application marked these events as applied, but reported a failure. Replay an event if "
     "its effect is missing. Resolving accepts it as applied.",
     NULL},
    {"payment_for_void_invoice", "Payment for a void invoice",
     "Check with the provider whether the payment needs a refund.", NULL},
    {"variant", "Different body under the same id",
     "The event's page shows what differs. Resolving dismisses the variants.", NULL},
    {"unidentified", "No usable id or type", "Check the endpoint's id and type keys.", NULL},
    {"sink_paused", "Sink paused", "Resume the sink on the Outbox page.", NULL},
};

/* Handlers choose reasons of their own. */
static struct reason find_reason(const char *name)
{
    for (size_t i = 0; i < ARRAY_LEN(reasons); i++) {
        if (strcmp(reasons[i].name, name) == 0)
            return reasons[i];
    }
    return (struct reason){name, name, "Check each event, then resolve its review with a note.",
                           NULL};
}

static void add_summary(struct page *p, const struct review_filter *group, int64_t count)
{
    const struct reason reason = find_reason(group->reason);
    char text[HTML_PHRASE_MAX];

    ui_row(&p->html, TONE_WARN, html_phrase("# open", count, NULL, text), NULL);
    snprintf(text, sizeof(text), "%s · %s", reason.title, group->endpoint);
    html_element(&p->html, "h2", text);
    html_element(&p->html, "small", reason.advice);
    ui_row_actions(&p->html);
    if (reason.dead_letters != NULL)
        page_link_button(p, reason.dead_letters, group->endpoint, "View dead letters");
    if (group->limit == SAMPLE_ROWS && count > SAMPLE_ROWS) {
        const char *const values[][2] = {
            {"endpoint", group->endpoint}, {"reason", group->reason}, {"page", NULL}};

        table_link(p, html_phrase("Show all #", count, NULL, text), values, ARRAY_LEN(values));
    }
    ui_row_end(&p->html);
}

static void add_rows(struct page *p, const char *reason, const struct db_rows *rows)
{
    if (!p->changes) {
        table_list(p, "Open reviews", &reviews_brief_view, rows, NULL);
        return;
    }
    page_form(p, "all");
    table_list(p, "Open reviews", &reviews_brief_view, rows, "id");
    buf_text(&p->html, "<div class=\"bar\">");
    if (strcmp(reason, REVIEW_CONTRADICTION) == 0)
        page_button(p, "replay", "Replay selected", true);
    page_noted_button(p, "resolve", "Resolve",
                      "Closes the selected reviews. Their events stay as they are.",
                      "Resolve selected");
    buf_text(&p->html, "</div></form>\n");
}

/* whole: page through the group; else show its oldest few. */
static enum status add_group(struct page *p, const struct db_rows *groups, int row, bool whole)
{
    const struct review_filter group = {.endpoint = db_value(groups, row, REVIEW_GROUP_ENDPOINT),
                                        .reason = db_value(groups, row, REVIEW_GROUP_REASON),
                                        .limit = whole ? TABLE_PAGE_ROWS : SAMPLE_ROWS,
                                        .offset = whole ? table_offset(p) : 0};
    struct db_rows *rows;
    enum status status = reviews_list_brief(p->db, &group, &rows);

    if (status != ST_OK)
        return status;
    ui_card(&p->html, NULL);
    add_summary(p, &group, db_number(groups, row, REVIEW_GROUP_COUNT));
    add_rows(p, group.reason, rows);
    ui_card_end(&p->html);
    table_next(p, rows, TABLE_PAGE_ROWS);
    db_rows_free(rows);
    return ST_OK;
}

static enum status add_open(struct page *p, const char *endpoint, const char *reason)
{
    bool one_group = endpoint != NULL && reason != NULL;
    const struct review_filter filter = {endpoint, reason, false, GROUPS,
                                         one_group ? 0 : GROUPS * (table_page(p) - 1)};
    struct db_rows *groups;
    enum status status = reviews_groups(p->db, &filter, &groups);

    if (status != ST_OK)
        return status;
    if (db_rows_count(groups) == 0)
        ui_empty_card(&p->html, "No open reviews.");
    for (int row = 0; status == ST_OK && row < db_rows_count(groups); row++)
        status = add_group(p, groups, row, one_group);
    table_next(p, groups, GROUPS);
    db_rows_free(groups);
    return status;
}

static enum status add_resolved(struct page *p, const char *endpoint, const char *reason)
{
    const struct review_filter filter = {endpoint, reason, true, TABLE_PAGE_ROWS, table_offset(p)};
    struct db_rows *rows;
    enum status status = reviews_list(p->db, &filter, &rows);

    if (status != ST_OK)
        return status;
    ui_card(&p->html, NULL);
    table_list(p, "Resolved reviews", reviews_view(true), rows, NULL);
    ui_card_end(&p->html);
    table_next(p, rows, TABLE_PAGE_ROWS);
    db_rows_free(rows);
    return ST_OK;
}

enum status reviews_page(struct page *p)
{
    static const char *const tabs[][2] = {{"", "Open"}, {"1", "Resolved"}};
    bool resolved = page_value(p, "resolved") != NULL;

    page_begin(p, NULL, resolved ? "Resolved reviews" : "Open reviews", 0);
    table_tabs(p, "resolved", tabs, ARRAY_LEN(tabs));
    return (resolved ? add_resolved : add_open)(p, page_value(p, "endpoint"),
                                                page_value(p, "reason"));
}
