/* conf.h: the configuration, read once and then only looked at.
 * A file in INI form, or the environment alone (DATABASE_URL, STRIPE_WEBHOOK_SECRET). Tables have a
 * row for each key, which reads, checks and prints the key. A mistake is one message with the file,
 * the line and what to do. An endpoint or a sink keeps its own mistake (wrong), and the rest can be
 * used. Owns all texts; secrets are wiped by conf_free. Never talks to the database. */
#ifndef HOOKONCE_CONF_H
#define HOOKONCE_CONF_H

#include "common/buf.h"
#include "common/compiler.h"
#include "common/secret.h"
#include "common/status.h"
#include "conf/preset.h"
#include "conf/retry.h"
#include "provider/scheme.h"
#include <stdbool.h>
#include <stddef.h>

#define CONF_IDLE_POLL_MAX_MS 86400000

#define CONF_ENDPOINTS_MAX 64
#define CONF_SINKS_MAX     16
#define CONF_CHANNELS_MAX  8
#define CONF_PATTERNS_MAX  16
#define CONF_HEADERS_MAX   16
#define CONF_KEYS_MAX      112
#define CONF_ERROR_MAX     1024
#define CONF_NAME_MAX      40
#define CONF_PATH_MAX      1024
#define CONF_TENANT_MAX    64
#define CONF_ENDPOINT_MAX  (CONF_NAME_MAX + 1 + CONF_TENANT_MAX) /* SECTION/TENANT */

#define CONF_TENANT_PART "{tenant}"

/* A secret as the file has it: literal, env:NAME or file:PATH. */
struct conf_secret {
    const char *text;
    int line;
};

struct conf_secrets {
    int count;
    struct conf_secret of[SECRETS_MAX];
};

/* The key mode: what is committed before a delivery is answered. */
enum conf_mode {
    MODE_UNSET, /* while the file is read */
    MODE_SYNC,  /* receipt and effect */
    MODE_ASYNC, /* the receipt; a worker does the rest */
    MODE_AUTO   /* as sync within the deadline, else as async */
};

/* The key forward. */
struct conf_forwards {
    int count;
    struct conf_secret written[CONF_SINKS_MAX];    /* a sink's name, or a URL */
    const struct conf_sink *sinks[CONF_SINKS_MAX]; /* complete unless the endpoint is wrong */
};

struct conf_endpoint {
    const char *name;    /* the receipt's endpoint */
    const char *wrong;   /* why the endpoint cannot be used, with file and line; NULL: no mistake */
    const char *path;    /* "*" answers on every path; NULL: missing, which is a mistake */
    const char *section; /* the name without a tenant */
    bool has_tenants;    /* then only a tenant's copy of the section has secrets (tenant.h) */
    struct scheme_policy policy;
    size_t max_body; /* bytes */
    enum conf_mode mode;
    int deadline_ms; /* for the effect in mode auto */
    bool spools;     /* uses the spool, if there is one */

    struct conf_forwards forwards;
    bool builtin_handlers;

    /* How the provider takes answers (scheme.h): the file overrides the provider's row. */
    bool sends_once;
    int patience_ms;
    bool wants_401, wants_204;
    const char *reply; /* NULL: the outcome in JSON */
    int budget_ms;     /* the part of patience_ms for all work before the answer */

    struct retry retry;
    const char *recurring; /* types whose id can return as a new event; NULL or "off": none */
    int duplicate_window;  /* see conf_duplicate_window */

    const char *context; /* selection for request_context; NULL: the default */
    int livemode;        /* 1 or 0: applies only live or only test events; -1: both */
    const char *account; /* whose events are applied: "none", "any" or an account */
    const char *api; /* where hookonce reconcile asks the provider; NULL: at the usual address */
    const char *api_key; /* the key for hookonce reconcile; NULL: none */
    int line;            /* of the section */
    struct conf_secrets written, written_key, written_token, written_certificate;
    const struct preset *preset; /* NULL for provider hmac */
    struct scheme own; /* what the file says of the provider; with hmac, the whole scheme */
    struct scheme row; /* the provider's row, changed by own */
    /* The line of each key in the file, in the tables' order; 0: absent. A preset's keys have the
     * line of provider. */
    int lines[CONF_KEYS_MAX];
};

/* Event types or aggregate types, which may end in *. An empty list means all. */
struct conf_patterns {
    int count;
    const char *of[CONF_PATTERNS_MAX];
};

