/* A FastCGI process's work between requests: response counts, heartbeats and spool replay. */
#include "site_cache.h"

#include "common/clock.h"
#include "sites/breaker.h"
#include "sites/pool.h"
#include "spool/spool.h"

#include <limits.h>
#include <string.h>

enum {
    SPOOL_POLL_MS = 1000,
    REJECTED_POLL_MS = 1000,
    SPOOL_SHARE_MS = 10,    /* per cached site: bounds the cost of polling many empty spools */
    RELOAD_DELAY_MS = 2000, /* a reload is left to requests this long: they have more variables */
    UNUSED_MS = 3000,       /* with idle_poll, until an unused session is closed */
    GATHER_MS = 5000,       /* after a first response, so that several are written at once */
    RETRY_MS = 1000,        /* after a first failed heartbeat; doubles with each failure */
    AWAIT_MS = 5000,  /* at most, between two writes that await the database or its migration */
    DENIED_MS = 1000, /* until work that a circuit breaker denied is tried again */
    TURN_US = 1000,   /* of work, after which waiting requests go first */
};

static int smaller(int a, int b)
{
    return a < b ? a : b;
}

/* Loads the site that the environment names, so that its heartbeats begin before its first
 * request. */
static void load_own_site(struct sites *sites)
{
    const struct conf_lookup environment = {.param = NULL};
    struct site *site;

    sites->own_site_check = clock_ms() + COUNTS_EACH_MS;
    if (conf_variable(&environment, "HOOKONCE_CONF") == NULL &&
        conf_variable(&environment, "DATABASE_URL") == NULL)
        return;
    if (sites_find(sites, &environment, &site) != ST_OK)
        return;
    site->own = true;
    sites->own_site_check = INT64_MAX;
}

/* Returns the milliseconds between the last write and the next. A missing heartbeat is a finding,
 * so it is retried early: after a boot, the responder is often ready before the database. */
static int64_t write_interval_ms(const struct site *site)
{
    const struct response_counts *counts = &site->counts;

    if (counts->written_at == 0) /* clock_ms begins at the boot */
        return 0;
    if (counts->write_status == ST_DB_SCHEMA_OLD)
        return AWAIT_MS;
    if (counts->write_status == ST_OK || !site->own)
        return COUNTS_EACH_MS;
    return backoff_ms(RETRY_MS, counts->write_status == ST_DB_DOWN ? AWAIT_MS : COUNTS_EACH_MS,
                      counts->write_failures - 1);
}

/* Returns the milliseconds until a site's response counts, or its heartbeat, are due. */
static int ms_until_write(const struct site *site)
{
    const struct response_counts *counts = &site->counts;
    int64_t gathered = counts->oldest_at + GATHER_MS;
    int64_t next = counts->written_at + write_interval_ms(site);

    if (counts->urgent)
        return 0;
    if (counts->responses.count > 0)
        return clock_left(gathered > next ? gathered : next);
    if (!site->own)
        return INT_MAX;
    return clock_left(counts->write_status == ST_OK ? next + counts->heartbeat_delay_ms : next);
}

/* With idle_poll, the next heartbeat waits until the workers wake the database anyway. */
static int heartbeat_delay_ms(const struct conf *conf)
{
    int next = conf->idle_poll_ms > 0 ? clock_until_multiple(conf->idle_poll_ms) : 0;

    return next > COUNTS_EACH_MS ? next - COUNTS_EACH_MS : 0;
}

/* Writes the counts if they are due. Returns the milliseconds until they next are. */
static int write_due_counts(struct site *site)
{
    if (ms_until_write(site) > 0)
        return ms_until_write(site);
    site->counts.heartbeat_delay_ms = heartbeat_delay_ms(site->conf);
    if (!site_write_counts(site, site->own ? COUNTS_SUPERVISED : COUNTS_ON_DEMAND))
        return DENIED_MS;
    return ms_until_write(site);
}

static const char *name_source(void *conf, const char *name)
{
    return strcmp(name, "HOOKONCE_CONF") == 0 ? ((const struct conf *)conf)->source : NULL;
}

