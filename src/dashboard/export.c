#include "export.h"

#include "action.h"
#include "admin/events.h"
#include "common/log.h"
#include "common/stop.h"
#include "filter.h"
#include "html.h"
#include "ui.h"

#include <stdio.h>
#include <string.h>

static void finish_form(struct page *p, const struct export_query *query, const char *suffix)
{
    filter_add_hidden(p, &query->filter);
    buf_format(&p->html,
               "<button name=\"format\" value=\"csv\">CSV%s</button>\n"
               "<button name=\"format\" value=\"jsonl\">JSON Lines%s</button></form>\n",
               suffix, suffix);
}

void export_card(struct page *p, const struct export_query *query)
{
    ui_card(&p->html, NULL);
    ui_row(&p->html, TONE_PLAIN, NULL, "Export all matching events");
    if (p->changes)
        html_element(&p->html, "small", "Exports with payloads are recorded in the audit log.");
    ui_row_actions(&p->html);
    buf_text(&p->html, "<form action=\"./export\">");
    finish_form(p, query, "");
    if (p->changes) {
        page_form(p, "");
        page_hidden(p, "deed", "export");
        finish_form(p, query, " with payloads");
    }
    ui_row_end(&p->html);
    ui_card_end(&p->html);
}

struct download {
    struct page *page;
    const struct export_format *format;
};

static bool send_headers(const struct download *d)
{
    const struct http_request *request = d->page->request;
    char headers[512];

    if (d->page->sent)
        return true;
    d->page->sent = true;
    snprintf(headers, sizeof(headers),
             "Status: 200 OK\r\nContent-Type: %s\r\n"
             "Content-Disposition: attachment; filename=\"events.%s\"\r\n"
             "X-Content-Type-Options: nosniff\r\nCache-Control: no-store\r\n\r\n",
             d->format->media_type, d->format->name);
    return request->write(request->io, headers, strlen(headers));
}

static bool send_part(void *self, const char *data, size_t len)
{
    const struct download *d = self;

    return send_headers(d) && d->page->request->write(d->page->request->io, data, len);
}

static enum status stream(struct download *d, const struct export_query *query)
{
    struct page *p = d->page;
    struct export_output output = {d->format, send_part, stop_requested, d, 0};
    bool head = strcmp(http_param(p->request, "REQUEST_METHOD"), "HEAD") == 0;
    enum status status = head ? ST_OK : export_write(p->db, query, &output);

    if (status == ST_OK)
        (void)send_headers(d); /* of an empty file */
    else if (p->sent)
        log_say("an export is incomplete: %s", status_text(status));
    return p->sent ? ST_OK : status;
}

static enum status audit(struct page *p, const struct export_query *query)
{
    struct actor actor = {.command = "export --payloads",
                          .note = "payloads exported from the dashboard"};
    enum status status;

    snprintf(actor.name, sizeof(actor.name), "%s", p->who);
    filter_audit(&query->filter, &actor);
    status = audit_record(p->db, &actor, 0);
    action_check_logged(p, &actor);
    return status;
}

static enum status export_fields(struct page *p, struct fields *fields, bool payloads)
{
    const char *format = fields_get(fields, "format");
    struct download download = {p, format == NULL ? &export_jsonl : export_find_format(format)};
    struct export_query query = {.payloads = payloads};
    char wrong[FIELDS_WRONG_MAX];

    if (download.format == &export_csv) /* a download is opened with a double click */
        download.format = &export_excel;
    if (download.format == NULL) {
        page_error(p, 400, "Nothing was exported", "The format must be csv or jsonl.");
        return ST_OK;
    }
    if (!filter_read(p, fields, &query.filter, wrong)) {
        page_error(p, p->code, "Nothing was exported", wrong);
        return ST_OK;
    }
    if (payloads)
        TRY(audit(p, &query));
    return stream(&download, &query);
}

enum status export_page(struct page *p)
{
    return export_fields(p, &p->query, false);
}

enum status export_payloads_page(struct page *p)
{
    return export_fields(p, &p->form, true);
}
