/* Requests from a FastCGI socket. */
#include "common/clock.h"
#include "common/log.h"
#include "common/stop.h"
#include "exchange.h"
#include "gather.h"
#include "http/http.h"

#include <string.h>
#include <sys/socket.h>
#include <sys/un.h>

/* Gathering may leave an accepted request, which goes before the handler's after and idle. Under
 * load that can repeat for ever, so after this long one request is served without gathering. */
enum { CHAIN_MS = 100 };

/* Answers the requests that are stored. waits: stores and answers the rest too. */
static void answer_all(const struct http_handler *handler, struct exchange **all, int count,
                       bool waits)
{
    for (int i = 0; i < count; i++) {
        if (all[i] == NULL)
            continue;
        exchange_log(all[i]);
        if (!handler->finish(handler->self, all[i]->taken, waits))
            continue;
        exchange_end(all[i]);
        all[i] = NULL;
    }
}

/* Stores the requests and answers each. Requests that take long come last. */
static void store_all(const struct http_handler *handler, struct exchange **all, int count)
{
    void *taken[HTTP_BATCH_MAX];
    int64_t began = clock_us();

    for (int i = 0; i < count; i++)
        taken[i] = all[i]->taken;
    exchange_log(all[0]);
    handler->store(handler->self, taken, count);
    answer_all(handler, all, count, false);
    answer_all(handler, all, count, true);
    gather_note(count, began);
}

/* Serves a request, and the requests that wait beside the first, from parameters to answer. Returns
 * a request that must be served next; NULL: none. */
static struct exchange *serve(const struct http_handler *handler, struct exchange *first,
                              bool gathers)
{
    struct exchange *all[HTTP_BATCH_MAX] = {first}, *next = NULL;

    exchange_log(first);
    first->taken = handler->take(handler->self, &first->request, &first->reply);
    if (first->taken != NULL) {
        int count = gathers && !stop_requested() ? gather(handler, all, 1, &next) : 1;

        http_hold_request(next != NULL);
        store_all(handler, all, count);
        http_hold_request(false);
    } else {
        exchange_end(first);
    }
    exchange_log(NULL);
    if (next == NULL)
        handler->after(handler->self);
    return next;
}

/* Returns whether the process is kept running while no request comes. mod_fcgid ends idle
 * processes; the path of mod_fcgid's sockets holds "fcgid". */
static bool is_kept(void)
{
    struct sockaddr_un at;
    socklen_t len = sizeof(at) - 1;

    memset(&at, 0, sizeof(at));
    return getsockname(0, (struct sockaddr *)&at, &len) != 0 || at.sun_family != AF_UNIX ||
           strstr(at.sun_path, "fcgid") == NULL;
}

int http_serve_fcgi(const struct http_handler *handler)
{
    struct exchange *x, *next = NULL;
    bool kept = is_kept(), gathers;
    int64_t gather_until = 0;
    int failed = 0;

    if (!exchange_listen()) {
        log_say("the FastCGI socket on fd 0 cannot be used");
        return status_exit(ST_IO);
    }
    while (next != NULL || (!stop_requested() && failed == 0)) {
        if (next == NULL && !stop_wait(0, handler->idle(handler->self, kept)))
            continue;
        if (next == NULL)
            gather_until = clock_ms() + CHAIN_MS;
        gathers = next == NULL || clock_ms() < gather_until;
        x = next != NULL ? next : exchange_new(-1);
        next = x->begun || exchange_begin(x, &failed) ? serve(handler, x, gathers) : NULL;
    }
    if (failed != 0)
        log_say("accept on the FastCGI socket failed (%d)", failed);
    return status_exit(failed == 0 ? ST_OK : ST_IO);
}
