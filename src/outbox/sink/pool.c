#include "outbox/sink_pool.h"

#include "common/clock.h"
#include "common/jsontext.h"
#include "driver.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

struct entry {
    struct entry *next;
    void *tag;
    const struct sink_driver *driver;
    bool ended;
    struct sink_attempt attempt;
    max_align_t state[];
};

struct sink_pool {
    struct web_multi *web;
    struct known_secrets_cache secrets;
    struct entry *entries; /* oldest first */
    struct pollfd watched;
};

static const struct sink_driver *const drivers[] = {
    [SINK_HTTP] = &sink_http_driver,
    [SINK_EXEC] = &sink_exec_driver,
    [SINK_STDOUT] = &sink_stdout_driver,
};

struct sink_pool *sink_pool_new(void)
{
    struct sink_pool *pool = calloc(1, sizeof(*pool));

    if (pool == NULL)
        return NULL;
    sink_pool_watch(pool, -1);
    pool->web = web_multi_new();
    if (pool->web != NULL)
        return pool;
    free(pool);
    return NULL;
}

/* Returns the link to the entry with a tag, or else the link at the end of the list. */
static struct entry **find(struct sink_pool *pool, const void *tag)
{
    struct entry **link = &pool->entries;

    while (*link != NULL && (*link)->tag != tag)
        link = &(*link)->next;
    return link;
}

static void remove_entry(struct entry **link)
{
    struct entry *e = *link;

    *link = e->next;
    e->driver->release(&e->attempt);
    free(e);
}

void sink_pool_free(struct sink_pool *pool)
{
    if (pool == NULL)
        return;
    while (pool->entries != NULL)
        remove_entry(&pool->entries);
    web_multi_free(pool->web);
    redactor_release(&pool->secrets.secrets);
    free(pool);
}

enum status sink_pool_start(struct sink_pool *pool, const struct conf_sink *sink,
                            const struct sink_message *message, void *tag)
{
    const struct sink_driver *driver = drivers[sink->type];
    struct entry *e = calloc(1, sizeof(*e) + driver->state_size);
    const char *error;

    if (e == NULL)
        return ST_NOMEM;
    e->tag = tag;
    e->driver = driver;
    e->attempt = (struct sink_attempt){.sink = sink,
                                       .web = pool->web,
                                       .secrets = &pool->secrets,
                                       .state = e->state,
                                       .wakeup.fd = -1};
    error = driver->start(&e->attempt, message);
    if (error != NULL)
        snprintf(e->attempt.result.error, SINK_ERROR_MAX, "cannot start: %s", error);
    e->ended = error != NULL || driver->advance(&e->attempt);
    *find(pool, NULL) = e;
    return ST_OK;
}

/* Output and responses may be in any encoding, or truncated; the database accepts only UTF-8. */
static void replace_invalid_utf8(char *text)
{
    size_t step;

    for (; *text != '\0'; text += step) {
        step = jsontext_utf8(text, strlen(text));
        if (step == 0) {
            *text = '?';
            step = 1;
        }
    }
}

/* Removes the oldest attempt that has ended, and returns its tag; NULL: there is none. */
static void *collect(struct sink_pool *pool, struct sink_result *result)
{
    struct entry **link = &pool->entries;
    void *tag;

    while (*link != NULL && !(*link)->ended)
        link = &(*link)->next;
    if (*link == NULL)
        return NULL;
    tag = (*link)->tag;
    *result = (*link)->attempt.result;
    replace_invalid_utf8(result->error);
    remove_entry(link);
    return tag;
}

/* Waits for activity, then advances every attempt. Call it only while none has ended. */
static void advance_all(struct sink_pool *pool, int timeout_ms)
{
    struct pollfd fds[WEB_WAIT_FDS_MAX];
    unsigned count = 0;

    if (pool->watched.fd >= 0)
        fds[count++] = pool->watched;
    for (const struct entry *e = pool->entries; e != NULL && count < ARRAY_LEN(fds); e = e->next) {
        if (e->attempt.wakeup.fd >= 0)
            fds[count++] = e->attempt.wakeup;
    }
    web_multi_wait(pool->web, fds, count, timeout_ms);
    for (struct entry *e = pool->entries; e != NULL; e = e->next)
        e->ended = e->driver->advance(&e->attempt);
}

static bool is_ready(struct pollfd watched)
{
    return watched.fd >= 0 && poll(&watched, 1, 0) > 0;
}

void *sink_pool_wait(struct sink_pool *pool, int timeout_ms, struct sink_result *result)
{
    int64_t until = clock_ms() + timeout_ms;
    void *tag = collect(pool, result);

    while (tag == NULL && pool->entries != NULL) {
        advance_all(pool, clock_left(until));
        tag = collect(pool, result);
        if (clock_left(until) == 0 || (tag == NULL && is_ready(pool->watched)))
            break;
    }
    return tag;
}

void sink_pool_watch(struct sink_pool *pool, int fd)
{
    pool->watched = (struct pollfd){.fd = fd, .events = POLLIN};
}

void sink_pool_renew(struct sink_pool *pool, const void *tag, int64_t lease_until)
{
    struct entry *e = *find(pool, tag);

    if (e != NULL && !e->ended && e->driver->renew != NULL)
        e->driver->renew(&e->attempt, lease_until);
}
