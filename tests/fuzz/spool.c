/* A spool file, as it is and with a valid checksum. What parses must survive a round trip. */
#include "spool/spool_record.h"

#include "common/digest.h"
#include "input.h"

#include <string.h>

static void add_id(const struct request *r, int i, const struct event *event, void *out)
{
    buf_format(out, "%s\n", request_key(r, i, event));
}

static bool same_ids(const struct request *r, struct spool_record *record)
{
    struct request again;
    struct buf a, b;
    bool same;

    request_init(&again, NULL, NULL);
    again.endpoint = r->endpoint;
    a = BUF(1 << 24);
    b = BUF(1 << 24);
    same = spool_record_restore(record, &again) == ST_OK &&
           request_describe(r, add_id, &a) == ST_OK &&
           request_describe(&again, add_id, &b) == ST_OK && !buf_failed(&a) && !buf_failed(&b) &&
           (record->count == 0 || strcmp(a.data, b.data) == 0);
    buf_release(&a);
    buf_release(&b);
    request_release(&again);
    return same;
}

static void round_trip(struct spool_record *record)
{
    const struct conf_endpoint endpoint = {.name = "e", .policy.scheme = scheme_find("stripe")};
    struct spool_record again;
    struct request r;
    struct buf out;

    request_init(&r, NULL, NULL);
    r.endpoint = &endpoint;
    out = BUF(1 << 24);
    if (spool_record_restore(record, &r) == ST_OK &&
        spool_record_format(&r, record->site, record->arrived_us, &out) == ST_OK) {
        MUST(spool_record_parse(&out, &again) == RECORD_OK);
        MUST(again.count == record->count && again.arrived_us == record->arrived_us);
        MUST(again.signature.digest_len == record->signature.digest_len);
        MUST(same_ids(&r, &again));
        spool_record_release(&again);
    }
    buf_release(&out);
    request_release(&r);
}

static void parse(const struct buf *content)
{
    struct spool_record record;

    if (spool_record_parse(content, &record) == RECORD_OK)
        round_trip(&record);
    spool_record_release(&record);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    const struct buf plain = {.data = (char *)data, .len = size};
    unsigned char checksum[DIGEST_MAX];
    struct buf sealed;

    parse(&plain);
    MUST(digest_plain(DIGEST_SHA256, data, size, checksum) == ST_OK);
    sealed = BUF(1 << 24);
    buf_add(&sealed, data, size);
    buf_add(&sealed, checksum, digest_len(DIGEST_SHA256));
    parse(&sealed);
    buf_release(&sealed);
    return 0;
}
