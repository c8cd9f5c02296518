#include "inbox/copies.h"

#include "common/jsonpath.h"
#include "inbox/copies.sql.h"
#include "inbox/event_filter.h"

#include <limits.h>
#include <stdio.h>
#include <string.h>

#define MEMBER "copy"

/* Returns whether the endpoint has its own id line for a type, which then decides alone. */
static bool has_own_id(const struct scheme *scheme, const char *type)
{
    for (int i = 0; i < scheme->added_ids; i++) {
        if (scheme->id[i].types == NULL || scheme_types_match(scheme->id[i].types, type))
            return true;
    }
    return false;
}

/* The query counts, because it may name the recipient for the route. */
static enum status add_note(struct request *r, const char *shared_id, const char *signature)
{
    enum { DIGEST_BYTES = 16 };
    const char *query = http_param(r->http, "QUERY_STRING");
    unsigned char digest[DIGEST_MAX];
    SCOPED(buf) text = BUF(INT_MAX);

    buf_format(&text, "%s\n%s\n%s\n%s", shared_id, r->event.type, signature,
               query != NULL ? query : "");
    TRY(buf_status(&text, ST_NOMEM));
    TRY(digest_plain(DIGEST_SHA256, text.data, text.len, digest));
    jsonbuild_encoded(request_open_context(r), MEMBER, ENCODE_HEX, digest, DIGEST_BYTES);
    return buf_status(&r->context, ST_NOMEM);
}

enum status copies_note(struct request *r)
{
    const struct scheme *scheme = r->endpoint->policy.scheme;
    const char *shared_id, *signature;

    if (scheme->shared_id == NULL || r->test || has_own_id(scheme, r->event.type) ||
        event_recurs(r->endpoint, &r->event))
        return ST_OK;
    shared_id = http_header(r->http, scheme->shared_id);
    signature = http_header(r->http, scheme_header(scheme));
    if (signature == NULL)
        return ST_OK;
    /* A request without the shared id is a copy of no other, but its own id may be known. */
    if (shared_id == NULL || *shared_id == '\0')
        shared_id = r->event.id;
    return add_note(r, shared_id, signature);
}

bool copies_are_noted(const struct request *r)
{
    return r->endpoint->policy.scheme->shared_id != NULL && request_has_in_context(r, MEMBER);
}

static enum status describe_claim(const struct request *r, struct digest_claim *claim)
{
    if (!copies_are_noted(r) || strcmp(request_key(r, 0, &r->event), r->event.id) != 0)
        return ST_OK;
    claim->sql = SQL_TEXT(copies_claim);
    BIND(&claim->params, copies_claim, .provider = TEXT(r->endpoint->policy.scheme->provider),
         .endpoint = TEXT(r->endpoint->name), .event_id = TEXT(r->event.id),
         .context = JSON(r->context.data));
    snprintf((char *)claim->order, sizeof(claim->order), "%s",
             jsonpath_find(r->context.data, MEMBER));
    return ST_OK;
}

const struct digest_kind copies_digest = {describe_claim, request_take_key};

enum status copies_find_key(struct db *db, const struct db_limits *limits, const char *endpoint,
                            char *id, size_t room)
{
    struct db_limits by_index = *limits;
    SCOPED(db_rows) *rows = NULL;

    by_index.by_index = true;
    TRY(db_transaction(db, &by_index,
                       SQL(copies_taken_key, .endpoint = TEXT(endpoint), .event_id = TEXT(id)),
                       &rows));
    if (db_rows_count(rows) > 0)
        snprintf(id, room, "%s", db_value(rows, 0, DB_ONLY_COLUMN));
    return ST_OK;
}
