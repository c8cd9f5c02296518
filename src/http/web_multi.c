/* libcurl says which sockets to watch, and is called only for those that epoll reports as ready.
 * Timeouts are enforced here, because libcurl would check its own before reading a response that is
 * already there. */
#include "http/web_multi.h"

#include "common/clock.h"
#include "web_curl.h"

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/epoll.h>
#include <unistd.h>

enum {
    GROUP_TRANSFERS_MAX = 64,
    GROUP_CONNECTIONS_MAX = 256, /* kept open; by default the cache shrinks between batches */
    SPARES_MAX = 256,            /* libcurl handles kept for later transfers */
    EVENTS_MAX = 256,            /* for one epoll_wait */
};

/* One of libcurl's multi handles. For every request, libcurl searches all connections of the
 * handle, busy ones too, and it counts them against the size of its cache. Transfers are therefore
 * divided into small groups, so that hung requests neither slow down others nor evict their
 * connections. */
struct group {
    CURLM *curl;
    int running;
    int abandoned;  /* handles without a transfer, which wait for their DNS lookup */
    int epoll;      /* the web_multi's */
    uint32_t index; /* in the web_multi's groups */
};

struct web_transfer {
    struct web_transfer *previous, *next; /* in the multi's list, while running */
    struct web_multi *multi;
    struct group *group; /* NULL unless running */
    struct web web;
    struct call_state state;
    struct web_response response;
    size_t len;  /* of the request body */
    bool sent;   /* the whole request */
    bool reused; /* the request went out on an idle connection */
    int timeout_ms;
    int64_t deadline;
    int64_t away_at_start; /* the multi's away_ms when the transfer began */
    int64_t stalled_ms;    /* that the unsent request spent waiting for the caller */
    bool extended;
    bool began_lookup, opened_socket; /* noted only with libcurl before 7.87 */
};

struct web_multi {
    struct curl lib;
    struct group **groups;
    uint32_t group_count;
    int epoll; /* -1 until the first transfer; an event's data has the group's index and the socket
                */
    struct web_transfer *running; /* the first of a doubly linked list */
    int64_t next_deadline;        /* no running transfer has an earlier one */
    int64_t away_ms;              /* the total time that the caller has spent outside of waits */
    int64_t counted_at;           /* away_ms is up to date until then */
    CURL *spares[SPARES_MAX];
    int spare_count;
};

static void add_running(struct web_transfer *t)
{
    t->previous = NULL;
    t->next = t->multi->running;
    if (t->next != NULL)
        t->next->previous = t;
    t->multi->running = t;
}

static void remove_running(struct web_transfer *t)
{
    if (t->next != NULL)
        t->next->previous = t->previous;
    if (t->previous != NULL)
        t->previous->next = t->next;
    else
        t->multi->running = t->next;
}

struct web_multi *web_multi_new(void)
{
    struct web_multi *multi = calloc(1, sizeof(*multi));

    if (multi != NULL)
        multi->epoll = -1;
    return multi;
}

void web_multi_free(struct web_multi *multi)
{
    if (multi == NULL)
        return;
    for (int i = 0; i < multi->spare_count; i++)
        multi->lib.curl_easy_cleanup(multi->spares[i]);
    for (uint32_t i = 0; i < multi->group_count; i++) {
        if (multi->groups[i]->abandoned == 0) /* or this would wait for the lookups */
            multi->lib.curl_multi_cleanup(multi->groups[i]->curl);
        free(multi->groups[i]);
    }
    if (multi->epoll >= 0)
        close(multi->epoll);
    free(multi->groups);
    free(multi);
}

/* libcurl's socket callback. It never reports a failure, which would abort all transfers: the one
 * whose socket cannot be watched times out instead. */
static int watch_socket(CURL *curl UNUSED, curl_socket_t fd, int what, void *self,
                        void *assigned UNUSED)
{
    const struct group *group = self;
    struct epoll_event event = {.events = ((what & CURL_POLL_IN) != 0 ? EPOLLIN : 0U) |
                                          ((what & CURL_POLL_OUT) != 0 ? EPOLLOUT : 0U),
                                .data.u64 = (uint64_t)group->index << 32 | (uint32_t)fd};

    if (event.events == 0)
        epoll_ctl(group->epoll, EPOLL_CTL_DEL, fd, NULL);
    else if (epoll_ctl(group->epoll, EPOLL_CTL_ADD, fd, &event) != 0 && errno == EEXIST)
        epoll_ctl(group->epoll, EPOLL_CTL_MOD, fd, &event);
    return 0;
}

