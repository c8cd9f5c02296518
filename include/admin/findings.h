/* findings.h: the list of problems, which health.h computes and every view only renders.
 * "Add a finding" in src/contributing.md lists what a new code needs. Times are in seconds
 * since 1970; 0 is unknown. */
#ifndef HOOKONCE_ADMIN_FINDINGS_H
#define HOOKONCE_ADMIN_FINDINGS_H

#include "common/text.h"
#include "conf/conf.h"

#define FINDINGS_SHOWN     20  /* at most, in output for people */
#define FINDINGS_PER_RULE  200 /* the LIMIT of the queries for causes and reasons */
#define FINDING_DETAIL_MAX 2048
#define FINDING_LINE_MAX   4096

enum severity {
    SEVERITY_OK, /* a notice: listed, but below its threshold */
    SEVERITY_WARNING,
    SEVERITY_CRITICAL,
};

enum finding_code {
    FINDING_CONFIG_UNUSABLE,
    FINDING_CONFIG_SECTION,
    FINDING_CONFIG_OUTDATED,
    FINDING_SECRET_FILE,
    FINDING_SECRET_EMPTY,
    FINDING_SECRET_PLACEHOLDER,
    FINDING_DATABASE_UNAVAILABLE,
    FINDING_CHECK_SLOW,
    FINDING_SCHEMA_UNUSABLE,
    FINDING_SCHEMA_OUTDATED,
    FINDING_STANDBY_UNSAFE,
    FINDING_SERVER_SETTING,
    FINDING_TABLES_EXPOSED,
    FINDING_ONCE_SHADOWED,
    FINDING_PURGE_OVERDUE,
    FINDING_BACKUP_FAILING,
    FINDING_CHECK_INCOMPLETE,
    FINDING_RESPONDER_DOWN,
    FINDING_WORKER_DOWN,
    FINDING_DISPATCHER_DOWN,
    FINDING_CRON_MISSING,
    FINDING_ATTEMPTS_KILLED,
    FINDING_HANDLER_MISSING,
    FINDING_HANDLER_RENAMED,
    FINDING_DELIVERIES_FAILED,
    FINDING_DELIVERIES_REJECTED,
    FINDING_DELIVERIES_MISROUTED,
    FINDING_RULE_FAILING,
    FINDING_URL_FAILING,
    FINDING_RESPONSES_SLOW,
    FINDING_ENDPOINT_SILENT,
    FINDING_ENDPOINT_GAP,
    FINDING_ENDPOINT_PAUSED,
    FINDING_EVENTS_FILTERED,
    FINDING_EVENTS_OVERDUE,
    FINDING_EVENTS_RETRYING,
    FINDING_EVENTS_DEAD,
    FINDING_EVENTS_THIN,
    FINDING_SNAPSHOTS_MISSING,
    FINDING_EVENTS_UNIDENTIFIED,
    FINDING_VARIANTS_PENDING,
    FINDING_REVIEWS_OPEN,
    FINDING_MESSAGES_OVERDUE,
    FINDING_MESSAGES_RETRYING,
    FINDING_MESSAGES_DEAD,
    FINDING_MESSAGES_UNROUTED,
    FINDING_FORWARD_MISSING,
    FINDING_FILTER_UNMATCHED,
    FINDING_HANDLER_UNMATCHED,
    FINDING_PATH_UNMATCHED,
    FINDING_FORWARDS_ORPHANED,
    FINDING_MESSAGES_ORPHANED,
    FINDING_SINK_PAUSED,
    FINDING_SINK_GONE,
    FINDING_ROTATION_UNFINISHED,
    FINDING_LIBRARY_OUTDATED,
    FINDING_REPEATABLE_READ,
    FINDING_NO_ROLLBACK,
    FINDING_SPOOL_UNUSABLE,
    FINDING_SPOOL_FAILING,
    FINDING_SPOOL_BACKLOG,
    FINDING_ALERTS_FAILING,
    FINDING_ALERTS_STALE,
    FINDING_ARCHIVE_OUTDATED,
    FINDING_CRON_ERROR,
    FINDING_CODES
};

