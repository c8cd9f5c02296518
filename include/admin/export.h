/* export.h: streams events, oldest first, as rows or as a JSON Lines or CSV file.
 * Events are read a period at a time, each in a short transaction, so an export holds no snapshot
 * and no pooled connection for long. Each event appears once, in the state it had when it was read.
 * These functions set the session's deadline. */
#ifndef HOOKONCE_ADMIN_EXPORT_H
#define HOOKONCE_ADMIN_EXPORT_H

#include "admin/events.h"

/* Periods are sized to return between once and twice this much. With payloads, shorter ones would
 * take as long to plan as to read. */
#define EXPORT_PERIOD_BYTES (4 << 20)
/* Output is held until the end of a period, unless it exceeds this. */
#define EXPORT_BUFFER_BYTES (3 * EXPORT_PERIOD_BYTES)
/* The last line of an export that has failed. The unclosed quote makes JSON and CSV parsers fail.
 */
#define EXPORT_INCOMPLETE "\"hookonce: this export is incomplete"

enum export_column {
    EXPORT_RECEIVED,
    EXPORT_PROVIDER,
    EXPORT_ENDPOINT,
    EXPORT_EVENT,
    EXPORT_TYPE,
    EXPORT_STATE,
    EXPORT_DELIVERIES,
    EXPORT_ATTEMPTS,
    EXPORT_PROCESSED,
    EXPORT_ERROR,
    EXPORT_PAYLOAD, /* this and the following ones only with payloads */
    EXPORT_RAW_BODY,
    EXPORT_REQUEST,
    EXPORT_PURGED,
    EXPORT_COLUMNS
};

extern const struct view_column export_columns[EXPORT_COLUMNS];
/* Returns how many of these columns a row has. */
int export_columns_count(bool payloads);

/* What the presets say about an event: its customer, object, amount and currency. In a row they
 * follow all other columns, whose positions therefore do not depend on them. */
enum { EXPORT_FIELDS = 4 };
extern const struct view_column export_field_columns[EXPORT_FIELDS];

struct export_query {
    struct events_filter filter;
    const char *rows; /* limits filter.ids to endpoints, as SCOPES_ROWS does; may be NULL */
    bool payloads;
    bool fields; /* export_write and export_follow set it for their format */
};

/* A status other than ST_OK from either function ends the scan. */
struct export_visitor {
    enum status (*row)(void *self, const struct db_rows *rows, int row);
    enum status (*period_end)(void *self); /* outside a transaction; may be NULL */
    void *self;
};

enum status export_scan(struct db *db, const struct export_query *query,
                        const struct export_visitor *visitor);

/* Returns one value, which names the first few of the ids that no stored event has, or is null. ids
 * are separated by newlines. The caller frees the rows. */
enum status export_unknown_ids(struct db *db, const char *ids, struct db_rows **rows);

struct export_format {
    const char *name; /* the file name extension */
    const char *media_type;
    void (*header)(bool payloads, struct buf *out); /* may be NULL */
    void (*record)(const struct db_rows *rows, int row, bool payloads, struct buf *out);
    bool has_fields;
};

extern const struct export_format export_jsonl, export_csv, export_excel;
/* Returns NULL for an unknown name. */
const struct export_format *export_find_format(const char *name);
/* Removes from a cell's text, in place, the apostrophes that the CSV formats add for spreadsheets.
 */
void export_csv_restore(char *cell);

struct export_output {
    const struct export_format *format;
    bool (*write)(void *self, const char *data, size_t len); /* writes all; len > 0 */
    bool (*cancelled)(void);
    void *self;
    int64_t count; /* result: the number of events */
};

/* Until the file is complete, what has been written ends inside a record, so it does not parse.
 * After a failure its last line says so, unless nothing was written. ST_IO: the export was
 * cancelled, or a write failed. */
enum status export_write(struct db *db, const struct export_query *query,
                         struct export_output *output);

#endif