/* Returns NULL without memory. GCC's analyzer loses track of a pointer that is stored at a variable
 * index. */
#pragma GCC diagnostic push
#if __GNUC__ >= 10
#pragma GCC diagnostic ignored "-Wanalyzer-malloc-leak"
#endif
static struct group *add_group(struct web_multi *multi)
{
    struct group **groups =
        realloc(multi->groups, (multi->group_count + 1) * sizeof(struct group *));
    struct group *group;

    if (groups == NULL)
        return NULL;
    multi->groups = groups;
    group = malloc(sizeof(*group));
    if (group == NULL)
        return NULL;
    *group = (struct group){
        .curl = multi->lib.curl_multi_init(), .epoll = multi->epoll, .index = multi->group_count};
    if (group->curl == NULL) {
        free(group);
        return NULL;
    }
    multi->lib.curl_multi_setopt(group->curl, CURLMOPT_SOCKETFUNCTION, watch_socket);
    multi->lib.curl_multi_setopt(group->curl, CURLMOPT_SOCKETDATA, group);
    multi->lib.curl_multi_setopt(group->curl, CURLMOPT_MAXCONNECTS, (long)GROUP_CONNECTIONS_MAX);
    /* A connection that other requests share could not be closed after a timeout: see detach. */
    multi->lib.curl_multi_setopt(group->curl, CURLMOPT_PIPELINING, (long)CURLPIPE_NOTHING);
    groups[multi->group_count++] = group;
    return group;
}
#pragma GCC diagnostic pop

/* Returns the first group with room, so that requests keep finding the same idle connections; NULL
 * without memory. */
static struct group *choose_group(struct web_multi *multi)
{
    for (uint32_t i = 0; i < multi->group_count; i++) {
        if (multi->groups[i]->running < GROUP_TRANSFERS_MAX)
            return multi->groups[i];
    }
    return add_group(multi);
}

static void count_time_away(struct web_multi *multi)
{
    int64_t now = clock_ms();

    multi->away_ms += now - multi->counted_at;
    multi->counted_at = now;
}

static bool has_connected(const struct web_transfer *t)
{
    long count = 0;

    t->web.lib.curl_easy_getinfo(t->web.curl, CURLINFO_NUM_CONNECTS, &count);
    return count > 0;
}

/* If a reused connection closes without a response, libcurl repeats the request on the next idle
 * one, up to five times. A request that crashes its receiver would use up all of those, so it is
 * repeated on a new connection instead, which libcurl does only once. That connection also tells
 * finish of the repeat. */
static void note_reuse(struct web_transfer *t)
{
    t->reused = true;
    t->web.lib.curl_easy_setopt(t->web.curl, CURLOPT_FRESH_CONNECT, 1L);
}

/* Updates stalled_ms, until the request is found to be sent. */
static void track_sending(struct web_transfer *t)
{
    curl_off_t body = 0;
    long head = 0;

    if (t->sent)
        return;
    t->web.lib.curl_easy_getinfo(t->web.curl, CURLINFO_REQUEST_SIZE, &head);
    t->web.lib.curl_easy_getinfo(t->web.curl, CURLINFO_SIZE_UPLOAD_T, &body);
    if (head > 0 && !has_connected(t))
        note_reuse(t);
    t->sent = head > 0 && (size_t)body >= t->len;
    t->stalled_ms = t->multi->away_ms - t->away_at_start;
}

/* libcurl calls this whenever it has worked on a transfer, and so also before it repeats one. */
static int on_progress(void *self, curl_off_t a UNUSED, curl_off_t b UNUSED, curl_off_t c UNUSED,
                       curl_off_t d UNUSED)
{
    track_sending(self);
    return 0;
}

