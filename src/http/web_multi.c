#include "http/web_multi.h"

#include "common/clock.h"
#include "web_curl.h"

#include <stdio.h>
#include <stdlib.h>
#include <sys/queue.h>

enum { CONNECTIONS_MAX = 512 /* kept open; by default the cache shrinks between batches */ };

struct web_transfer {
    LIST_ENTRY(web_transfer) link;
    struct web_multi *multi; /* NULL unless running */
    struct web web;
    struct call_state state;
    struct web_response response;
    size_t len; /* of the request body */
    int timeout_ms;
    int64_t deadline;
    int64_t advanced_at;
    int64_t stalled_ms; /* that the unsent request spent waiting for the caller */
    bool extended;
};

struct web_multi {
    struct curl lib;
    CURLM *curl; /* NULL until the first transfer */
    LIST_HEAD(transfers, web_transfer) running;
};

struct web_multi *web_multi_new(void)
{
    return calloc(1, sizeof(struct web_multi));
}

void web_multi_free(struct web_multi *multi)
{
    if (multi != NULL && multi->curl != NULL)
        multi->lib.curl_multi_cleanup(multi->curl);
    free(multi);
}

static bool open_multi(struct web_multi *multi, const struct curl *lib)
{
    if (multi->curl != NULL)
        return true;
    multi->lib = *lib;
    multi->curl = lib->curl_multi_init();
    return multi->curl != NULL && lib->curl_multi_setopt(multi->curl, CURLMOPT_MAXCONNECTS,
                                                         (long)CONNECTIONS_MAX) == CURLM_OK;
}

static bool attach(struct web_multi *multi, struct web_transfer *t, const void *body)
{
    const struct curl *lib = &t->web.lib;
    CURL *curl = t->web.curl;

    /* libcurl would check its timeout before reading a response that is already there */
    lib->curl_easy_setopt(curl, CURLOPT_TIMEOUT_MS, 0L);
#if CURL_AT_LEAST_VERSION(7, 87, 0)
    /* otherwise, aborting a transfer waits for its DNS lookup */
    lib->curl_easy_setopt(curl, CURLOPT_QUICK_EXIT, 1L);
#endif
    lib->curl_easy_setopt(curl, CURLOPT_PRIVATE, t);
    if (lib->curl_easy_setopt(curl, CURLOPT_COPYPOSTFIELDS, body) != CURLE_OK ||
        !open_multi(multi, lib) || lib->curl_multi_add_handle(multi->curl, curl) != CURLM_OK)
        return false;
    t->multi = multi;
    LIST_INSERT_HEAD(&multi->running, t, link);
    return true;
}

static void detach(struct web_transfer *t)
{
    t->web.lib.curl_multi_remove_handle(t->multi->curl, t->web.curl);
    LIST_REMOVE(t, link);
    t->multi = NULL;
}

struct web_transfer *web_multi_start(struct web_multi *multi, const struct web_call *call)
{
    struct web_transfer *t = calloc(1, sizeof(*t));

    if (t == NULL)
        return NULL;
    if (web_prepare(&t->web, call, &t->state, &t->response) == ST_OK &&
        !attach(multi, t, call->body))
        snprintf(t->response.error, WEB_ERROR_MAX, "out of memory");
    t->len = call->len;
    t->timeout_ms = call->timeout_ms;
    t->advanced_at = clock_ms();
    t->deadline = t->advanced_at + call->timeout_ms;
    return t;
}

static bool is_sent(const struct web_transfer *t)
{
    curl_off_t body = 0;
    long head = 0;

    t->web.lib.curl_easy_getinfo(t->web.curl, CURLINFO_REQUEST_SIZE, &head);
    t->web.lib.curl_easy_getinfo(t->web.curl, CURLINFO_SIZE_UPLOAD_T, &body);
    return head > 0 && (size_t)body >= t->len;
}

static void finish(struct web_transfer *t, CURLcode rc)
{
    web_read_result(&t->web, rc, &t->state);
    detach(t);
}

/* Makes up for stalled time only once, so that a request times out even if the caller is always
 * busy. */
static void expire(struct web_transfer *t)
{
    const char *phase = is_sent(t) ? "waiting for the response" : "connecting or sending";

    if (!t->extended && t->stalled_ms > 0) {
        t->extended = true;
        t->deadline = clock_ms() + (t->stalled_ms < t->timeout_ms ? t->stalled_ms : t->timeout_ms);
        return;
    }
    finish(t, CURLE_OPERATION_TIMEDOUT);
    snprintf(t->response.error, WEB_ERROR_MAX, "timed out after %d ms while %s", t->timeout_ms,
             phase);
}

static void advance(struct web_multi *multi)
{
    int64_t now = clock_ms(); /* whatever has arrived by now is read below */
    struct web_transfer *t, *next;
    const CURLMsg *done;
    int count;

    multi->lib.curl_multi_perform(multi->curl, &count);
    while ((done = multi->lib.curl_multi_info_read(multi->curl, &count)) != NULL) {
        multi->lib.curl_easy_getinfo(done->easy_handle, CURLINFO_PRIVATE, &t);
        finish(t, done->data.result);
    }
    for (t = LIST_FIRST(&multi->running); t != NULL; t = next) {
        next = LIST_NEXT(t, link);
        t->advanced_at = now;
        if (now >= t->deadline)
            expire(t);
    }
}

static void poll_with_transfers(struct web_multi *multi, const struct pollfd *fds, unsigned count,
                                int timeout_ms)
{
    struct curl_waitfd extra[WEB_WAIT_FDS_MAX];

    for (unsigned i = 0; i < count; i++)
        extra[i] = (struct curl_waitfd){.fd = fds[i].fd,
                                        .events = fds[i].events == POLLOUT ? CURL_WAIT_POLLOUT
                                                                           : CURL_WAIT_POLLIN};
    multi->lib.curl_multi_poll(multi->curl, extra, count, timeout_ms, NULL);
}

void web_multi_wait(struct web_multi *multi, struct pollfd *fds, unsigned count, int timeout_ms)
{
    int64_t now = clock_ms(), until = now + timeout_ms;

    if (LIST_EMPTY(&multi->running)) {
        poll(fds, count, timeout_ms);
        return;
    }
    for (struct web_transfer *t = LIST_FIRST(&multi->running); t != NULL; t = LIST_NEXT(t, link)) {
        if (!is_sent(t))
            t->stalled_ms += now - t->advanced_at;
        if (t->deadline < until)
            until = t->deadline;
    }
    poll_with_transfers(multi, fds, count, clock_left(until));
    advance(multi);
}

struct web_response *web_transfer_response(struct web_transfer *transfer)
{
    return transfer->multi == NULL ? &transfer->response : NULL;
}

void web_transfer_free(struct web_transfer *transfer)
{
    if (transfer == NULL)
        return;
    if (transfer->multi != NULL)
        detach(transfer);
    if (transfer->web.curl != NULL) {
        transfer->web.lib.curl_easy_cleanup(transfer->web.curl);
        transfer->web.lib.curl_slist_free_all(transfer->state.headers);
    }
    buf_release(&transfer->response.body);
    free(transfer);
}