/* A corrected password must not wait for a request while events are spooled, nor may the
 * report of a rejected login be renewed unchecked. So the configuration is reloaded if it needs no
 * request variables. */
static void reload_while_idle(struct sites *sites, struct slot *slot)
{
    const struct conf_lookup lookup = {name_source, slot->site.conf, CONF_ALL_SECRETS};
    bool renews = slot->site.rejected != NULL && outdated_due_ms(&slot->site.outdated) == 0;

    if ((slot->site.replay.failures > 0 || renews) &&
        clock_left(slot->next_file_check + RELOAD_DELAY_MS) == 0 &&
        conf_variables_match(slot->site.conf, &lookup))
        site_refresh(sites, &lookup, slot);
}

/* Reports a configuration that a request could not put into effect, until its files change again:
 * the next request then decides anew. Returns the milliseconds until the next check. */
static int report_outdated(struct site *site)
{
    if (site->rejected != NULL && conf_changed(site->rejected))
        site_forget_rejected(site);
    if (!site_write_outdated(site))
        return DENIED_MS;
    return site->rejected != NULL ? REJECTED_POLL_MS : outdated_due_ms(&site->outdated);
}

static int replay_step(struct site *site)
{
    unsigned failures = site->replay.failures;
    struct breaker b;
    int left;

    if (!breaker_enter(&b, site, BREAKER_BACKGROUND, NULL))
        return DENIED_MS;
    left = spool_replay_step(&site->replay, site->conf, site->db);
    breaker_leave(&b, site->replay.failures > failures ? ST_DB_DOWN : ST_OK, "");
    return left;
}

/* Replays a site's spool, and returns the milliseconds until the next step. */
static int replay_spool(const struct sites *sites, struct site *site)
{
    struct spool_replay *replay = &site->replay;

    if (!spool_in_use(site->conf))
        return INT_MAX;
    if (!spool_replay_is_due(replay, site->db))
        return smaller(clock_left(replay->next), SPOOL_POLL_MS);
    /* the first step reports a spool that cannot be opened */
    if (replay->next == 0 || spool_replay_pending(site->conf))
        return smaller(replay_step(site), SPOOL_POLL_MS);
    replay->next = clock_ms() + SPOOL_POLL_MS;
    return SPOOL_POLL_MS + sites->count * SPOOL_SHARE_MS;
}

/* Does a site's work that is due. Returns the milliseconds until there is more. */
static int work_site(struct sites *sites, struct slot *slot)
{
    struct site *site = &slot->site;
    int left;

    if (site->conf != NULL) {
        site_open_log(site);
        reload_while_idle(sites, slot);
    }
    if (site->conf == NULL)
        return INT_MAX;
    left = replay_spool(sites, site);
    if (site->replay.stored && site->conf->drain_ms > 0)
        sites_note_requested(sites, slot);
    left = smaller(left, write_due_counts(site));
    left = smaller(left, report_outdated(site));
    return site->conf->idle_poll_ms > 0 ? smaller(left, db_close_idle(site->db, UNUSED_MS)) : left;
}

/* Visits the due sites in turn. Returns the clock_ms of the next work. */
static int64_t work_due(struct sites *sites)
{
    int64_t now = clock_ms(), until_us = clock_us() + TURN_US, next = INT64_MAX;

    for (int n = 0; n < sites->count; n++) {
        struct slot_entry *entry = &sites->entries[sites->turn];

        if (++sites->turn == sites->count)
            sites->turn = 0;
        if (entry->due <= now) {
            int left = work_site(sites, entry->slot);

            entry->due = clock_ms() + left;
            if (clock_us() > until_us)
                return now;
        }
        if (entry->due < next)
            next = entry->due;
    }
    return next;
}

int sites_idle(struct sites *sites, bool supervised)
{
    if (!sites->persistent) {
        sites->own_site_check = supervised ? clock_ms() + GATHER_MS : INT64_MAX;
        pool_join();
    }
    sites->persistent = true;
    if (clock_left(sites->own_site_check) == 0)
        load_own_site(sites);
    return smaller(clock_left(work_due(sites)), clock_left(sites->own_site_check));
}
