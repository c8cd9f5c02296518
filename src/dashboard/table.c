#include "table.h"

#include "admin/messages.h"
#include "admin/reviews.h"
#include "admin/states.h"
#include "common/text.h"
#include "html.h"
#include "reconcile/reconcile.h"
#include "ui.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

enum { TITLES_MAX = 1024 };

/* How columns are shown, by their name or, if they have none, their title. */
static const struct style {
    const char *column;
    const char *title; /* NULL: the view's */
    const char *class; /* NULL: by the value */
    const char *link;  /* the page that a value leads to */
    const char *ditto; /* replaces a line of the lead that the row above has too */
    bool badge, omitted;
    bool hides_zero; /* so that the rows with another number stand out */
    bool by_source;  /* leads to the source event instead, if the view has that column */
    bool in_lead;    /* shown below the event type, if the view has one */
} styles[] = {
    {"event_type", .class = "lead type"},
    {"event_id", .class = "id", .link = "event?id", .by_source = true, .in_lead = true},
    {"event", .class = "id", .link = "event?id", .by_source = true},
    {"id", .class = "id", .by_source = true, .in_lead = true},
    {"last_error", .class = "id bad", .in_lead = true, .ditto = "same error as above"},
    {"last error", .class = "id bad", .in_lead = true, .ditto = "same error as above"},
    {"held", .class = "id warn", .in_lead = true},
    {"state", .class = "state", .badge = true},
    {"status", .class = "state", .badge = true},
    {"about", .class = "subject minor", .link = "about?id"},
    {"aggregate_id", .title = "subject", .class = "subject", .link = "about?id"},
    {"invoice", .class = "lead", .link = "about?id"},
    {"customer", .link = "about?id"},
    {"endpoint", .link = "events?endpoint"},
    {"who", .link = "log?who"},
    {"command", .title = "action", .class = "lead id"},
    {"attempts", .title = "attempts"},
    {"deliveries", .class = "n minor"},
    {"failures", .class = "n warn", .hides_zero = true},
    {"created_at", .omitted = true},
    {"delivered_to", .class = "named"},
};

int table_column(const struct view *view, const char *name)
{
    for (int i = 0; i < view_count(view); i++) {
        if (view->columns[i].name != NULL && strcmp(view->columns[i].name, name) == 0)
            return i;
    }
    return -1;
}

static bool is_number(const struct view_column *column)
{
    return column->kind == VIEW_NUMBER || column->kind == VIEW_AGE;
}

static struct style style_of(const struct view *view, int i)
{
    const struct view_column *column = &view->columns[i];
    const char *key = column->name != NULL ? column->name : column->title;
    struct style style = {0};

    for (size_t s = 0; s < ARRAY_LEN(styles); s++) {
        if (strcmp(styles[s].column, key) == 0)
            style = styles[s];
    }
    /* A forward has one destination, which add_forward names. */
    style.omitted |= view == &messages_forwards_page_view && strcmp(key, "delivered_to") == 0;
    if (style.title == NULL || column->title == NULL)
        style.title = style.omitted ? NULL : column->title;
    style.in_lead = style.in_lead && style.title != NULL && table_column(view, "event_type") >= 0;
    return style;
}

static void add_head(struct page *p, const char *caption, const struct view *view, bool checkboxes)
{
    char titles[TITLES_MAX];

    snprintf(titles, sizeof(titles), "%s", checkboxes ? "_select|" : "");
    for (int i = 0; i < view_count(view); i++) {
        const struct style style = style_of(view, i);
        size_t len = strlen(titles);

        if (style.title != NULL && !style.in_lead)
            snprintf(titles + len, sizeof(titles) - len, "%s%s|",
                     is_number(&view->columns[i]) ? "#" : "", style.title);
    }
    html_table(&p->html, caption, titles);
}

/* Returns whether a text is a word or a time, and should stay on one line. */
static bool is_short(const char *text)
{
    return strlen(text) < 28 && (strchr(text, ' ') == NULL || (text[0] >= '0' && text[0] <= '9'));
}

static bool row_has_state(const struct view *view, const struct db_rows *rows, int row,
                          const char *states)
{
    int state = table_column(view, "state");

    return state >= 0 && text_has_word(states, db_value(rows, row, state));
}

int table_shown(const struct db_rows *rows)
{
    return db_rows_count(rows) < TABLE_PAGE_ROWS ? db_rows_count(rows) : TABLE_PAGE_ROWS;
}