/* By default, aborting a transfer waits for its DNS lookup, and all other transfers with it. */
#if CURL_AT_LEAST_VERSION(7, 87, 0)
static void never_wait_for_lookup(struct web_transfer *t)
{
    t->web.lib.curl_easy_setopt(t->web.curl, CURLOPT_QUICK_EXIT, 1L);
}
#else
static int note_lookup(void *resolver UNUSED, void *reserved UNUSED, void *self)
{
    ((struct web_transfer *)self)->began_lookup = true;
    return 0;
}

static int note_socket(void *self, curl_socket_t fd UNUSED, curlsocktype purpose UNUSED)
{
    ((struct web_transfer *)self)->opened_socket = true;
    return CURL_SOCKOPT_OK;
}

/* This libcurl always waits, so detach must know when to abandon the handle instead. */
static void never_wait_for_lookup(struct web_transfer *t)
{
    t->web.lib.curl_easy_setopt(t->web.curl, CURLOPT_RESOLVER_START_FUNCTION, note_lookup);
    t->web.lib.curl_easy_setopt(t->web.curl, CURLOPT_RESOLVER_START_DATA, t);
    t->web.lib.curl_easy_setopt(t->web.curl, CURLOPT_SOCKOPTFUNCTION, note_socket);
    t->web.lib.curl_easy_setopt(t->web.curl, CURLOPT_SOCKOPTDATA, t);
}
#endif

static curl_socket_t refuse_socket(void *self UNUSED, curlsocktype purpose UNUSED,
                                   struct curl_sockaddr *address UNUSED)
{
    return CURL_SOCKET_BAD;
}

/* Leaves the transfer's handle in its group. It fails without connecting when its lookup ends, and
 * finish_completed then frees it. */
static void abandon(struct web_transfer *t)
{
    __typeof__(t->web.lib.curl_easy_setopt) set = t->web.lib.curl_easy_setopt;

    set(t->web.curl, CURLOPT_OPENSOCKETFUNCTION, refuse_socket);
    set(t->web.curl, CURLOPT_PRIVATE, NULL);
    set(t->web.curl, CURLOPT_ERRORBUFFER, NULL);
    set(t->web.curl, CURLOPT_HTTPHEADER, NULL);
    set(t->web.curl, CURLOPT_NOPROGRESS, 1L);
    t->web.lib.curl_slist_free_all(t->state.headers);
    t->web.curl = NULL;
    t->group->abandoned++;
}

/* Returns NULL, or why it failed. */
static const char *attach(struct web_transfer *t, const void *body)
{
    const struct curl *lib = &t->web.lib;
    struct web_multi *multi = t->multi;
    CURL *curl = t->web.curl;
    struct group *group;

    multi->lib = *lib;
    if (multi->epoll < 0)
        multi->epoll = epoll_create1(EPOLL_CLOEXEC);
    if (multi->epoll < 0)
        return strerror(errno);
    group = choose_group(multi);
    lib->curl_easy_setopt(curl, CURLOPT_TIMEOUT_MS, 0L);
    never_wait_for_lookup(t);
    lib->curl_easy_setopt(curl, CURLOPT_PRIVATE, t);
    lib->curl_easy_setopt(curl, CURLOPT_XFERINFOFUNCTION, on_progress);
    lib->curl_easy_setopt(curl, CURLOPT_XFERINFODATA, t);
    lib->curl_easy_setopt(curl, CURLOPT_NOPROGRESS, 0L);
    if (group == NULL ||
        (body != NULL && lib->curl_easy_setopt(curl, CURLOPT_COPYPOSTFIELDS, body) != CURLE_OK) ||
        lib->curl_multi_add_handle(group->curl, curl) != CURLM_OK)
        return "out of memory";
    if (multi->running == NULL || t->deadline < multi->next_deadline)
        multi->next_deadline = t->deadline;
    add_running(t);
    t->group = group;
    group->running++;
    return NULL;
}

/* Also closes the connection of an unfinished transfer, because it may be dead. With HTTP/2,
 * libcurl would end only the stream, and send later requests on the same connection. */
