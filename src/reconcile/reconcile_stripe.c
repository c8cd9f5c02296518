/* Stripe: GET /v1/events lists the account's events of 30 days, GET /v2/core/events the thin
 * events; newest first, a hundred a page. The program reads a list twice: to the end, marking the
 * pages with missing events, and then back over the marked pages. So the oldest event is applied
 * first, and no more than one page is ever held. (Stripe API reference: events, v2/core/events.) */
#include "reconcile/reconcile.h"

#include "common/clock.h"
#include "common/jsontext.h"
#include "common/stop.h"
#include "provider/field.h"

#include <inttypes.h>
#include <json-c/json_tokener.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

enum { PAGE = 100 };

struct page {
    struct web_response answer;
    struct provider_event events[PAGE];
    int count;
    struct buf next; /* the next page's path and query, empty behind the last */
};

/* The pages with missing events, for the second pass. */
struct marks {
    int count;
    char **path;
};

static bool mark_page(struct marks *marks, const char *path)
{
    char **longer = marks->path;

    if ((marks->count & (marks->count - 1)) == 0) /* at a power of two the list is full */
        longer = realloc(marks->path, sizeof(*longer) * 2 * (size_t)(marks->count + 1));
    if (longer == NULL)
        return false;
    marks->path = longer;
    marks->path[marks->count] = strdup(path);
    return marks->path[marks->count++] != NULL;
}

static void marks_release(struct marks *marks)
{
    for (int i = 0; i < marks->count; i++)
        free(marks->path[i]);
    free(marks->path);
}

static void read_event(struct json_object *json, struct provider_event *event)
{
    const char *text;
    bool live;

    memset(event, 0, sizeof(*event));
    if (field_text(json, "id", sizeof(event->id) - 1, &text) == FIELD_OK)
        snprintf(event->id, sizeof(event->id), "%s", text);
    if (field_text(json, "type", sizeof(event->type) - 1, &text) == FIELD_OK)
        snprintf(event->type, sizeof(event->type), "%s", text);
    if (field_text(json, "api_version", sizeof(event->version) - 1, &text) == FIELD_OK)
        snprintf(event->version, sizeof(event->version), "%s", text);
    if (field_int(json, "created", &event->created) != FIELD_OK &&
        field_text(json, "created", 64, &text) == FIELD_OK)
        event->created = reconcile_read_time(text);
    event->livemode = field_bool(json, "livemode", &live) == FIELD_OK ? live : -1;
}

/* Finds the events as they stand in the answer: nothing is written anew, so no number loses a
 * digit. */
static void read_events(struct json_object *data, const char *at, struct page *page)
{
    size_t len = json_object_array_length(data);

    page->count = 0;
    for (size_t i = 0; i < len && page->count < PAGE && *at == (i == 0 ? '[' : ','); i++) {
        struct provider_event *event = &page->events[page->count];

        at++;
        at += strspn(at, " \t\r\n");
        read_event(json_object_array_get_idx(data, i), event);
        event->text = at;
        at = jsontext_skip(at);
        event->len = (size_t)(at - event->text);
        at += strspn(at, " \t\r\n");
        page->count += event->id[0] != '\0' && event->type[0] != '\0';
    }
}

/* Writes where the next page is: v2 names the page, v1 wants the last event's id. */
static void read_next(struct json_object *json, const char *first, struct page *page)
{
    const char *next;

    buf_release(&page->next);
    buf_init(&page->next, 65536);
    if (field_text(json, "next_page_url", 60000, &next) == FIELD_OK)
        buf_text(&page->next, next);
    else if (json_object_get_boolean(field_get(json, "has_more")) && page->count > 0)
        buf_format(&page->next, "%s&starting_after=%s", first, page->events[page->count - 1].id);
}

static bool read_page(const char *first, struct page *page)
{
    const struct buf *body = &page->answer.body;
    struct json_object *json, *data;
    struct buf fixed;
    bool valid;

    buf_init(&fixed, body->len + 1);
    valid = body->data != NULL && jsontext_check(body->data, body->len, &fixed) == ST_OK;
    json = valid ? json_tokener_parse(body->data) : NULL;
    data = field_get(json, "data");
    valid = json_object_is_type(data, json_type_array);
    if (valid) {
        read_events(data, jsontext_member(body->data, "data"), page);
        read_next(json, first, page);
    }
    json_object_put(json);
    buf_release(&fixed);
    return valid;
}

/* Fetches a page. first: the list's first page. */
static enum status get_page(struct reconcile *r, const char *first, const char *path,
                            struct page *page)
{
    struct buf url;
    enum status status;

    buf_release(&page->answer.body);
    buf_init(&url, 65536);
    buf_format(&url, "%s%s", r->api, path);
    status = buf_failed(&url)
                 ? reconcile_fail(r, ST_NOMEM, "out of memory")
                 : reconcile_ask(r, url.data, reconcile_version(path), false, &page->answer);
    buf_release(&url);
    if (status == ST_OK && !read_page(first, page))
        status = reconcile_fail(r, ST_REFUSED, "the provider's response is not a list of events");
    return status == ST_OK ? reconcile_compare(r, page->events, page->count) : status;
}

