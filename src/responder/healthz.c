#include "healthz.h"

#include "common/clock.h"
#include "common/digest.h"
#include "postgres/db_read_only.h"
#include "postgres/queue.h"
#include "sites/breaker.h"
#include "store_or_spool.h"

#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

enum {
    MARKER_MAX = CONF_PATH_MAX + 16,
    PING_MS = 5000,
    PING_WITH_SPOOL_MS = 1000, /* "spooling" must arrive before the load balancer times out */
};

/* Only the end of the path is compared, because web servers split it between SCRIPT_NAME and
 * PATH_INFO in different places. */
bool healthz_requested(const struct http_request *request)
{
    const char *path = http_param_or_empty(request, "PATH_INFO"), *last;

    if (path[0] == '\0')
        path = http_param_or_empty(request, "SCRIPT_NAME");
    last = strrchr(path, '/');
    return last != NULL && strcmp(last, "/healthz") == 0;
}

static enum status check_writable(struct site *site, int timeout_ms)
{
    db_until(site->db, clock_ms() + timeout_ms);
    TRY(db_ready(site->db));
    TRY(db_require_writable(site->db));
    if (site->conf->drain_ms > 0)
        queue_note_healthz(site->db);
    return ST_OK;
}

static enum status ping_database(struct site *site, int timeout_ms)
{
    struct breaker breaker;
    enum status status;

    if (!breaker_enter(&breaker, site, BREAKER_CHECK, NULL))
        return ST_DB_DOWN;
    status = check_writable(site, timeout_ms);
    breaker_cancel(&breaker);
    return status;
}

/* Under hookonce serve, the spool counts as healthy only after the same connection settings have
 * worked once. Otherwise a container with a wrong password would replace one that works. A file in
 * the spool remembers that across restarts. Returns whether that file is required and missing. */
static bool is_unproven(const struct conf *conf, char marker[MARKER_MAX])
{
    static const char *const variables[] = {"PGHOST", "PGPORT",     "PGDATABASE",
                                            "PGUSER", "PGPASSWORD", "PGSSLMODE"};
    uint64_t settings = digest_quick(conf->database);

    if (getenv(CONF_SERVE_URL) == NULL)
        return false;
    for (size_t i = 0; i < ARRAY_LEN(variables); i++) {
        const char *value = getenv(variables[i]);

        settings = settings * 31 + digest_quick(value != NULL ? value : "");
    }
    /* Few bits, so that the name says little about the password. */
    snprintf(marker, MARKER_MAX, "%s/.reached-%04x", conf->spool.path,
             (unsigned)(settings % UINT16_MAX));
    return access(marker, F_OK) != 0;
}

static void create_marker(const char *marker)
{
    int fd = open(marker, O_WRONLY | O_CREAT | O_NOFOLLOW | O_CLOEXEC, 0600);

    if (fd >= 0)
        close(fd);
}

enum status healthz_check(struct site *site, struct request *r)
{
    char marker[MARKER_MAX];
    enum status status;
    bool spools, unproven;

    if (!site->conf->healthz)
        return ST_METHOD;
    site->healthz_requested = true;
    spools = spool_accepts(site->conf, r->http);
    unproven = spools && is_unproven(site->conf, marker);
    spools = spools && !unproven;
    status = ping_database(site, spools ? PING_WITH_SPOOL_MS : PING_MS);
    if (status == ST_OK && unproven)
        create_marker(marker);
    r->db_error = db_failure(site->db)->record;
    r->reply->outcome = status == ST_OK ? "healthy" : "spooling";
    if (status == ST_OK || spools)
        return ST_OK;
    return status == ST_DB_SCHEMA_OLD ? status : ST_DB_DOWN;
}
