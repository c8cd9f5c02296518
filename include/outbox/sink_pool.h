/* sink_pool.h: sends messages to sinks without blocking: HTTP requests, commands, standard output.
 * Talks to no database. The caller may block between calls; that does not make a request time out.
 * An idle pool holds only open connections, so it may outlive a configuration, but not a fork.
 * A command's process group is killed at its timeout, at the end of its lease, and when the calling
 * process dies; the first two also while the caller is blocked or stopped. */
#ifndef HOOKONCE_SINK_POOL_H
#define HOOKONCE_SINK_POOL_H

#include "common/compiler.h"
#include "common/status.h"
#include "common/user.h"
#include "conf/conf.h"
#include "outbox/forward_key.h"
#include "outbox/sdk_report.h"
#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#define SINK_ERROR_MAX       512
#define SINK_DESTINATION_MAX 256

/* The home of the service's user, where the commands of exec sinks keep their caches and keys. */
#define SINK_SERVICE_HOME SERVICES_STATE "/home"

struct sink_pool;

/* What is sent. Needed only during sink_pool_start, which copies it. */
struct sink_message {
    bool probe; /* see route_url_probe; it uses only tenant, and its result has only a status */
    bool only_attempt; /* max_attempts is 1, so the request must not be repeated */
    const char *id;    /* the same in every attempt */
    const char *token; /* the lease's fencing token */
    const char *event_type;
    const char *aggregate_type;
    const char *aggregate_id;
    const void *body; /* any bytes */
    size_t len;
    /* The clock_ms() by which a command is killed unless sink_pool_renew moves it; 0: never. Count
     * from before the claim was sent, so that the command ends before the database's lease does. */
    int64_t lease_until;

    /* Forwards only, else NULL. */
    const char *event_id;  /* not NULL marks a forward */
    const char *key;       /* Hookonce-Key */
    const char *key_lines; /* from forward_key_sign; may be NULL */
    const char *tenant;    /* NULL unless the endpoint has tenants */
    /* "Name: value" lines, each ended by a line feed: Content-Type, User-Agent, Host, the
     * provider's headers and signature. The pool adds the Hookonce-* headers, the
     * sink's custom headers and, if the sink has a secret, a Standard Webhooks signature. */
    const char *headers;
    const char *query; /* URL-encoded and without "?", for the sink's URL or its command */
};

/* How an attempt ended. */
struct sink_result {
    bool delivered;
    enum forward_echo echo;   /* of a forward's key */
    struct sdk_report report; /* from HTTP with ECHO_KEY; else at most SDK_NO_ROLLBACK */
    bool failed_itself;       /* the receiver reported a failure, not a gateway or a timeout */
    bool gave_text;           /* the body is success_text, or lists one of the events */
    bool wrong_text;          /* the status is a success, but the body is not the expected text */
    bool excerpt_matches;     /* with wrong_text: its excerpt is, so only markup may differ */
    bool repeated;            /* the request went out twice, and the first got no response */
    bool seen;                /* if not delivered: the sink may have the message all the same */
    int retry_after;          /* seconds that the receiver asks to wait, 0 when it names none */
    bool throttles;           /* the receiver asks for a pause: HTTP 429, or a short Retry-After */
    bool unavailable;         /* a timeout, lost connection or gateway error, as in an outage */
    bool gone;                /* the receiver wants no more messages: HTTP 410 */
    const char *dead_reason;  /* the reason to dead-letter it at once, or NULL */
    char error[SINK_ERROR_MAX];    /* one line of UTF-8 */
    char response[SINK_ERROR_MAX]; /* likewise: the start of a successful response to a forward */

    /* For the history of attempts: */
    int status;                             /* the HTTP or exit status; 0: there was none */
    char destination[SINK_DESTINATION_MAX]; /* the URL without its secrets, in UTF-8; or "" */
};

/* Returns NULL without memory. Loads and opens nothing yet. */
struct sink_pool *sink_pool_new(void) MUST_CHECK;
/* Aborts the running attempts, whose sinks may have the message. Each command's process group has
 * been killed on return. NULL is legal. */
void sink_pool_free(struct sink_pool *pool);
SCOPED_POINTER(sink_pool, sink_pool_free);

/* Starts an attempt. tag is not NULL and unique in the pool; sink must outlive the attempt.
 * ST_NOMEM: nothing was started. Any other failure is a result of sink_pool_wait. */
enum status sink_pool_start(struct sink_pool *pool, const struct conf_sink *sink,
                            const struct sink_message *message, void *tag);

/* Advances all attempts until one has ended, for at most timeout_ms (0: does not block). Returns
 * its tag and fills result; NULL: none has ended. Call again with 0 to collect a batch. Returns at
 * once from an empty pool. A stop signal does not end the wait. */
void *sink_pool_wait(struct sink_pool *pool, int timeout_ms, struct sink_result *result) MUST_CHECK;

/* Makes sink_pool_wait also return when fd is readable; -1: no descriptor does. Never reads it. */
void sink_pool_watch(struct sink_pool *pool, int fd);

/* Moves an attempt's lease_until, after the database has renewed the lease. Unknown tags are
 * ignored. */
void sink_pool_renew(struct sink_pool *pool, const void *tag, int64_t lease_until);

/* Writes an HTTP sink's URL without credentials, query or tokens; leaves out unchanged if the URL
 * is malformed. tenant may be NULL. */
void sink_http_destination(const struct conf_sink *sink, const char *tenant,
                           char out[SINK_DESTINATION_MAX]);

#endif
