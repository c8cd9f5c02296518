#include "spool_witness.h"

#include "common/clock.h"
#include "common/random.h"
#include "common/stop.h"
#include "inbox/store.h"
#include "spool/spool_record.h"
#include "spool/spool_site.h"

#include <string.h>

/* A duplicate proves nothing, because it inserts no receipt. */
static bool would_be_stored(const struct spool_witnesses *w, struct spool_record *record,
                            const struct conf_endpoint *endpoint)
{
    struct conf_endpoint adjusted = *endpoint;
    struct store_state state = {0};
    SCOPED(request) r = {0};
    enum status status;

    adjusted.name = record->endpoint;
    adjusted.mode = MODE_ASYNC; /* no handler runs */
    adjusted.budget_ms = w->ms;
    request_init(&r, NULL, NULL);
    r.endpoint = &adjusted;
    if (spool_record_restore(record, &r) != ST_OK)
        return false;
    db_discard_writes(w->db, true);
    status = store(w->db, &state, &r);
    db_discard_writes(w->db, false);
    return status == ST_OK && r.result.outcome != OUTCOME_DUPLICATE;
}

struct search {
    const char *endpoint; /* only its files are candidates; NULL: any */
    bool has_tried;
};

static bool is_witness(const struct spool_witnesses *w, struct search *s,
                       const struct spool_entry *entry)
{
    SCOPED(buf) content = BUF(SPOOL_FILE_MAX);
    SCOPED(spool_record) record = {0};
    const struct conf_endpoint *e;

    if (spool_read(w->spool, entry, &content) != ST_OK ||
        spool_record_parse(&content, &record) != RECORD_OK ||
        !spool_site_owns(w->conf, record.site) ||
        (s->endpoint != NULL && strcmp(record.endpoint, s->endpoint) != 0))
        return false;
    s->has_tried = true;
    e = conf_endpoint(w->conf, record.endpoint);
    return e != NULL && e->wrong == NULL &&
           strcmp(e->policy.scheme->provider, record.provider) == 0 &&
           would_be_stored(w, &record, e);
}

/* The last file comes first, because neighbours often fail for the same reason. The search then
 * goes on from a random place, so that slow failures cannot hide a witness from every search. */
static bool search(const struct spool_witnesses *w, struct search *s)
{
    const int64_t until = clock_ms() + w->ms;
    const size_t others = w->count - 1, start = (uint32_t)random_bits();

    if (w->count == 0)
        return false;
    if (is_witness(w, s, &w->files[others]))
        return true;
    for (size_t i = 0; i < others && !stop_requested(); i++) {
        if (is_witness(w, s, &w->files[(start + i) % others]))
            return true;
        if (clock_left(until) == 0)
            break;
    }
    return false;
}

bool spool_witness_find(const struct spool_witnesses *w)
{
    struct search preferred = {w->endpoint, false}, any = {NULL, false};

    if (w->endpoint != NULL && search(w, &preferred))
        return true;
    return !preferred.has_tried && search(w, &any);
}
