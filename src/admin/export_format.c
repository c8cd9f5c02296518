/* Writes records as JSON Lines and as CSV (RFC 4180). */
#include "admin/export.h"
#include "admin/states.h"
#include "common/clock.h"
#include "common/jsonbuild.h"

#include <string.h>
#include <time.h>

enum { SPREADSHEET_DIGITS = 15 };

#define CELL_ENDS ";\t\r\n" /* besides the comma, in some spreadsheets */

/* Payloads are copied as PostgreSQL writes them: json-c would round large numbers. */
static void jsonl_record(const struct db_rows *rows, int row, bool payloads, struct buf *out)
{
    struct jsonbuild record = jsonbuild_object(jsonbuild_append(out), NULL);

    for (int i = 0; i < export_columns_count(payloads); i++) {
        const char *value = db_value(rows, row, i);
        enum view_kind kind = export_columns[i].kind;

        if (value == NULL || kind == VIEW_NUMBER || kind == VIEW_JSON)
            jsonbuild_json(record, export_columns[i].name, value);
        else
            jsonbuild_bytes(record, export_columns[i].name, value, strlen(value));
    }
    buf_text(out, "\n");
}

/* Returns whether a spreadsheet might run the text as a formula. Importers may strip spaces and
 * quotes first, and some accept the full-width forms of the signs. */
static bool starts_formula(const char *text)
{
    static const char *const signs[] = {"=", "+", "-", "@", "\uff1d", "\uff0b", "\uff0d", "\uff20"};

    text += strspn(text, " \"");
    for (size_t i = 0; i < ARRAY_LEN(signs); i++) {
        if (text[0] == signs[i][0] && strncmp(text, signs[i], strlen(signs[i])) == 0)
            return true;
    }
    return false;
}

/* Returns whether a spreadsheet would read an id as a number, and then round or reformat it. */
static bool loses_digits(const char *text)
{
    size_t digits = strspn(text, "0123456789"), len = strspn(text, "0123456789.eE");

    return digits > 0 && text[len] == '\0' &&
           (len > digits || len > SPREADSHEET_DIGITS || (len > 1 && text[0] == '0'));
}

static bool needs_apostrophe(const char *text)
{
    return (text[0] != '\0' && (unsigned char)text[0] < ' ') || text[0] == '\'' ||
           starts_formula(text) || loses_digits(text);
}

/* Appends a quoted cell. A spreadsheet that expects semicolons or tabs ignores the quotes and
 * starts a new cell after each of these and after a line break, so a formula there gets an
 * apostrophe too. In JSON the separator is escaped instead, which keeps the value. */
static void csv_text(const char *text, bool json, struct buf *out)
{
    buf_text(out, needs_apostrophe(text) ? "\"'" : "\"");
    for (size_t len; text[len = strcspn(text, "\"" CELL_ENDS)] != '\0'; text += len + 1) {
        buf_add(out, text, len);
        if (text[len] == '"')
            buf_text(out, "\"\"");
        else if (starts_formula(text + len + 1))
            buf_format(out, json ? "\\u%04x" : "%c'", text[len]);
        else
            buf_add(out, text + len, 1);
    }
    buf_text(out, text);
    buf_text(out, "\"");
}

void export_csv_restore(char *cell)
{
    const char *from = cell + (cell[0] == '\'' && needs_apostrophe(cell + 1));

    while (*from != '\0') {
        const bool separates = strchr(CELL_ENDS, *from) != NULL;

        *cell++ = *from++;
        from += separates && *from == '\'' && starts_formula(from + 1);
    }
    *cell = '\0';
}

static void csv_header(bool payloads, struct buf *out)
{
    for (int i = 0; i < export_columns_count(payloads); i++)
        buf_format(out, "%s\"%s\"", i == 0 ? "" : ",", export_columns[i].name);
    for (int i = 0; i < EXPORT_FIELDS; i++)
        buf_format(out, ",\"%s\"", export_field_columns[i].name);
    buf_text(out, "\r\n");
}

/* Without a byte order mark, Excel reads CSV in the system's legacy encoding. */
static void excel_header(bool payloads, struct buf *out)
{
    buf_text(out, "\ufeff");
    csv_header(payloads, out);
}

/* Appends a time in the local zone, in which filters are typed and lists are shown, so that a day's
 * rows have that day's date. The offset keeps it exact: 2027-01-04T00:30:00+01:00. */
static void csv_time(const char *utc, struct buf *out)
{
    char local[sizeof("2027-01-04T00:30:00+0100")];
    int64_t seconds = 0;
    struct tm tm;

    if (!clock_read(utc, strlen(utc), &seconds) || localtime_r(&(time_t){seconds}, &tm) == NULL ||
        strftime(local, sizeof(local), "%Y-%m-%dT%H:%M:%S%z", &tm) != sizeof(local) - 1 ||
        strstr(local, "+0000") != NULL) {
        csv_text(utc, false, out);
    } else {
        const int to_minutes = (int)strlen("2027-01-04T00:30:00+01");

        buf_format(out, "\"%.*s:%s\"", to_minutes, local, local + to_minutes);
    }
}

static void csv_cell(const char *value, enum view_kind kind, struct buf *out)
{
    if (value == NULL)
        return;
    if (kind == VIEW_NUMBER)
        buf_text(out, value);
    else if (kind == VIEW_TIME)
        csv_time(value, out);
    else
        csv_text(value, kind == VIEW_JSON, out);
}

static void csv_record(const struct db_rows *rows, int row, bool payloads, struct buf *out)
{
    const int count = export_columns_count(payloads);

    for (int i = 0; i < count + EXPORT_FIELDS; i++) {
        const struct view_column *column =
            i < count ? &export_columns[i] : &export_field_columns[i - count];
        const char *value = db_value(rows, row, i);

        if (i == EXPORT_STATE) /* people read these files */
            value = states_label(value);
        if (i > 0)
            buf_text(out, ",");
        csv_cell(value, column->kind, out);
    }
    buf_text(out, "\r\n");
}

const struct export_format export_jsonl = {"jsonl", "application/x-ndjson", NULL, jsonl_record,
                                           .has_fields = false};
const struct export_format export_csv = {"csv", "text/csv; charset=utf-8", csv_header, csv_record,
                                         .has_fields = true};
const struct export_format export_excel = {"csv", "text/csv; charset=utf-8", excel_header,
                                           csv_record, .has_fields = true};

const struct export_format *export_find_format(const char *name)
{
    if (strcmp(name, "excel") == 0)
        return &export_excel;
    if (strcmp(name, export_csv.name) == 0)
        return &export_csv;
    return strcmp(name, export_jsonl.name) == 0 ? &export_jsonl : NULL;
}