/* The key when. Patterns of the same place are alternatives, and every place must match. */
struct conf_conditions {
    int count;
    struct {
        const char *place, *pattern;
    } of[CONF_PATTERNS_MAX];
};

#define CONF_ORDER_ALL "all" /* the key order: all events are one sequence */

enum conf_sink_type { SINK_UNSET, SINK_HTTP, SINK_EXEC, SINK_STDOUT };

/* A custom request header of an HTTP sink. */
struct conf_header {
    const char *name;
    const char *value; /* NULL if secrets were not read */
    struct conf_secret written;
};

/* Where outbox messages go. */
struct conf_sink {
    const char *name;
    const char *wrong; /* as in struct conf_endpoint */
    enum conf_sink_type type;
    struct scheme_policy policy; /* for http: the url to call, secrets (the first signs) */
    const char *command;         /* for exec */
    int timeout_ms;
    int concurrency;           /* most attempts in flight in one process */
    const char *success_codes; /* for conf_sink_succeeds; NULL: 2xx */
    struct conf_header headers[CONF_HEADERS_MAX];
    int header_count;
    /* Seconds for which the receiver remembers a message's id; later only a person may send the
     * message again. 0: no limit. */
    long window;
    struct conf_patterns event_types, aggregate_types;
    struct conf_secret url; /* as the file has it */
    struct conf_secrets written;
    int line;
    int lines[CONF_KEYS_MAX];

    /* The endpoint whose events the sink receives, and nothing else; NULL: it receives messages. */
    const struct conf_endpoint *forwarded;
    bool implicit; /* has no section: created by forward = URL, or for an alert channel */
    struct conf_conditions when;
    const char *order; /* a place, or CONF_ORDER_ALL; NULL: any order */
    bool latest, once;
};

struct conf_spool {
    const char *written; /* as the file has it */
    const char *path;    /* absolute; NULL: no spool */
    size_t max_files;
    size_t max_size, min_free; /* bytes */
};

enum conf_channel_type { CHANNEL_EMAIL, CHANNEL_WEBHOOK, CHANNEL_COMMAND, CHANNEL_HEARTBEAT };

/* A value of [alerts]. One that cannot be read disables only its channel. */
struct conf_alert_value {
    struct conf_secret written; /* text NULL: the key is absent */
    const char *text;           /* NULL: absent, or error says why */
    const char *error;
};

struct conf_channel {
    enum conf_channel_type type;
    char name[24];                  /* "webhook", "webhook2" */
    struct conf_alert_value target; /* an address, a URL or a command */
};

/* The section [alerts]. Its valid keys are usable despite any other error in the file. */
struct conf_alerts {
    int line;          /* 0: there is no such section */
    const char *wrong; /* as in struct conf_endpoint */
    int count;
    struct conf_channel channels[CONF_CHANNELS_MAX];
    struct conf_alert_value smtp;
    const char *sendmail, *from, *name, *dashboard;
    const char *state; /* an absolute directory */
    int critical_only;
    int flap_window; /* seconds */
    int timeout_ms;
    bool details, via_healthz;
    int lines[CONF_KEYS_MAX];
};

struct conf {
    /* Names of people who may change things on the page, with blanks or commas between; NULL:
     * nobody. */
    const char *page_operators;
    const char *source; /* the file, or "the environment" */
    const char *site;   /* its name in a directory of sites; NULL: not read from one */
    const char *notes;  /* lines of the file that do not count, as comments; NULL: none */
    const char *database;
    struct conf_secret written_database; /* env:NAME or file:PATH, if the file has that */
    bool holds_secret;  /* the file holds a secret itself, so nobody else may read the file */
    const char *schema; /* of hookonce's tables; NULL: the search_path leads there */
    struct conf_spool spool;
    struct conf_alerts alerts;
    bool healthz;
    bool confine;        /* the responder gives up rights (confine.h) */
    bool prepare;        /* off: a pooler before the database loses prepared statements */
    const char *log;     /* "syslog", "stderr" or a file; NULL: failures alone, to stderr */
    int idle_poll_ms;    /* longest pause of an idle process, without a session; 0: off */
    int drain_ms;        /* how long to work what waits, after an answer; 0: off */
    const char *unknown; /* the mistake in a section that is neither endpoint nor sink */
    int lines[CONF_KEYS_MAX];
    int count;
    struct conf_endpoint endpoints[CONF_ENDPOINTS_MAX];
    int sink_count;
    struct conf_sink sinks[CONF_SINKS_MAX];
    struct conf_text *texts;         /* all texts that the configuration points to */
    bool starved;                    /* something is missing for want of memory, not by mistake */
    struct conf_file *files;         /* from which the configuration was read */
    struct conf_variable *variables; /* read as env:NAME, for conf_fits */
    struct tenant *tenants;          /* opened by tenant_endpoint */
};