/* The evidence for a finding, where the table of admin/health/symptoms.c must tell apart the rules
 * that raise one code. No view shows it. */
enum finding_basis {
    BASIS_PLAIN,       /* none of the following */
    BASIS_RESPONSES,   /* counted responses, rather than a list of the missing events */
    BASIS_SIZES,       /* the same, for requests that were too large */
    BASIS_THRESHOLD,   /* the number of rejections alone */
    BASIS_PAST,        /* rejections that have ended */
    BASIS_HISTORY,     /* the traffic of earlier weeks */
    BASIS_BACKLOG,     /* all unsent messages */
    BASIS_PENDING,     /* those that only wait for their turn */
    BASIS_TYPO,        /* one mistyped type */
    BASIS_CONDITION,   /* one condition of a "when" */
    BASIS_KEY_PATH,    /* a path of the key id or type */
    BASIS_NEW_FORWARD, /* a forward that has had no event */
    BASIS_CORRECTION,  /* a comparison of stored events with the current settings */
    BASIS_LAPSE,       /* a comparison with earlier events of the same type */
    BASIS_UNREACHED,   /* events that reached nothing, but that something would take now */
    BASIS_UNWANTED,    /* events that nothing would take now either */
    BASIS_ANY          /* only in that table */
};

enum remedy {
    REMEDY_NONE,
    REMEDY_DOCTOR, /* the fix is outside hookonce; doctor verifies it */
    REMEDY_CONFIG,
    REMEDY_ALERTS,
    REMEDY_BACKUP,
    REMEDY_MIGRATE,
    REMEDY_HANDLERS,
    REMEDY_REJECTED,
    REMEDY_RESPONSE_TIMES,
    REMEDY_WORKER,
    REMEDY_DISPATCH,
    REMEDY_RECONCILE,
    REMEDY_RETRY,
    REMEDY_RETRY_FORWARDS,
    REMEDY_RETRY_IGNORED,
    REMEDY_RETRY_FILTERED,
    REMEDY_SKIP,
    REMEDY_SKIP_FORWARDS,
    REMEDY_SKIP_IGNORED,
    REMEDY_SKIP_FILTERED,
    REMEDY_SKIP_UNVERIFIED,
    REMEDY_SKIP_OVERSIZED,
    REMEDY_REVIEW,
    REMEDY_VARIANTS,
    REMEDY_OUTBOX_RETRY,
    REMEDY_OUTBOX_SKIP,
    REMEDY_OUTBOX_UNROUTED,
    REMEDY_RESUME,
    REMEDY_RESUME_ENDPOINT,
    REMEDY_RESUME_RESTORED,
    REMEDY_FORWARD,
    REMEDY_FORWARD_SKIP,
    REMEDY_SINK_SKIP,
    REMEDY_SINK_REPLAY,
    REMEDIES
};

struct finding_kind {
    const char *code;
    const char *state; /* follows the count: "3 failed" */
    const char *check; /* the check under which doctor lists it; NULL: the subject */
    enum remedy remedy;
    const char *advice;
    const char *label;          /* replaces state in prose; may be NULL */
    const char *check_label;    /* replaces both in the line of status --check; may be NULL */
    const char *browser_advice; /* replaces advice that needs a shell; may be NULL */
};
extern const struct finding_kind finding_kinds[FINDING_CODES];

/* Texts are untrusted. The pointers belong to the struct health or the configuration. */
struct finding {
    enum finding_code code;
    enum finding_basis basis;
    enum severity severity;
    bool test;           /* about test events alone: its severity is always SEVERITY_OK */
    const char *subject; /* an endpoint, a sink, or a part such as "outbox" */
    const char *check;   /* replaces that of the code; may be NULL */
    int64_t since, latest;
    int64_t count; /* 0: nothing to count */
    char detail[FINDING_DETAIL_MAX];
    const char *event_type; /* NULL: none, or several */

