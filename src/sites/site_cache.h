/* site_cache.h: the cache behind sites.h. site.c loads, reloads and closes one site, sites.c finds
 * and evicts sites, and sites_idle.c does their work between requests. A slot keeps its address
 * until sites_free, but may be reused for another site. */
#ifndef HOOKONCE_SITE_CACHE_H
#define HOOKONCE_SITE_CACHE_H

#include "site_connections.h"
#include "sites/sites.h"

struct slot {
    struct buf name;         /* holds a secret when the environment is the configuration */
    uint64_t used;           /* number of the last request for the site */
    int64_t next_file_check; /* clock_ms of the next check of the files */
    int login_timeouts;      /* of the database in a changed configuration */
    bool named;              /* a request has named it, not only the process's environment */
    bool requested;          /* is in the list sites->requested */
    struct slot *next_requested;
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
    struct slot *requested; /* the list behind sites_requested */
    uint64_t requests;
    bool confines;          /* sites_confine was called */
    bool persistent;        /* FastCGI: the process serves further requests */
    int64_t own_site_check; /* clock_ms, when to look for the site that the environment names */
    int turn;               /* the entry at which the work between requests continues */
    int count;
    struct slot_entry entries[SITES_MAX];
};

/* Adds the site to those that sites_requested returns. */
void sites_note_requested(struct sites *sites, struct slot *slot);
/* Loads a site's configuration. ST_CONF: site.error says why. */
enum status site_load(struct sites *sites, const struct conf_lookup *lookup, struct slot *slot);
/* Reloads the configuration if a file has changed; checks once a second at most. Closes a site
 * that was removed from HOOKONCE_SITES. */
void site_refresh(struct sites *sites, const struct conf_lookup *lookup, struct slot *slot);
/* Frees a site's configuration and session; its error stays. */
void site_close(struct site *site);
/* Writes a site's response counts. Returns false if its circuit breaker denies that for now. */
bool site_write_counts(struct site *site, enum counts_owner owner) MUST_CHECK;
/* The same for the report of an outdated configuration, if it is due. */
bool site_write_outdated(struct site *site);
/* Forgets that a changed configuration could not be used. */
void site_forget_rejected(struct site *site);
/* Saves and releases a site's response counts, before the site is closed. Without use_database,
 * they can only go to the counts file. */
void site_flush(const struct sites *sites, struct site *site, bool use_database);

#endif