/* Which secrets are read. A crontab and a shell lack variables that the web server sets. */
enum conf_need { CONF_ALL_SECRETS, CONF_SINKS_SECRETS, CONF_NO_SECRETS };

/* Where variables come from: first the request's parameters, then the process's environment. A
 * client can only make names that begin with HTTP_. */
struct conf_lookup {
    const char *(*param)(void *io, const char *name); /* NULL: the environment alone */
    void *io;
    enum conf_need need;
};

/* A secret may be given as a reference: file:PATH or env:NAME. These return the PATH (without
 * leading spaces) or the NAME, as a pointer into written; NULL for any other value, and for NULL.
 */
const char *conf_file_of(const char *written) MUST_CHECK;
const char *conf_env_of(const char *written) MUST_CHECK;

/* Returns a variable, NULL when absent or empty. */
const char *conf_variable(const struct conf_lookup *lookup, const char *name);

/* Finds the configuration's file: HOOKONCE_CONF, ~/.hookonce.conf of the effective user, or
 * /etc/hookonce.conf. path is "" when there is none: then the environment alone decides. */
void conf_find(const struct conf_lookup *lookup, char path[CONF_PATH_MAX]);

/* Reads path ("": the environment) into *out, to be freed by conf_free. After ST_CONF error holds
 * "FILE:LINE: what is wrong; what to do", and *out holds what could be read, such as the log. After
 * ST_OK single endpoints and sinks may still have mistakes: see conf_wrong. */
enum status conf_load(const char *path, const struct conf_lookup *lookup, struct conf **out,
                      char error[CONF_ERROR_MAX]) MUST_CHECK;
/* Reads a connection string alone, as the key database takes it, also env:NAME and file:PATH. *out
 * is NULL after a failure; error as in conf_load. */
enum status conf_database(const char *written, const struct conf_lookup *lookup, struct conf **out,
                          char error[CONF_ERROR_MAX]) MUST_CHECK;
/* Makes the configuration of one provider: an endpoint without a secret, as preset_section writes
 * it. *out and error as in conf_load. */
enum status conf_provider(const struct preset *preset, struct conf **out,
                          char error[CONF_ERROR_MAX]) MUST_CHECK;
void conf_free(struct conf *conf);
/* Returns whether a file of the configuration has changed, files of secrets included. */
bool conf_changed(const struct conf *conf) MUST_CHECK;
/* Returns whether a request has the variables with which the configuration was read (env:NAME). */
bool conf_fits(const struct conf *conf, const struct conf_lookup *lookup) MUST_CHECK;
/* Returns the n-th mistake in a section, from 0; NULL behind the last. */
const char *conf_wrong(const struct conf *conf, int n) MUST_CHECK;
/* Returns whether a name has only letters, digits, - and _, and so can stand in a log line and a
 * command. most: bytes that the name may have. */
bool conf_plain_name(const char *name, size_t most) MUST_CHECK;
/* Returns whether one of the endpoint's secrets is in this file, however its path is written. */
bool conf_reads_secret(const struct conf_endpoint *e, const char *real_path) MUST_CHECK;
/* Checks the file:PATH values of an endpoint or sink without reading them. Returns false, with the
 * reason in error, if a file is missing, empty or world-readable. */
bool conf_endpoint_files_ok(const struct conf_endpoint *e, char error[CONF_ERROR_MAX]) MUST_CHECK;
bool conf_sink_files_ok(const struct conf_sink *sink, char error[CONF_ERROR_MAX]) MUST_CHECK;
/* Returns the mistake in a sink, or in a section that may be a sink; NULL: none. After a mistake no
 * message may be sent: it would count as delivered to all sinks. */
const char *conf_wrong_sink(const struct conf *conf) MUST_CHECK;

/* Returns the endpoint that answers on a path, a final slash aside; NULL when there is none. An
 * unknown path may belong to an endpoint whose path is missing by mistake: then returns that
 * endpoint. A fixed segment wins over {tenant} and {secret}, from left to right. */
