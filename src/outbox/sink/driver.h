/* driver.h: the interface between the pool and the driver of each sink type. */
#ifndef HOOKONCE_SINK_DRIVER_H
#define HOOKONCE_SINK_DRIVER_H

#include "conf/known_secrets.h"
#include "http/web_multi.h"
#include "outbox/sink_pool.h"

struct sink_attempt {
    const struct conf_sink *sink;
    struct web_multi *web;               /* the pool's */
    struct known_secrets_cache *secrets; /* likewise */
    void *state;                         /* the driver's: state_size bytes, zeroed at the start */
    struct pollfd wakeup; /* what the driver waits for besides HTTP; fd -1: nothing */
    struct sink_result result;
};

struct sink_driver {
    size_t state_size;
    /* Returns NULL, or why nothing was started. */
    const char *(*start)(struct sink_attempt *attempt, const struct sink_message *message);
    /* Never blocks. Returns true when the attempt has ended and its result is set. */
    bool (*advance)(struct sink_attempt *attempt);
    /* Moves the end of the attempt's lease. May be NULL. */
    void (*renew)(struct sink_attempt *attempt, int64_t lease_until);
    /* Aborts the attempt if it is running. Also called after a failed start. */
    void (*release)(struct sink_attempt *attempt);
};

extern const struct sink_driver sink_http_driver, sink_exec_driver, sink_stdout_driver;

#endif
