/* Writes a site's response counts. */
#include "site_cache.h"

#include "inbox/breaker.h"

bool site_write_counts(struct site *site, enum answers_life life)
{
    struct breaker b;

    if (!breaker_enter(&b, site, BREAKER_BACKGROUND))
        return false;
    breaker_leave(&b, answers_write(&site->answers, site->db, life), 0, "");
    return true;
}

/* Failed events that the database does not take now outlive the process in the shared file. */
void site_flush(const struct sites *sites, struct site *site, bool in_time)
{
    if (site->db != NULL && sites->waits && in_time && (site->own || site->answers.count > 0))
        in_time = site_write_counts(site, site->own ? ANSWERS_ENDING : ANSWERS_PASSING);
    if (site->db != NULL && (!sites->waits || site->answers.events.count > 0))
        answers_share(&site->answers, site->conf, in_time ? site->db : NULL);
    answers_release(&site->answers);
}
