/* Writes a site's response counts. */
#include "site_cache.h"

#include "sites/breaker.h"

bool site_write_counts(struct site *site, enum counts_owner life)
{
    struct breaker b;

    if (!breaker_enter(&b, site, BREAKER_BACKGROUND))
        return false;
    breaker_leave(&b, response_counts_write(&site->counts, site->db, life), 0, "");
    return true;
}

/* Failed events that the database does not take now outlive the process in the shared file. */
void site_flush(const struct sites *sites, struct site *site, bool in_time)
{
    if (site->db != NULL && sites->waits && in_time && (site->own || site->counts.count > 0))
        in_time = site_write_counts(site, site->own ? COUNTS_ENDING : COUNTS_PASSING);
    if (site->db != NULL && (!sites->waits || site->counts.events.count > 0))
        response_counts_share(&site->counts, site->conf, in_time ? site->db : NULL);
    response_counts_release(&site->counts);
}
