/* sites.h: the configurations that a process serves, each with its own database session. A request
 * names its site by the variable HOOKONCE_CONF or, without a file, by DATABASE_URL and
 * STRIPE_WEBHOOK_SECRET, and by the variables that the file reads as env:NAME. The last SITES_MAX
 * sites stay cached, and only their connections are limited. Once a second at most,
 * a request looks whether a file of the configuration has changed, and then reads the configuration
 * again; a bad configuration does not replace a good one, nor does one whose new database has not
 * accepted a login. A site without a good configuration is read at each request. */
#ifndef HOOKONCE_SITES_H
#define HOOKONCE_SITES_H

#include "common/compiler.h"
#include "common/status.h"
#include "conf/conf.h"
#include "inbox/store_state.h"
#include "postgres/queue.h"
#include "spool/spool_replay.h"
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
    bool persistent;        /* the process waits for further requests, and replays in sites_idle */
    bool quiet;             /* the log gets no lines of successes, unless the file names it */
    bool alerts_requested;  /* a request was for healthz, with via_healthz on */
    enum status drained;    /* how that work ended */
    int64_t sweep_receipts; /* clock_ms, when work after an answer sweeps again (queue.h) */
    int64_t sweep_messages;
    struct queue_heartbeat beat_receipts, beat_messages;
    struct response_counts counts; /* counted, but not written yet */
    bool own; /* the process's environment names the site, and somebody keeps the process running */
};

/* Makes room for the site's database connection, which may cost another site its own. */
void site_reserve_connection(struct site *site);

struct sites;

/* Returns NULL without memory. Reads no configuration yet: mod_fcgid's SetEnv comes with the first
 * request. */
struct sites *sites_new(void) MUST_CHECK;
void sites_free(struct sites *sites);
/* Has the process confined (confine.h) once a configuration is read that allows it. */
void sites_confine(struct sites *sites);

/* Finds the site that a request names, and reads the configuration if necessary. ST_CONF, and
 * ST_PATH for an unknown site:
 * (*site)->error says why. ST_NOMEM: *site may be NULL. *site is valid until the next call. */
enum status sites_find(struct sites *sites, const struct conf_lookup *lookup,
                       struct site **site) MUST_CHECK;

/* Returns whether a request names the site. Reads nothing, and leaves all sites as they are. */
bool sites_is(const struct sites *sites, const struct conf_lookup *lookup,
              const struct site *site) MUST_CHECK;

/* Returns a site with a good configuration for which requests came, with its log opened, and
 * forgets that they came. NULL: there is none. */
struct site *sites_requested(struct sites *sites);

/* Writes the counted answers that are due, and replays spools. For FastCGI, before each wait for a
 * request. Returns after how many milliseconds to call again at the latest. kept: the process is
 * kept running without requests; the database that the environment names is told of the process. */
int sites_idle(struct sites *sites, bool kept);
/* Writes the rest of the counted answers, before the process ends. */
void sites_end(struct sites *sites);

#endif
