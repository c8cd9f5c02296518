#include "admin/rejected.h"

#include "admin/receipts.h"
#include "common/text.h"

#include <inttypes.h>
#include <json-c/json.h>

enum { TEXT_BYTES = 1024 };

static const struct view_column columns[] = {
    [SAMPLE_AT] = {VIEW_MOMENT("received_at"), "received_at", "received", VIEW_TIME},
    [SAMPLE_ENDPOINT] = {"nullif(endpoint, '')", "endpoint", "endpoint", VIEW_TEXT},
    [SAMPLE_KIND] = {"kind", "kind", "kind", VIEW_WORD},
    [SAMPLE_ADDRESS] = {"address", "address", "sender", VIEW_TEXT},
    [SAMPLE_FORWARDED_FOR] = {"request #>> '{headers,x-forwarded-for}'", "forwarded_for", NULL,
                              VIEW_TEXT},
    [SAMPLE_BYTES] = {"bytes", "bytes", "bytes", VIEW_NUMBER},
    [SAMPLE_STATUS] = {"status", "status", NULL, VIEW_NUMBER},
    [SAMPLE_REASON] = {"reason", "reason", "reason", VIEW_WORD},
    [SAMPLE_SKEW] = {"skew_seconds", "skew_seconds", "skew", VIEW_NUMBER},
    [SAMPLE_URL] = {"request ->> 'url'", "url", NULL, VIEW_TEXT},
    [SAMPLE_HEADERS] = {"(SELECT coalesce(json_object_agg(key, value ORDER BY key), '{}')\n"
                        "   FROM jsonb_each_text(request -> 'headers'))",
                        "headers", NULL, VIEW_JSON},
    [SAMPLE_OMITTED] = {"(request -> 'omitted')::int", "omitted_headers", NULL, VIEW_NUMBER},
    [SAMPLE_HINT] = {"hint", "hint", "hint", VIEW_LINE},
    {0},
};

const struct view rejected_view = {
    .columns = columns,
    .from = "  FROM hookonce_rejections AS r\n"
            " WHERE " ENDPOINT_CHOSEN " AND ($2 IS NULL OR received_at <@ $2::tstzrange)\n"
            " ORDER BY r.received_at DESC, id LIMIT nullif($3, 0) OFFSET $4",
    .none = "no rejected requests",
    .spare = "|kind|bytes|",
};

enum status rejected_list(struct db *db, const struct rejected_filter *filter,
                          struct db_rows **rows)
{
    struct db_params params = {0};

    db_text(&params, filter->endpoint);
    db_text(&params, filter->period);
    db_int(&params, filter->limit);
    db_int(&params, filter->offset);
    return view_select(db, &rejected_view, &params, rows);
}

static void add_clean(struct buf *out, const char *before, const char *text)
{
    char clean[TEXT_BYTES];

    text_clean(clean, sizeof(clean), text != NULL ? text : "", sizeof(clean), 0);
    buf_format(out, "%s%s", before, clean);
}

void rejected_request(const struct db_rows *rows, int row, struct buf *out)
{
    struct json_object *headers = json_tokener_parse(db_value(rows, row, SAMPLE_HEADERS));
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
    json_object_put(headers);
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
