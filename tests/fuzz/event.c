/* From a signed body to an event: what is accepted, jsonb holds too, and reads alike. */
#define _GNU_SOURCE /* memmem */
#include "provider/event.h"

#include "common/clock.h"
#include "inbox/handler.h"
#include "input.h"
#include "postgres/db.h"
#include "provider/payload.h"

#include <stdlib.h>
#include <string.h>

enum { NOW = 1767225600 };

/* The database reads the same id and type, or has the same words where it keeps them. */
static void compare(const struct event *event, const struct scheme *scheme)
{
    static const char sql[] =
        "SELECT j ->> 'id', j ->> 'type', jsonb_typeof(j), j #>> '{data,object,id}'"
        "  FROM (SELECT $1::jsonb AS j OFFSET 0) AS event";
    static struct db *db;
    struct db_params params = {0};
    struct json_object *object = event_object(event), *id = NULL;
    struct db_rows *rows;

    if (getenv("DATABASE_URL") == NULL)
        return;
    if (db == NULL)
        db = db_new(getenv("DATABASE_URL"));
    db_require_schema(db, false);
    db_until(db, clock_ms() + 10000);
    db_json(&params, event->text, event->len);
    MUST(db != NULL && db_ready(db) == ST_OK);
    if (db_query(db, sql, &params, &rows) != ST_OK)
        input_fail(__FILE__, __LINE__, db_error(db));
    MUST(strcmp(db_value(rows, 0, 2), json_object_is_type(jsondoc_tree(event->doc), json_type_array)
                                          ? "array"
                                          : "object") == 0);
    /* The payload has a mask where the body has the secret. */
    if (strcmp(scheme->provider, "stripe") == 0 && event->text == event->payload.unmasked)
        MUST(strcmp(db_value(rows, 0, 0), event->id) == 0 &&
             (event->lacks_type || strcmp(db_value(rows, 0, 1), event->type) == 0));
    if (json_object_object_get_ex(object, "id", &id) && json_object_is_type(id, json_type_string))
        MUST(strcmp(db_value(rows, 0, 3), json_object_get_string(id)) == 0);
    db_rows_free(rows);
}

static void read_event(const struct scheme_policy *policy, const struct verified *verified)
{
    struct db_params params = {0};
    struct event event;
    const struct handler *handler;
    struct park park;

    /* shape.c reads the elements of lists */
    if (event_parse(verified, &event) == ST_OK && policy->scheme->each == NULL) {
        MUST(event.id[0] != '\0' && strlen(event.id) <= EVENT_NAME_MAX);
        MUST(event.type[0] != '\0' && strlen(event.type) <= EVENT_NAME_MAX);
        MUST(event.raw == NULL || event.raw_len == verified_len(verified) ||
             memmem(event.raw, event.raw_len, MASK_TEXT, strlen(MASK_TEXT)) != NULL);
        handler = handler_find(policy->scheme->provider, event.type);
        if (handler != NULL)
            (void)!handler_bind(handler, &event, &params, &park);
        compare(&event, policy->scheme);
    }
    event_release(&event);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    struct scheme_policy policy = {.url = "https://example.org/hook", .certificate = ""};
    struct verified *verified = NULL;
    struct scheme_facts facts;
    struct input in;
    struct buf body = {};
    size_t rows = 0;

    while (scheme_at(rows) != NULL)
        rows++;
    /* a text that begins with { is Stripe's */
    policy.scheme = size == 0 || data[0] >= 'a' ? scheme_find("stripe") : scheme_at(data[0] % rows);
    if (policy.scheme == scheme_find("sns")) /* has its own target */
        return 0;
    MUST(scheme_secret(&policy, "whsec_c2VjcmV0IHNlY3JldCBzZWNyZXQ=") == NULL);
    input_open(&in, data, size);
    if (size > 0 && data[0] >= 'a') {
        in.count = 0;
        in.body = in.text;
        in.len = size;
        memcpy(in.text, data, size);
    }
    body = (struct buf){.data = in.body, .len = in.len, .room = in.len + 1, .cap = in.len};
    if (policy.scheme->signature != NULL && input_sign(&in, &policy, NOW) &&
        scheme_verify(&policy, &in.request, &body, NOW, &facts, &verified) == ST_OK)
        read_event(&policy, verified);
    verified_free(verified);
    secrets_release(&policy.secrets);
    input_close(&in);
    return 0;
}