bool table_has_state(const struct view *view, const struct db_rows *rows, const char *states)
{
    for (int row = 0; row < table_shown(rows); row++) {
        if (row_has_state(view, rows, row, states))
            return true;
    }
    return false;
}

/* Returns whether a row's error still matters. */
static bool row_is_open(const struct view *view, const struct db_rows *rows, int row)
{
    return !row_has_state(view, rows, row, "processed ignored " STATE_DELIVERED);
}

/* Returns whether a value stands for the row's source event: the id of a message or of what a
 * review is about, or the aggregate of an unordered forward, "[TENANT/]event:ID". */
static bool names_source(const struct style *style, const char *value, const char *source)
{
    const char *event = strstr(value, "event:");

    return style->by_source || (style->link != NULL && source != NULL && event != NULL &&
                                strcmp(event + strlen("event:"), source) == 0);
}

/* Shows a forward as "EVENT to NAME", instead of its key, which ends with ":NAME". */
static void add_forward(struct page *p, const char *event, const char *key)
{
    const char *name = strrchr(key, ':');

    page_link(p, "event?id", event, NULL);
    if (name != NULL) {
        buf_text(&p->html, " to ");
        html_text(&p->html, name + 1);
    }
}

/* Such a summary is shown whole, because it lists the events that the operator decides about. */
static bool is_reconciles_summary(const struct view *view, const struct db_rows *rows, int row,
                                  int i)
{
    return view == &reviews_brief_view && i == table_column(view, "summary") &&
           strcmp(db_value(rows, row, table_column(view, "reason")), RECONCILE_REVIEW) == 0;
}

static void add_content(struct page *p, const struct view *view, const struct db_rows *rows,
                        int row, int i)
{
    const struct style style = style_of(view, i);
    int column = table_column(view, "source_event_id");
    const char *source = column < 0 ? NULL : db_value(rows, row, column);
    const char *value = view_cell(view, rows, row, i);
    bool to_source = column >= 0 && names_source(&style, value, source);

    if (style.badge)
        ui_state(&p->html, value);
    else if (view == &messages_forwards_page_view && style.by_source && source != NULL)
        add_forward(p, source, value);
    else if (to_source && source != NULL)
        page_link(p, "event?id", source, value);
    else if (!to_source && style.link != NULL)
        page_link(p, style.link, value, NULL);
    else if (value != NULL && is_reconciles_summary(view, rows, row, i))
        html_lines(&p->html, value);
    else
        html_text(&p->html, value);
}

static bool repeats_above(const struct db_rows *rows, int row, int i)
{
    const char *above = row > 0 ? db_value(rows, row - 1, i) : NULL;

    return above != NULL && strcmp(above, db_value(rows, row, i)) == 0;
}

static void add_lead_lines(struct page *p, const struct view *view, const struct db_rows *rows,
                           int row)
{
    for (int i = 0; i < view_count(view); i++) {
        const struct style style = style_of(view, i);

        if (!style.in_lead || db_value(rows, row, i) == NULL)
            continue;
        if (style.ditto != NULL && row_is_open(view, rows, row) && repeats_above(rows, row, i)) {
            html_element(&p->html, "small", style.ditto);
            continue;
        }
        buf_format(&p->html, "<small class=\"%s\">",
                   row_is_open(view, rows, row) ? style.class : "id");
        add_content(p, view, rows, row, i);
        buf_text(&p->html, "</small>");
    }
}

static void add_cell(struct page *p, const struct view *view, const struct db_rows *rows, int row,
                     int i)
{
    const struct style style = style_of(view, i);
    const char *cell = view_cell(view, rows, row, i), *value = cell == NULL ? "" : cell;
    const char *class = is_number(&view->columns[i]) ? "n" : is_short(value) ? "w" : "wide";

    if (style.title == NULL || style.in_lead)
        return;
    html_cell(&p->html, style.title, style.class != NULL ? style.class : class);
    if (i == table_column(view, "event_type")) {
        html_name(&p->html, "b", value);
        add_lead_lines(p, view, rows, row);
    } else if (value[0] != '\0' && !(style.hides_zero && strcmp(value, "0") == 0)) {
        add_content(p, view, rows, row, i);
    }
}

/* required: the browser refuses to send the form without it, and so keeps a typed note. */
static void add_checkbox(struct page *p, const char *id, bool open, bool required)
{
    html_cell(&p->html, "", "tick");
    if (!open)
        return;
    buf_text(&p->html, "<input type=\"checkbox\" name=\"id\" value=\"");
    html_value(&p->html, id);
    buf_text(&p->html, "\" aria-label=\"");
    html_value(&p->html, id);
    buf_text(&p->html, required ? "\" required>" : "\">");
}

