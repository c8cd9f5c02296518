/* site_cache.h: the cache behind sites.h, for the files site*.c alone. site_conf.c loads and
 * reloads one site's configuration, site_counts.c writes its counts, sites.c finds and evicts
 * sites, and sites_idle.c does their work between requests. A slot keeps its address until
 * sites_free, and may be reused. */
#ifndef HOOKONCE_SITE_CACHE_H
#define HOOKONCE_SITE_CACHE_H

#include "site_connections.h"
#include "sites/sites.h"

struct slot {
    struct buf name;    /* holds a secret when the environment is the configuration */
    uint64_t used;      /* number of the last request for the site */
    int64_t next_look;  /* clock_ms of the next check of the files */
    int login_timeouts; /* of the database in a changed configuration */
    bool named;         /* by a request, not only by the process's environment */
    bool asked;         /* is in the list of sites_requested */
    struct slot *next_asked;
    struct site site;
};

/* What each request scans, kept apart from the large slots. */
struct slot_entry {
    uint64_t hash; /* of the name */
    int64_t due;   /* clock_ms of the next work between requests */
    struct slot *slot;
};

struct sites {
    struct site_connections connections;
    struct slot *asked;
    uint64_t requests;
    bool confines; /* the process, once a configuration is read */
    bool waits;    /* for further requests: FastCGI */
    int64_t look;  /* clock_ms, when to look for the site that the environment names */
    int turn;      /* the entry at which the work between requests continues */
    int count;
    struct slot_entry entries[SITES_MAX];
};

/* Opens the log that the site's configuration names. */
void site_open_log(const struct site *site);
/* Loads a site's configuration. ST_CONF: site.error says why. */
enum status site_load(struct sites *sites, const struct conf_lookup *lookup,
                      struct slot *kept) MUST_CHECK;
/* Reloads the configuration if a file has changed; checks once a second at most. Closes a site
 * that was removed from HOOKONCE_SITES. */
void site_refresh(struct sites *sites, const struct conf_lookup *lookup, struct slot *kept);
/* Frees a site's configuration and session; its error stays. */
void site_close(struct site *site);
/* Writes a site's counted responses. Returns false if its circuit breaker puts that off. */
bool site_write_counts(struct site *site, enum counts_owner life) MUST_CHECK;
/* Writes and releases the responses that a site has counted, before it is closed. in_time: false
 * skips the database. */
void site_flush(const struct sites *sites, struct site *site, bool in_time);

#endif