const struct conf_endpoint *conf_route(const struct conf *conf, const char *path);
/* Returns whether conf_route found an endpoint by the endpoint's own path: false for NULL, and for
 * an endpoint that answers on any path. */
bool conf_has_path(const struct conf_endpoint *endpoint);
/* Returns the endpoint to which a URL leads, NULL when there is none. The web server may cut the
 * path, so the longest end of the path that is an endpoint's counts. */
const struct conf_endpoint *conf_route_url(const struct conf *conf, const char *url);
/* Returns the end of the URL that decides conf_route_url; NULL if that is no endpoint's path. */
const char *conf_url_path(const struct conf *conf, const char *url);
/* Returns whether a URL leads to an endpoint, which may be a tenant's. */
bool conf_url_reaches(const struct conf *conf, const char *url,
                      const struct conf_endpoint *endpoint) MUST_CHECK;
/* Returns whether a path may hold an endpoint's secret: then no log may show paths. */
bool conf_hides_paths(const struct conf *conf) MUST_CHECK;
/* Returns whether an endpoint that the database knows was taken out of the configuration: nobody
 * sends there any more. True also for a tenant whose file is gone. False for conf NULL. */
bool conf_lacks(const struct conf *conf, const char *endpoint) MUST_CHECK;
/* Returns the endpoint with a name, NULL when there is none. For SECTION/TENANT returns the
 * section, whose settings are the tenant's, whether or not the tenant exists. */
const struct conf_endpoint *conf_endpoint(const struct conf *conf, const char *name);

/* Returns whether the file, or the endpoint's preset, has a key. */
bool conf_given(const struct conf_endpoint *e, const char *key) MUST_CHECK;
/* Returns whether the id of a type (NULL: of some type) can return as a new event. */
bool conf_recurs(const struct conf_endpoint *e, const char *type) MUST_CHECK;
/* Returns the seconds after its first delivery for which such an id is a duplicate. */
int conf_duplicate_window(const struct conf_endpoint *e) MUST_CHECK;
/* Returns the HTTP status to send: for a 5xx that the provider would not retry, one that it does.
 */
int conf_failure_code(const struct conf_endpoint *e, int code) MUST_CHECK;
/* Returns whether the provider retries for long enough to bridge a database outage. */
bool conf_outlasts_outage(const struct conf_endpoint *e) MUST_CHECK;

/* Returns whether there is a spool, and an endpoint that uses it. */
bool conf_spools(const struct conf *conf) MUST_CHECK;
/* Returns whether two configurations can use the same database session. */
bool conf_same_session(const struct conf *a, const struct conf *b) MUST_CHECK;

/* Returns why a channel's settings could not be read; NULL: they were. */
const char *conf_channel_error(const struct conf_alerts *alerts,
                               const struct conf_channel *channel);
/* Returns whether a channel runs sendmail or a command. */
bool conf_alerts_run_programs(const struct conf_alerts *alerts) MUST_CHECK;

bool conf_has_sink(const struct conf *conf, enum conf_sink_type type);
/* Returns whether a usable endpoint forwards events of the type, leaving the key when aside. */
bool conf_forwards_type(const struct conf_endpoint *endpoint, const char *event_type) MUST_CHECK;
/* Returns whether a sink takes a message of these types and does not have the message yet. had:
 * names of the sinks that have the message, with blanks between. */
bool conf_sink_takes(const struct conf_sink *sink, const char *aggregate_type,
                     const char *event_type, const char *had);
/* Returns whether an HTTP status code means that the sink has the message. */
bool conf_sink_succeeds(const struct conf_sink *sink, int code) MUST_CHECK;
/* Returns whether an HTTP sink's URL is treated as a secret as a whole. */
bool conf_sink_url_is_secret(const struct conf_sink *sink) MUST_CHECK;

/* Reads a time such as 200ms, 50s, 5m, 3h, 30d, 2 weeks or 1d 4h, in milliseconds; at most 1000
 * days. */
bool conf_time(const char *text, long *ms) MUST_CHECK;
/* Returns whether a text begins with http:// or https://. */
bool conf_is_url(const char *text) MUST_CHECK;

/* Prints the effective configuration in the file's own form, secrets masked. */
void conf_print(struct conf *conf, struct buf *out);
/* Returns a mode as the key mode spells it. */
const char *conf_mode_name(enum conf_mode mode);
/* Adds what a key is for, in each section that has the key; "keys": all keys. Returns false for an
 * unknown key. */
bool conf_explain(const char *name, struct buf *out) MUST_CHECK;

#endif