/* Counts a page's events. Returns how many are missing. */
static int count_page(struct reconcile *r, const struct page *page, enum status *status)
{
    int missing = 0;

    for (int i = 0; i < page->count && *status == ST_OK; i++) {
        const struct provider_event *event = &page->events[i];

        reconcile_count(r, event);
        if (event->state != EVENT_MISSING)
            continue;
        missing++;
        *status = reconcile_check_version(r, event);
        if (r->dry_run)
            r->report(r->to, event->id, event->type, "missing");
    }
    r->progress(r->to, r);
    return missing;
}

/* First pass: reads to the list's end, and marks the pages on which events are missing. */
static enum status stripe_look(struct reconcile *r, const char *first, struct page *page,
                               struct marks *marks)
{
    enum status status = ST_OK;
    struct json_object *visited = NULL;
    struct buf path;
    bool more = true;

    buf_init(&path, 65536);
    buf_text(&path, first);
    while (status == ST_OK && more && !stop_requested()) {
        status = buf_failed(&path) ? ST_NOMEM : get_page(r, first, path.data, page);
        if (status == ST_OK && count_page(r, page, &status) > 0 && !mark_page(marks, path.data))
            status = ST_NOMEM;
        more = page->next.len > 0;
        if (status == ST_OK && more) /* a path alone: the key goes to no other host */
            status = page->next.data[0] == '/' ? reconcile_visit_page(r, &visited, page->next.data)
                                               : reconcile_bad_paging(r);
        buf_release(&path);
        buf_add(&path, page->next.data, page->next.len);
    }
    json_object_put(visited);
    buf_release(&path);
    return status;
}

/* Second pass: delivers the missing events, oldest first. */
static enum status apply(struct reconcile *r, const char *first, struct page *page,
                         const struct marks *marks)
{
    enum status status = ST_OK;

    for (int m = marks->count - 1; m >= 0 && status == ST_OK && !stop_requested(); m--) {
        status = get_page(r, first, marks->path[m], page);
        for (int i = page->count - 1; i >= 0 && status == ST_OK && !stop_requested(); i--) {
            if (page->events[i].state != EVENT_MISSING)
                continue;
            reconcile_deliver(r, &page->events[i]);
            r->progress(r->to, r);
        }
    }
    return status;
}

static enum status work_list(struct reconcile *r, const char *first)
{
    struct page *page = calloc(1, sizeof(*page));
    struct marks marks = {0};
    enum status status = page == NULL ? ST_NOMEM : stripe_look(r, first, page, &marks);

    if (status == ST_OK && !r->dry_run)
        status = apply(r, first, page, &marks);
    if (page != NULL) {
        buf_release(&page->answer.body);
        buf_release(&page->next);
    }
    marks_release(&marks);
    free(page);
    return status;
}

static enum status work_snapshots(struct reconcile *r)
{
    char path[1024];
    int len =
        snprintf(path, sizeof(path),
                 "/v1/events?limit=%d&created%%5Bgte%%5D=%" PRId64 "&created%%5Blte%%5D=%" PRId64,
                 PAGE, r->since, r->until);

    if (r->type != NULL)
        snprintf(path + len, sizeof(path) - (size_t)len, "&%s=%s",
                 strchr(r->type, '*') != NULL ? "type" : "types%5B%5D", r->type);
    return work_list(r, path);
}

/* Works the list of thin events. Stripe takes whole types alone there; reconcile_compare leaves out
 * the rest. */
static enum status work_thin(struct reconcile *r)
{
    char path[1024], from[RECONCILE_TIME_MAX], to[RECONCILE_TIME_MAX];
    int len = snprintf(path, sizeof(path),
                       "/v2/core/events?limit=%d&created%%5Bgte%%5D=%s&created%%5Blte%%5D=%s", PAGE,
                       reconcile_write_time(r->since, from), reconcile_write_time(r->until, to));

    if (r->type != NULL && strchr(r->type, '*') == NULL)
        snprintf(path + len, sizeof(path) - (size_t)len, "&types%%5B0%%5D=%s", r->type);
    return work_list(r, path);
}

/* Tells whether the list of thin events is worth asking for. */
static enum status wants_thin(struct reconcile *r, bool *wanted)
{
    bool any = r->type == NULL || r->type[0] == '*';

    *wanted = any ? reconcile_sends_thin(r->sent) : reconcile_thin(r->type);
    return any && !*wanted ? reconcile_had_thin(r, wanted) : ST_OK;
}

/* Works the account's lists, which lack the events of connected accounts. */
static enum status work_lists(struct reconcile *r)
{
    enum status status;
    bool thin = false;

    if (strcmp(r->endpoint->account, "none") != 0)
        reconcile_say(r, "the endpoint receives events of connected accounts: this account's event "
                         "list omits them, so they are not reconciled");
    r->unlisted = strncmp(r->endpoint->account, "acct_", 5) == 0;
    if (r->unlisted)
        return ST_OK;
    status = reconcile_sent_read(r);
    if (status == ST_OK && (r->type == NULL || !reconcile_thin(r->type)))
        status = work_snapshots(r);
    if (status == ST_OK)
        status = wants_thin(r, &thin);
    return status == ST_OK && thin && !stop_requested() ? work_thin(r) : status;
}

enum status reconcile_stripe(struct reconcile *r)
{
    enum status status = work_lists(r);

    if (status == ST_OK && !r->dry_run && !stop_requested())
        status = reconcile_objects(r);
    return status;
}
