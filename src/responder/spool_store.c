#include "spool_store.h"

#include "common/clock.h"
#include "common/digest.h"
#include "common/log.h"
#include "inbox/store.h"
#include "sites/breaker.h"
#include "spool/spool.h"
#include "spool/spool_record.h"

#include <stdio.h>

enum { PROBE_MS = 1000, OUTAGE_KNOWN_MS = 60000, WARN_EACH_MS = 60000 };

static bool open_for(struct spool *s, const struct conf *conf, const struct http_request *request,
                     size_t bytes)
{
    return spool_open(s, &conf->spool, SPOOL_WRITE) &&
           spool_outside(s, http_param(request, "DOCUMENT_ROOT")) && spool_has_room(s, bytes);
}

/* Returns whether a known outage continues. One process at a time probes, and only briefly: a
 * database that hangs must not occupy the processes that other sites need. */
static bool still_down(const struct spool *s, struct db *db, struct delivery *d)
{
    int64_t age = spool_marker_age(s, SPOOL_OUTAGE);

    if (age >= OUTAGE_KNOWN_MS)
        return false;
    if (age < SPOOL_OUTAGE_MS)
        return true;
    spool_mark(s, SPOOL_OUTAGE);
    db_until(db, clock_ms() + PROBE_MS);
    if (db_ready(db) == ST_OK) {
        spool_unmark(s, SPOOL_OUTAGE);
        return false;
    }
    spool_mark(s, SPOOL_OUTAGE);
    d->db_error = db_error(db);
    return true;
}

static bool write_delivery(struct spool *s, const char *site, struct delivery *d)
{
    int64_t arrived_us = clock_wall_us() - (clock_ms() - d->began) * 1000;
    struct buf content;
    enum status status;
    bool written;

    buf_init(&content, s->conf->max_size < SPOOL_FILE_MAX ? s->conf->max_size : SPOOL_FILE_MAX);
    status = spool_record_format(d, site, arrived_us, &content);
    written = status == ST_OK ? spool_write(s, arrived_us, &content)
                              : spool_fail(s, 0, status_text(status));
    buf_release(&content);
    if (written) {
        d->result = (struct receive_result){.outcome = OUTCOME_SPOOLED};
        snprintf(d->result.failure, sizeof(d->result.failure), "%s",
                 d->db_error[0] != '\0' ? d->db_error : status_text(ST_DB_DOWN));
    }
    return written;
}

static enum breaker_use use_of(const struct delivery *d)
{
    if (store_is_last_chance(d))
        return BREAKER_LAST_CHANCE;
    return d->endpoint->mode == MODE_SYNC ? BREAKER_DELIVERY : BREAKER_DEFERRABLE;
}

static enum status deny(const struct breaker *b, struct delivery *d)
{
    static char error[DB_ERROR_MAX]; /* read before the next delivery is stored */

    snprintf(error, sizeof(error), "%s (circuit breaker open)", b->last.error);
    d->db_error = error;
    return b->last.status;
}

static bool allows_retry(void *breaker, bool *pause)
{
    return breaker_allows_retry(breaker, pause);
}

/* Stores the delivery, unless the circuit breaker or the spool's marker knows of an outage: then
 * d->tries stays 0. s is used only if d->spoolable. */
static enum status store_guarded(const struct spool *s, struct site *site, struct delivery *d)
{
    struct breaker b;
    enum status status = ST_DB_DOWN;

    if (!breaker_enter(&b, site, use_of(d)))
        return deny(&b, d);
    if (!d->spoolable || !still_down(s, site->db, d)) {
        const struct store_limits limits = {b.defers, allows_retry, &b};

        d->limits = &limits;
        status = store(site->db, &site->store, d);
        d->limits = NULL;
    }
    if (d->tries > 0 || b.stalled)
        breaker_leave(&b, status, d->event.id != NULL ? digest_quick(d->event.id) : 0,
                      d->result.failure);
    else
        breaker_cancel(&b);
    return status;
}

static enum status store_beside(struct spool *s, struct site *site, struct delivery *d)
{
    enum status status = store_guarded(s, site, d);

    if (!d->spoolable || !status_of_database(status))
        return status;
    if (d->tries > 0 && !db_connected(site->db))
        spool_mark(s, SPOOL_OUTAGE);
    if (write_delivery(s, site->conf->site, d))
        return ST_OK;
    d->spoolable = false;
    return d->tries == 0 ? store_guarded(s, site, d) : status;
}

enum status store_or_spool(struct site *site, struct delivery *d)
{
    enum status status;
    struct spool s;

    if (site->conf->spool.path == NULL || !d->endpoint->spools)
        return store_guarded(NULL, site, d);
    d->spoolable = open_for(&s, site->conf, d->request, d->body.len);
    status = store_beside(&s, site, d);
    if (s.error[0] != '\0' && (status != ST_OK || clock_left(site->next_spool_warning) == 0)) {
        log_say("spool %s: %s", s.conf->path, s.error);
        site->next_spool_warning = clock_ms() + WARN_EACH_MS;
    }
    spool_close(&s);
    return status;
}

bool spool_in_outage(const struct conf *conf)
{
    struct spool s;
    bool outage;

    if (!conf_spools(conf))
        return false;
    outage = spool_open(&s, &conf->spool, SPOOL_INSPECT) &&
             spool_marker_age(&s, SPOOL_OUTAGE) < OUTAGE_KNOWN_MS;
    spool_close(&s);
    return outage;
}

bool spool_accepts(const struct conf *conf, const struct http_request *request)
{
    struct spool s;
    bool accepts;

    if (!conf_spools(conf))
        return false;
    accepts = open_for(&s, conf, request, SPOOL_SMALL_FILE);
    spool_close(&s);
    return accepts;
}