/* Adds the first count rows. id: the column that the checkboxes send; -1: there are none. */
static void add_rows(struct page *p, const struct view *view, const struct db_rows *rows, int count,
                     int id, const char *states)
{
    for (int row = 0; row < count; row++) {
        buf_text(&p->html, "<tr>");
        if (id >= 0)
            add_checkbox(p, db_value(rows, row, id),
                         states == NULL || row_has_state(view, rows, row, states),
                         db_rows_count(rows) == 1);
        for (int i = 0; i < view_count(view); i++)
            add_cell(p, view, rows, row, i);
        buf_text(&p->html, "</tr>\n");
    }
}

static void add_value(struct page *p, const char **mark, const char *name, const char *value)
{
    if (value == NULL || value[0] == '\0')
        return;
    buf_text(&p->html, *mark);
    html_url(&p->html, name);
    buf_text(&p->html, "=");
    html_url(&p->html, value);
    *mark = "&amp;";
}

/* Adds the URL of this page with other values. */
static void add_url(struct page *p, const char *const (*values)[2], int count)
{
    const char *mark = "?";

    buf_format(&p->html, "./%s", p->name);
    for (int i = 0; i < p->query.count; i++) {
        const struct field *field = &p->query.of[i];
        bool given = false;

        for (int v = 0; v < count; v++)
            given = given || strcmp(values[v][0], field->name) == 0;
        if (!given)
            add_value(p, &mark, field->name, field->value);
    }
    for (int v = 0; v < count; v++)
        add_value(p, &mark, values[v][0], values[v][1]);
}

void table_link(struct page *p, const char *text, const char *const (*values)[2], int count)
{
    buf_text(&p->html, "<p><a class=\"button\" href=\"");
    add_url(p, values, count);
    buf_format(&p->html, "\">%s</a></p>\n", text);
}

void table_tabs(struct page *p, const char *field, const char *const (*tabs)[2], int count)
{
    const char *given = page_value(p, field), *chosen = given != NULL ? given : "";

    buf_format(&p->html, "<nav class=\"tabs\" aria-label=\"Filter: %s\">", field);
    for (int i = 0; i < count; i++) {
        const char *const values[][2] = {{field, tabs[i][0]}, {"page", NULL},  {"before", NULL},
                                         {"id", NULL},        {"older", NULL}, {"older_id", NULL}};

        buf_format(&p->html, "<a%s href=\"",
                   strcmp(tabs[i][0], chosen) == 0 ? " aria-current=\"true\"" : "");
        add_url(p, values, ARRAY_LEN(values));
        buf_format(&p->html, "\">%s</a>",
                   tabs[i][1] != NULL ? tabs[i][1] : ui_state_label(tabs[i][0]));
    }
    buf_text(&p->html, "</nav>\n");
}

int table_page(const struct page *p)
{
    const char *text = page_value(p, "page");
    long page = text == NULL ? 1 : strtol(text, NULL, 10);

    return page < 1 ? 1 : page > 100000 ? 100000 : (int)page;
}

void table_next(struct page *p, const struct db_rows *rows, int limit)
{
    char page[16];
    const char *const values[][2] = {{"page", page}};

    snprintf(page, sizeof(page), "%d", table_page(p) + 1);
    if (db_rows_count(rows) > limit)
        table_link(p, "Next page", values, 1);
}

int table_offset(const struct page *p)
{
    return TABLE_PAGE_ROWS * (table_page(p) - 1);
}

static void add_table(struct page *p, const char *caption, const struct view *view,
                      const struct db_rows *rows, int count, int id, const char *states)
{
    if (count == 0) {
        ui_empty(&p->html, view->none);
        return;
    }
    add_head(p, caption, view, id >= 0);
    add_rows(p, view, rows, count, id, states);
    html_table_end(&p->html);
}

void table_checklist(struct page *p, const char *caption, const struct view *view,
                     const struct db_rows *rows, const char *column, const char *states)
{
    const bool checkboxes = states == NULL || table_has_state(view, rows, states);

    add_table(p, caption, view, rows, table_shown(rows),
              checkboxes ? table_column(view, column) : -1, states);
}

void table_list(struct page *p, const char *caption, const struct view *view,
                const struct db_rows *rows)
{
    add_table(p, caption, view, rows, table_shown(rows), -1, NULL);
}

void table_whole(struct page *p, const char *caption, const struct view *view,
                 const struct db_rows *rows)
{
    add_table(p, caption, view, rows, db_rows_count(rows), -1, NULL);
}
