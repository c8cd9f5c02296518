#include "exported.h"

#include "admin/export.h"
#include "cli/cmd.h"
#include "common/charset.h"
#include "common/encode.h"
#include "common/jsonpath.h"
#include "common/jsonscan.h"
#include "common/jsontext.h"
#include "common/text.h"

#include <ctype.h>
#include <string.h>

/* No provider's event has all of these members. */
static const enum export_column marks[] = {EXPORT_RECEIVED, EXPORT_PROVIDER, EXPORT_ENDPOINT,
                                           EXPORT_EVENT, EXPORT_TYPE};

static const char *member(const char *record, enum export_column column)
{
    return jsontext_member(record, export_columns[column].name);
}

static bool has_marks(const char *record)
{
    for (size_t i = 0; i < ARRAY_LEN(marks); i++) {
        if (member(record, marks[i]) == NULL)
            return false;
    }
    return true;
}

static bool names_marks(const char *text)
{
    for (size_t i = 0; i < ARRAY_LEN(marks); i++) {
        if (strstr(text, export_columns[marks[i]].name) == NULL)
            return false;
    }
    return true;
}

bool exported_is_record(const struct export_item *item)
{
    static const char first[] = "{\"received_at\":";

    if (jsonscan_check(item->text, item->len) == ST_OK)
        return has_marks(item->text);
    return strncmp(item->text, first, strlen(first)) == 0 || names_marks(item->text);
}

/* A spreadsheet may have changed the quotes and the separator. A form or XML has other signs. */
bool exported_is_csv_header(const char *line)
{
    return strpbrk(line, "{=<") == NULL && names_marks(line);
}

static enum status damaged(const struct export_item *item, const char *how)
{
    return cmd_fail(ST_REFUSED, "%s, line %ld, was not sent: %s", item->file, item->line, how);
}

static enum status check_record(const struct export_item *item)
{
    if (strncmp(item->text, EXPORT_INCOMPLETE, strlen(EXPORT_INCOMPLETE)) == 0)
        return cmd_fail(ST_REFUSED, "%s ends early, because the export has failed", item->file);
    if (item->text[0] == '{' && charset_fault(item->text, item->len) != NULL)
        return damaged(item, "the record is not in UTF-8");
    if (item->text[0] == '{' && jsonscan_check(item->text, item->len) != ST_OK)
        return damaged(item, "the record is cut off, or is not valid JSON");
    if (item->text[0] != '{' || !has_marks(item->text))
        return damaged(item, "it is not an exported event");
    return ST_OK;
}

/* Returns false if the member is no string, or has a NUL. */
static bool read_string(const char *record, enum export_column column, struct buf *out)
{
    const char *value = member(record, column);

    buf_reset(out, INT32_MAX);
    buf_text(out, "");
    if (value == NULL || *value != '"')
        return false;
    jsonpath_string(value, out);
    return !buf_failed(out) && strlen(out->data) == out->len;
}

static bool is_null(const char *value)
{
    return value == NULL || *value == 'n';
}

/* Returns a copy of a member's JSON; NULL if it is missing or null. */
static const char *read_json(const char *record, enum export_column column, struct buf *out)
{
    const char *value = member(record, column);

    *out = SECRET_BUF(INT32_MAX);
    if (is_null(value))
        return NULL;
    buf_add(out, value, (size_t)(jsontext_skip(value) - value));
    return out->data;
}

static bool read_raw_body(const char *record, struct exported *e)
{
    SCOPED(buf) base64 = {0};

    e->raw = SECRET_BUF(INT32_MAX);
    if (is_null(member(record, EXPORT_RAW_BODY)))
        return true;
    buf_text(&e->raw, "");
    if (!read_string(record, EXPORT_RAW_BODY, &base64) ||
        (base64.len > 0 && !decode_any_base64(base64.data, base64.len, &e->raw)))
        return false;
    e->event.raw = e->raw.data;
    e->event.raw_len = e->raw.len;
    return true;
}

/* These names appear in messages. */
static bool is_plain(const struct buf *name)
{
    for (size_t i = 0; i < name->len; i++) {
        if (iscntrl((unsigned char)name->data[i]))
            return false;
    }
    return name->len > 0;
}

static bool read_names(const char *record, struct exported *e)
{
    return read_string(record, EXPORT_PROVIDER, &e->provider) && is_plain(&e->provider) &&
           read_string(record, EXPORT_ENDPOINT, &e->endpoint) && is_plain(&e->endpoint) &&
           read_string(record, EXPORT_EVENT, &e->id) && is_plain(&e->id) &&
           read_string(record, EXPORT_TYPE, &e->type);
}

static enum status name_event(struct exported *e)
{
    SCOPED(buf) label = BUF(INT32_MAX);

    e->event.id = e->id.data;
    e->event.type = e->type.data;
    e->key = BUF(INT32_MAX);
    buf_format(&e->key, "%s\n%s\n%s", e->provider.data, e->endpoint.data, e->id.data);
    buf_format(&label, "%s %s", e->type.data, e->id.data);
    if (buf_failed(&e->key) || buf_failed(&label))
        return ST_NOMEM;
    text_clean(e->label, sizeof(e->label), label.data, sizeof(e->label) / 4 - 2, 0);
    return ST_OK;
}

/* A file without the member "purged" shows a purge only by the empty object that it leaves. */
static bool is_purged(const char *record, const struct stored_event *event)
{
    const char *purged = member(record, EXPORT_PURGED);

    if (purged != NULL)
        return *purged == 't';
    return event->raw == NULL && strcmp(event->payload, "{}") == 0;
}

enum status exported_read(const struct export_item *item, struct exported *e)
{
    const char *record = item->text;

    TRY(check_record(item));
    if (!read_names(record, e))
        return damaged(item, "provider, endpoint, event_id and event_type must be plain text");
    TRY(name_event(e));
    if (!read_raw_body(record, e))
        return damaged(item, "raw_body_base64 is not base64");
    e->event.payload = read_json(record, EXPORT_PAYLOAD, &e->payload);
    e->event.request = read_json(record, EXPORT_REQUEST, &e->request);
    if (buf_failed(&e->payload) || buf_failed(&e->request))
        return ST_NOMEM;
    if (e->event.raw == NULL && member(record, EXPORT_PAYLOAD) == NULL)
        return cmd_fail(ST_USAGE, "%s has no payloads: run export with --payloads", item->file);
    if (e->event.raw == NULL && e->event.payload == NULL)
        e->event.payload = "null";
    if (is_purged(record, &e->event))
        return cmd_fail(ST_REFUSED, "%s was not sent: its payload was purged or erased", e->label);
    return ST_OK;
}

void exported_release(struct exported *e)
{
    struct buf *const owned[] = {&e->provider, &e->endpoint, &e->key,     &e->id,
                                 &e->type,     &e->raw,      &e->payload, &e->request};

    for (size_t i = 0; i < ARRAY_LEN(owned); i++)
        buf_release(owned[i]);
}
