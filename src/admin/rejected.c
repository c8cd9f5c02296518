#include "admin/rejected.h"

#include "admin/rejected.sql.h"
#include "common/jsonobject.h"
#include "common/text.h"

#include <inttypes.h>
#include <json-c/json.h>

enum { TEXT_BYTES = 1024 };

static const struct view_column columns[] = {
    [SAMPLE_AT] = {.name = "received_at", .title = "received", .kind = VIEW_TIME_TEXT},
    [SAMPLE_ENDPOINT] = {.name = "endpoint", .title = "endpoint", .kind = VIEW_TEXT},
    [SAMPLE_KIND] = {.name = "kind", .title = "kind", .kind = VIEW_WORD},
    [SAMPLE_ADDRESS] = {.name = "address", .title = "sender", .kind = VIEW_TEXT},
    [SAMPLE_FORWARDED_FOR] = {.name = "forwarded_for", .kind = VIEW_TEXT},
    [SAMPLE_BYTES] = {.name = "bytes", .title = "bytes", .kind = VIEW_NUMBER},
    [SAMPLE_STATUS] = {.name = "status", .kind = VIEW_NUMBER},
    [SAMPLE_REASON] = {.name = "reason", .title = "reason", .kind = VIEW_WORD},
    [SAMPLE_SKEW] = {.name = "skew_seconds", .title = "skew", .kind = VIEW_NUMBER},
    [SAMPLE_URL] = {.name = "url", .kind = VIEW_TEXT},
    [SAMPLE_HEADERS] = {.name = "headers", .kind = VIEW_JSON},
    [SAMPLE_OMITTED] = {.name = "omitted_headers", .kind = VIEW_NUMBER},
    [SAMPLE_HINT] = {.name = "hint", .title = "hint", .kind = VIEW_LINE},
    {0},
};

const struct view rejected_view = {
    .columns = columns,
    .none = "no rejected requests",
    .spare = "|bytes|",
};

enum status rejected_list(struct db *db, const struct rejected_filter *filter,
                          struct db_rows **rows)
{
    return view_query(db,
                      SQL(rejected_list, .endpoint = TEXT(filter->endpoint),
                          .period = TEXT(filter->period), .limit = INT(filter->limit),
                          .offset = INT(filter->offset)),
                      rows);
}

static void add_clean(struct buf *out, const char *before, const char *text)
{
    char clean[TEXT_BYTES];

    text_clean(clean, sizeof(clean), text != NULL ? text : "", sizeof(clean), 0);
    buf_format(out, "%s%s", before, clean);
}

void rejected_request(const struct db_rows *rows, int row, struct buf *out)
{
    SCOPED(json_object) *headers = json_tokener_parse(db_value(rows, row, SAMPLE_HEADERS));
    struct json_object_iterator at, end;

    if (headers == NULL) {
        buf_starve(out);
        return;
    }
    add_clean(out, "POST ", db_value(rows, row, SAMPLE_URL));
    end = json_object_iter_end(headers);
    for (at = json_object_iter_begin(headers); !json_object_iter_equal(&at, &end);
         json_object_iter_next(&at)) {
        add_clean(out, "\n", json_object_iter_peek_name(&at));
        add_clean(out, ": ", json_object_get_string(json_object_iter_peek_value(&at)));
    }
    if (db_number(rows, row, SAMPLE_OMITTED) > 0)
        buf_format(out, "\n(%" PRId64 " more not kept)", db_number(rows, row, SAMPLE_OMITTED));
}

const char *rejected_skew(const struct db_rows *rows, int row, char out[REJECTED_SKEW_MAX])
{
    int64_t skew = db_number(rows, row, SAMPLE_SKEW);
    char age[TEXT_AGE_MAX];

    if (db_value(rows, row, SAMPLE_SKEW) == NULL)
        return NULL;
    snprintf(out, REJECTED_SKEW_MAX, "signed %s %s arrival", text_age(imaxabs(skew), age),
             skew < 0 ? "after" : "before");
    return out;
}
