/* A spool file, as it is and with a valid checksum. What parses must survive a round trip. */
#include "spool/spool_record.h"

#include "common/digest.h"
#include "input.h"

#include <string.h>

static void add_id(const struct delivery *d, int i, const struct event *event, struct buf *out)
{
    buf_format(out, "%s\n", delivery_key(d, i, event));
}

static bool same_ids(const struct delivery *d, struct spool_record *r)
{
    struct delivery again;
    struct buf a, b;
    bool same;

    delivery_init(&again, NULL, NULL);
    again.endpoint = d->endpoint;
    buf_init(&a, 1 << 24);
    buf_init(&b, 1 << 24);
    same = spool_record_restore(r, &again) == ST_OK && delivery_describe(d, add_id, &a) == ST_OK &&
           delivery_describe(&again, add_id, &b) == ST_OK &&
           (r->count == 0 || strcmp(a.data, b.data) == 0);
    buf_release(&a);
    buf_release(&b);
    delivery_release(&again);
    return same;
}

static void round_trip(struct spool_record *r)
{
    const struct conf_endpoint endpoint = {.name = "e", .policy.scheme = scheme_find("stripe")};
    struct spool_record again;
    struct delivery d;
    struct buf out;

    delivery_init(&d, NULL, NULL);
    d.endpoint = &endpoint;
    buf_init(&out, 1 << 24);
    if (spool_record_restore(r, &d) == ST_OK &&
        spool_record_format(&d, r->site, r->arrived_us, &out) == ST_OK) {
        MUST(spool_record_parse(&out, &again) == RECORD_OK);
        MUST(again.count == r->count && again.arrived_us == r->arrived_us);
        MUST(again.signature.digest_len == r->signature.digest_len);
        MUST(same_ids(&d, &again));
        spool_record_release(&again);
    }
    buf_release(&out);
    delivery_release(&d);
}

static void parse(const struct buf *content)
{
    struct spool_record r;

    if (spool_record_parse(content, &r) == RECORD_OK)
        round_trip(&r);
    spool_record_release(&r);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    const struct buf plain = {.data = (char *)data, .len = size};
    unsigned char checksum[DIGEST_MAX];
    struct buf sealed;

    parse(&plain);
    MUST(digest_plain(DIGEST_SHA256, data, size, checksum) == ST_OK);
    buf_init(&sealed, 1 << 24);
    buf_add(&sealed, data, size);
    buf_add(&sealed, checksum, digest_len(DIGEST_SHA256));
    parse(&sealed);
    buf_release(&sealed);
    return 0;
}
