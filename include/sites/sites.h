/* sites.h: the configurations that a process serves, each with its own database session. A request
 * names its site by the variable HOOKONCE_CONF or, without a file, by DATABASE_URL and
 * STRIPE_WEBHOOK_SECRET. Requests that differ in a variable which the file reads as env:NAME are
 * for different sites too. The last SITES_MAX sites stay cached; fewer of them hold a connection.
 *
 * A configuration is reloaded when one of its files has changed, which is checked at most once a
 * second. The old configuration stays in effect if the new one is invalid, or if its database does
 * not accept a login. A site without a valid configuration is read again at each request. */
#ifndef HOOKONCE_SITES_H
#define HOOKONCE_SITES_H

#include "common/compiler.h"
#include "common/status.h"
#include "conf/conf.h"
#include "inbox/store.h"
#include "postgres/db.h"
#include "spool/spool_replay.h"
#include "stats/outdated.h"
#include "stats/response_counts.h"

#define SITES_MAX 4096

struct site {
    struct conf *conf;          /* NULL: error says why */
    char error[CONF_ERROR_MAX]; /* last message about the configuration or its change; "": none */
    struct db *db;              /* connects at the first use, after site_reserve_connection */
    struct site_connections *connections;
    uint64_t reserved; /* orders the holders of connections by their last use; 0: holds none */
    struct store_state store;
    struct spool_replay replay;
    int64_t next_spool_warning; /* clock_ms */
    int64_t wary_until;         /* clock_ms; see breaker_is_wary */
    bool persistent;            /* FastCGI: the process serves further requests */
    bool quiet;                 /* successes are not logged, unless the configuration names a log */
    bool own;                   /* the process is supervised, and its environment names this site */
    struct response_counts counts;
    struct conf *rejected; /* the changed configuration that could not replace conf; or NULL */
    struct outdated outdated;

    /* The work after a response (main/drain.h). */
    bool drain_requested;   /* by any request that is not rejected */
    bool healthz_requested; /* so cron may rely on this work */
    bool awaits_drainer;    /* the site is in the queue of main/drainers.c */
    unsigned generation;    /* changes whenever conf does */
    enum status drained;    /* how the last drain ended */
};

/* Makes room for the site's database connection, which may cost another site its own. */
void site_reserve_connection(struct site *site);
/* Sends later log lines where the site's configuration says. */
void site_open_log(const struct site *site);

struct sites;

/* Returns NULL without memory. Reads no configuration yet: mod_fcgid's SetEnv comes with the first
 * request. */
struct sites *sites_new(void) MUST_CHECK;
void sites_free(struct sites *sites);
/* Sandboxes the process (confine.h) as soon as it has read a configuration that allows this. */
void sites_confine(struct sites *sites);

/* Returns whether a drain may run commands, which HOOKONCE_COMMANDS=off forbids. */
bool sites_allow_commands(void) MUST_CHECK;

/* Finds the site that a request names, and reads its configuration if necessary. After ST_CONF and
 * ST_PATH (there is no such site), (*site)->error says why. After ST_NOMEM, *site may be NULL.
 * *site is valid until the next call. */
enum status sites_find(struct sites *sites, const struct conf_lookup *lookup, struct site **site);

/* Returns whether a request names the site. Reads nothing, and leaves all sites as they are. */
bool sites_is(const struct sites *sites, const struct conf_lookup *lookup,
              const struct site *site) MUST_CHECK;

/* Returns a site with a valid configuration that has had a request, or has replayed one from its
 * spool, since this function last returned it, and opens its log. NULL: there is none. */
struct site *sites_requested(struct sites *sites);

/* The work of a FastCGI process between requests: writes the response counts that are due, and
 * replays spools. Returns the milliseconds until the next call at the latest. supervised: the
 * process is kept running without requests, and so sends heartbeats for its own site. */
int sites_idle(struct sites *sites, bool supervised);
/* Returns how many database connections the process may keep (HOOKONCE_CONNECTIONS). */
int sites_connection_limit(const struct sites *sites);
/* Returns whether this process's pool has served more than one site. */
bool sites_share_pool(void);
/* In a forked process: leaves the sessions, the unwritten response counts and the work after
 * earlier requests to the parent. */
void sites_forked(struct sites *sites);
/* Writes the remaining response counts, before the process exits. */
void sites_end(struct sites *sites);

#endif
