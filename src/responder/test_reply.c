#include "test_reply.h"

enum { VALUE_MAX = 500 };

static const char *error_of(const struct request *r)
{
    if (r->reply->status != ST_OK)
        return r->db_error[0] != '\0' ? r->db_error : r->api_error;
    if (r->result.outcome == OUTCOME_SPOOLED)
        return r->db_error;
    if (r->result.outcome == OUTCOME_PARKED && r->result.failure[0] == '\0')
        return r->result.parked.why;
    return r->result.failure;
}

static void add_header(struct buf *out, const char *name, const char *value)
{
    if (value == NULL || value[0] == '\0')
        return;
    buf_format(out, "%s: ", name);
    for (int i = 0; i < VALUE_MAX && value[i] != '\0'; i++)
        buf_add(out, value[i] >= ' ' && value[i] <= '~' ? &value[i] : "?", 1);
    buf_text(out, "\r\n");
}

static void add_key(const struct request *r, struct buf *out)
{
    struct event first = {0};

    if (r->elements.get == NULL)
        add_header(out, "Hookonce-Event-Id", request_key(r, 0, &r->event));
    else if (r->elements.count > 0 && r->elements.get(r->elements.self, 0, &first) == ST_OK)
        add_header(out, "Hookonce-Event-Id", request_key(r, 0, &first));
    event_release(&first);
}

void test_reply_explain(const struct request *r)
{
    struct buf *out = &r->reply->body;

    if (!r->test || r->verified == NULL || r->endpoint == NULL || r->challenge != NULL)
        return;
    add_key(r, out);
    if (r->tenant == NULL) /* a tenant's secret is known outside the site */
        add_header(out, "Hookonce-Error", error_of(r));
    if (!buf_failed(out))
        r->reply->header = out->data;
}
