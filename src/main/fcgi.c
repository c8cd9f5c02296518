/* hookonce.fcgi: receives requests, as FastCGI or plain CGI. Ignores all arguments, because web
 * servers turn a query string into arguments (RFC 3875 section 4.4). */
#include "common/confine.h"
#include "common/log.h"
#include "common/status.h"
#include "drain.h"
#include "drainers.h"
#include "http/http.h"
#include "responder/respond.h"

#include <malloc.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

/* Returns the milliseconds until the next call at the latest. */
static int tend_drainers(struct responder *responder)
{
    struct site *site;

    while ((site = responder_after(responder)) != NULL) {
        drain_start_alerts(site);
        if (drain_is_due(site))
            drainers_request(site);
    }
    return drainers_tend(responder_assistants.limit(responder));
}

static void request_drains(void *self)
{
    (void)tend_drainers(self);
}

/* The work between requests replays spools, whose events need a drain too. */
static int idle(void *self, bool supervised)
{
    const int sites_ms = responder_idle(self, supervised);
    const int drainers_ms = tend_drainers(self);

    return sites_ms < drainers_ms ? sites_ms : drainers_ms;
}

static bool has_work(void *self, uint64_t *queue)
{
    const struct site *site = responder_site(self);

    if (site == NULL || site->conf == NULL || !drain_wanted(site))
        return false;
    *queue = drain_key(site);
    return true;
}

static void work(void *self, bool detached)
{
    struct site *site = responder_after(self);

    if (site != NULL)
        drain_site(site, detached);
}

/* Returns whether resolv.conf allows a name server only a second. */
static bool lookups_are_brief(void)
{
    FILE *file = fopen("/etc/resolv.conf", "re");
    bool brief = false;
    char line[256];

    if (file == NULL)
        return false;
    while (fgets(line, sizeof(line), file) != NULL) {
        const char *option = strstr(line, "timeout:");

        if (strncmp(line, "options", strlen("options")) == 0 && option != NULL)
            brief = atoi(option + strlen("timeout:")) <= 1;
    }
    fclose(file);
    return brief;
}

/* libpq looks up the database's name without a deadline, and glibc waits five seconds for a silent
 * name server before it asks the next. That is all the time that a request may have. Later options
 * win, so a timeout in the administrator's RES_OPTIONS stays in effect. */
static void limit_lookups(void)
{
    const char *given = getenv("RES_OPTIONS");
    char options[256];
    int len = snprintf(options, sizeof(options), "timeout:2 %s", given != NULL ? given : "");

    if (len < (int)sizeof(options) && !lookups_are_brief())
        setenv("RES_OPTIONS", options, 1);
}

int main(void)
{
    SCOPED(responder) *rx = responder_new();
    struct http_handler handler = {.take = responder_take,
                                   .store = responder_store,
                                   .finish = responder_finish,
                                   .has_room = responder_has_room,
                                   .joins = responder_joins,
                                   .after = request_drains,
                                   .has_work = has_work,
                                   .work = work,
                                   .idle = idle,
                                   .defer_ms = responder_defer_ms,
                                   .assistants = &responder_assistants,
                                   .self = rx};
    int code;

#ifdef M_MXFAST
    /* Parsing an event's JSON makes hundreds of small allocations. glibc would keep the freed ones
     * in its fastbins and merge them at the next large allocation, which takes a sixth of the
     * parsing time. */
    mallopt(M_MXFAST, 0);
#endif
    if (rx == NULL) {
        log_say("out of memory");
        return status_exit(ST_NOMEM);
    }
    limit_lookups();
    disable_core_dumps();
    responder_confine(rx);
    code = http_serve(&handler);
    responder_end(rx);
    return code;
}