    /* For a finding about forwards. Scripts match the subject, so that stays "outbox" or the sink.
     */
    const char *sink;                     /* else NULL */
    char endpoint[CONF_ENDPOINT_MAX + 1]; /* whose forwards they are; else, or if unknown, "" */

    /* For a finding about a sink that no endpoint forwards to. */
    const char *meant_endpoint; /* whose events it seems to be meant for; else NULL */
    bool meant_unrouted;        /* it seems to be meant for messages that no sink has taken */

    const char *advice;             /* what to do before the remedy; only findings_add reads it */
    bool lacks_api_key;             /* reconcile is advised, but api_key is not set */
    bool needs_resend;              /* the remedy does not recover the events */
    char steps[FINDING_DETAIL_MAX]; /* the three above as one text; set by findings_add */
    enum remedy remedy, alternative;
    const char *cause;       /* for --cause */
    const char *reason;      /* for --reason */
    int64_t remedy_since;    /* for --since, or reconcile's --from */
    const char *skip_type;   /* limits REMEDY_SKIP_IGNORED to one of the types; may be NULL */
    int64_t skip_count;      /* of the events with that type */
    const char *fingerprint; /* of the counted rows (selection.h); may be NULL */
};

/* The most severe first, then the oldest. A zeroed struct is empty. */
struct findings {
    struct finding *of;
    int count, capacity;
    enum severity verdict; /* the highest severity */
    bool truncated;        /* findings with a cause or reason may be missing */
    bool starved;          /* a finding is missing for lack of memory */
};

/* Adds a copy with the formatted detail. Advice and remedy default to those of the code. */
void findings_add(struct findings *list, const struct finding *finding, const char *format, ...)
    PRINTF_LIKE(3, 4);
/* Returns the first match, or NULL. subject NULL: any. */
const struct finding *findings_find(const struct findings *list, enum finding_code code,
                                    const char *subject);
/* Returns whether a filter on a subject selects the finding; NULL selects all. A section selects
 * its tenants' findings, and a tenant those of its whole section, which may be about its events. An
 * endpoint also selects the findings about its forwards. */
bool finding_concerns(const struct finding *finding, const char *subject) MUST_CHECK;
void findings_release(struct findings *list);

/* Returns a phrase such as "forwards are failing" if real work fails, however briefly; else NULL.
 * No view may then call the site healthy. subject: as for finding_concerns. */
const char *findings_failing(const struct findings *list, const char *subject);
/* The words for people: "failing" and "notice" replace the "ok" that programs get. */
const char *findings_verdict(const struct findings *list);
const char *finding_severity(const struct finding *finding);

const char *severity_name(enum severity severity);
/* Returns what people are told that the finding is about: for forwards, never the outbox. */
const char *finding_name(const struct finding *finding);
/* Writes the forward that a finding is about, as NAME or NAME/TENANT. Returns out; NULL if none. */
const char *finding_forward(const struct finding *finding, char out[CONF_ENDPOINT_MAX + 1]);
/* Writes "billing: 3 failed (detail)", safe for a terminal. Returns out. */
const char *finding_summary(const struct finding *finding, char out[FINDING_LINE_MAX]);
/* The same for the line of status --check, which has the states' names for scripts. */
const char *finding_check_summary(const struct finding *finding, char out[FINDING_LINE_MAX]);
/* What narrows a remedy to the finding's events, in its command and its button alike. */
struct remedy_scope {
    const char *type;     /* NULL: any */
    int64_t since, until; /* seconds, for finding_time; 0: no limit */
};
struct remedy_scope finding_scope(const struct finding *finding, enum remedy remedy);
/* Writes the arguments of hookonce, quoted for a shell. Returns out; NULL for REMEDY_NONE. */
const char *finding_command(const struct finding *finding, enum remedy remedy,
                            char out[FINDING_LINE_MAX]);
/* Writes 2026-12-16T17:07:51Z. Returns out; NULL for an unknown time. */
const char *finding_time(int64_t seconds, char out[TEXT_TIME_MAX]);

/* Returns the word that follows the count: "3 dead-lettered". */
const char *finding_label(const struct finding *finding);

#endif