static void detach(struct web_transfer *t)
{
    t->web.lib.curl_easy_setopt(t->web.curl, CURLOPT_FORBID_REUSE, 1L);
    if (t->began_lookup && !t->opened_socket)
        abandon(t);
    else
        t->web.lib.curl_multi_remove_handle(t->group->curl, t->web.curl);
    remove_running(t);
    t->group->running--;
    t->group = NULL;
}

/* Lets libcurl work on a socket, or with CURL_SOCKET_TIMEOUT only on the timers that are due. */
static void run_curl(const struct web_multi *multi, const struct group *group, curl_socket_t fd,
                     int events)
{
    int running;

    multi->lib.curl_multi_socket_action(group->curl, fd, events, &running);
}

struct web_transfer *web_multi_start(struct web_multi *multi, const struct web_call *call)
{
    struct web_transfer *t = calloc(1, sizeof(*t));
    const char *error;

    if (t == NULL)
        return NULL;
    count_time_away(multi);
    t->multi = multi;
    t->len = call->len;
    t->timeout_ms = call->timeout_ms;
    t->away_at_start = multi->away_ms;
    if (multi->spare_count > 0)
        t->web.curl = multi->spares[--multi->spare_count];
    if (web_prepare(&t->web, call, &t->state, &t->response) != ST_OK)
        return t;
    t->deadline = clock_ms() + call->timeout_ms;
    error = attach(t, call->body);
    if (error != NULL)
        snprintf(t->response.error, WEB_ERROR_MAX, "%s", error);
    else
        run_curl(multi, t->group, CURL_SOCKET_TIMEOUT, 0);
    return t;
}

static void finish(struct web_transfer *t, CURLcode rc)
{
    web_read_result(&t->web, rc, &t->state);
    t->response.repeated = t->reused && has_connected(t);
    detach(t);
}

/* Finishes the transfers that libcurl has completed. Returns whether there were any. */
static bool finish_completed(const struct web_multi *multi)
{
    bool any = false;
    const CURLMsg *done;
    int left;

    for (uint32_t i = 0; i < multi->group_count; i++) {
        while ((done = multi->lib.curl_multi_info_read(multi->groups[i]->curl, &left)) != NULL) {
            struct web_transfer *t = NULL;
            CURL *curl = done->easy_handle;

            multi->lib.curl_easy_getinfo(curl, CURLINFO_PRIVATE, &t);
            if (t == NULL) {
                multi->lib.curl_multi_remove_handle(multi->groups[i]->curl, curl);
                multi->lib.curl_easy_cleanup(curl);
                multi->groups[i]->abandoned--;
                continue;
            }
            t->began_lookup = false; /* it has ended, even if it found nothing */
            finish(t, done->data.result);
            any = true;
        }
    }
    return any;
}

/* Waits for ready sockets, and lets libcurl work on them. Returns their number. */
static int run_sockets(struct web_multi *multi, int timeout_ms)
{
    struct epoll_event events[EVENTS_MAX];
    int count = epoll_wait(multi->epoll, events, EVENTS_MAX, timeout_ms);

    for (int i = 0; i < count; i++) {
        uint32_t ready = events[i].events;

        /* libcurl learns the cause of an error or a hang-up by reading */
        run_curl(multi, multi->groups[events[i].data.u64 >> 32], (int)(uint32_t)events[i].data.u64,
                 ((ready & (EPOLLIN | EPOLLERR | EPOLLHUP)) != 0 ? CURL_CSELECT_IN : 0) |
                     ((ready & EPOLLOUT) != 0 ? CURL_CSELECT_OUT : 0));
    }
    return count;
}

/* Makes up for stalled time only once, so that a request times out even if the caller is always
 * busy. */
static void expire(struct web_transfer *t)
{
    track_sending(t);
    if (!t->extended && t->stalled_ms > 0) {
        t->extended = true;
        t->deadline = clock_ms() + (t->stalled_ms < t->timeout_ms ? t->stalled_ms : t->timeout_ms);
        return;
    }
    finish(t, CURLE_OPERATION_TIMEDOUT);
    snprintf(t->response.error, WEB_ERROR_MAX, "timed out after %d ms while %s", t->timeout_ms,
             t->sent ? "waiting for the response" : "connecting or sending");
}

/* Reads whatever has arrived by now, then ends the transfers whose deadline has passed. */
static void expire_overdue(struct web_multi *multi, int64_t now)
{
    /* enough for every transfer, which may have two sockets while it connects */
    uint32_t rounds = 2 * multi->group_count * GROUP_TRANSFERS_MAX / EVENTS_MAX;
    struct web_transfer *next;

    while (run_sockets(multi, 0) == EVENTS_MAX && rounds > 0)
        rounds--;
    finish_completed(multi);
    multi->next_deadline = INT64_MAX;
    for (struct web_transfer *t = multi->running; t != NULL; t = next) {
        next = t->next;
        if (now >= t->deadline)
            expire(t);
        if (t->group != NULL && t->deadline < multi->next_deadline)
            multi->next_deadline = t->deadline;
    }
}

/* Returns the milliseconds until a group's next timer is due, at most limit. */
static int until_timer(const struct web_multi *multi, const struct group *group, int limit)
{
    long ms = -1;

    multi->lib.curl_multi_timeout(group->curl, &ms);
    return ms >= 0 && ms < limit ? (int)ms : limit;
}

/* Returns the milliseconds until the next deadline or timer, at most limit. */
static int until_due(const struct web_multi *multi, int limit)
{
    int left = clock_left(multi->next_deadline);

    left = left < limit ? left : limit;
    for (uint32_t i = 0; i < multi->group_count; i++)
        left = until_timer(multi, multi->groups[i], left);
    return left;
}

static void run_timers(const struct web_multi *multi)
{
    for (uint32_t i = 0; i < multi->group_count; i++) {
        if (until_timer(multi, multi->groups[i], 1) == 0)
            run_curl(multi, multi->groups[i], CURL_SOCKET_TIMEOUT, 0);
    }
}

/* Waits for a transfer's socket or one of the caller's descriptors. Returns whether a socket is
 * ready. */
static bool poll_with_sockets(const struct web_multi *multi, const struct pollfd *fds,
                              unsigned count, int timeout_ms)
{
    struct pollfd all[WEB_WAIT_FDS_MAX + 1];

    memcpy(all, fds, count * sizeof(*fds));
    all[count] = (struct pollfd){.fd = multi->epoll, .events = POLLIN};
    return poll(all, count + 1, timeout_ms) > 0 && all[count].revents != 0;
}

void web_multi_wait(struct web_multi *multi, struct pollfd *fds, unsigned count, int timeout_ms)
{
    int64_t now;

    if (multi->running == NULL) {
        poll(fds, count, timeout_ms);
        return;
    }
    count_time_away(multi);
    /* a transfer may have completed inside web_multi_start */
    timeout_ms = finish_completed(multi) ? 0 : until_due(multi, timeout_ms);
    if (count == 0 || timeout_ms == 0)
        run_sockets(multi, timeout_ms);
    else if (poll_with_sockets(multi, fds, count, timeout_ms))
        run_sockets(multi, 0);
    run_timers(multi);
    finish_completed(multi);
    now = clock_ms();
    if (now >= multi->next_deadline)
        expire_overdue(multi, now);
    multi->counted_at = now;
}

struct web_response *web_transfer_response(struct web_transfer *transfer)
{
    return transfer->group != NULL ? NULL : &transfer->response;
}

/* Keeps a transfer's libcurl handle for a later one, with the TLS sessions that it can resume. */
static void release_handle(const struct web_transfer *t)
{
    struct web_multi *multi = t->multi;

    if (multi->group_count > 0 && multi->spare_count < SPARES_MAX) {
        t->web.lib.curl_easy_reset(t->web.curl); /* drops the request, and pointers into t */
        multi->spares[multi->spare_count++] = t->web.curl;
    } else {
        t->web.lib.curl_easy_cleanup(t->web.curl);
    }
    t->web.lib.curl_slist_free_all(t->state.headers);
}

void web_transfer_free(struct web_transfer *transfer)
{
    if (transfer == NULL)
        return;
    if (transfer->group != NULL)
        detach(transfer);
    if (transfer->web.curl != NULL)
        release_handle(transfer);
    buf_release(&transfer->response.body);
    free(transfer);
}
