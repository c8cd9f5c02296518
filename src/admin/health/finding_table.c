#include "admin/findings.h"

/* Codes and states appear in JSON, and do not change. */
const struct finding_kind finding_kinds[FINDING_CODES] = {
    [FINDING_CONFIG_UNUSABLE] = {"config_unusable", "unusable", "configuration", REMEDY_CONFIG,
                                 "correct the configuration"},
    [FINDING_CONFIG_SECTION] = {"config_section", "unusable", NULL, REMEDY_CONFIG,
                                "correct this section of the configuration"},
    [FINDING_CONFIG_OUTDATED] =
        {"config_outdated", "outdated", "configuration", REMEDY_CONFIG,
         "correct the error; if the process lacks a variable or an option, restart it with that"},
    [FINDING_SECRET_FILE] =
        {"secret_file", "unusable", NULL, REMEDY_CONFIG,
         "restore the file, or correct its path; it needs mode 640 and the responder's group, "
         "or mode 600 and the responder's user as its owner"},
    [FINDING_SECRET_EMPTY] = {"secret_empty", "unusable", NULL, REMEDY_CONFIG,
                              "fill in the value, or remove the line if it is not needed"},
    [FINDING_SECRET_PLACEHOLDER] =
        {"secret_placeholder", "unusable", NULL, REMEDY_CONFIG,
         "set the real secret, then recover the events that were rejected"},
    [FINDING_DATABASE_UNAVAILABLE] =
        {"database_unavailable", "unavailable", "database", REMEDY_DOCTOR,
         "check that PostgreSQL is running and the database setting is correct"},
    [FINDING_CHECK_SLOW] =
        {"check_slow", "slow", "database", REMEDY_DOCTOR,
         "look for locks and long queries in pg_stat_activity; with a large backlog, allow more time: hookonce status --timeout 300",
         .browser_advice =
             "have the database checked for locks and long queries, then reload this page"},
    [FINDING_SCHEMA_UNUSABLE] =
        {"schema_unusable", "unusable", "database", REMEDY_MIGRATE,
         "create the tables, and grant the role its privileges with db/roles.sql",
         .browser_advice = "create the tables, or have their owner grant the privileges"},
    [FINDING_SCHEMA_OUTDATED] = {"schema_outdated", "outdated", "inbox", REMEDY_MIGRATE,
                                 "migrate as the owner of the tables"},
    [FINDING_STANDBY_UNSAFE] = {"standby_unsafe", "unsafe", "database", REMEDY_DOCTOR,
                                "name only standbys in synchronous_standby_names; with Patroni, "
                                "restore a standby, and stop that client until then"},
    [FINDING_SERVER_SETTING] = {"server_setting", "unsafe", "settings", REMEDY_DOCTOR, ""},
    [FINDING_TABLES_EXPOSED] = {"tables_exposed", "exposed", "rights", REMEDY_DOCTOR, ""},
    [FINDING_ONCE_SHADOWED] = {"once_shadowed", "shadowed", "hookonce_once", REMEDY_DOCTOR, ""},
    [FINDING_PURGE_OVERDUE] =
        {"purge_overdue", "overdue", "purge", REMEDY_DOCTOR,
         "run hookonce purge daily from cron or hookonce-purge.timer; a longer keep_payloads keeps them",
         .browser_advice = "have the daily purge scheduled, or its retention raised"},
    [FINDING_BACKUP_FAILING] =
        {"backup_failing", "failing", "backup", REMEDY_BACKUP,
         "correct any error, then enable the backup again, which restarts its schedule and dumps at once",
         .browser_advice =
             "have the server's administrator correct this, and enable the backup again"},
    [FINDING_CHECK_INCOMPLETE] = {"check_incomplete", "unchecked", NULL, REMEDY_DOCTOR,
                                  "connect to the primary, or promote this server"},
    [FINDING_RESPONDER_DOWN] = {"responder_down", "down", "inbox", REMEDY_DOCTOR,
                                "run the checks to see which service has stopped, and start it"},
    [FINDING_WORKER_DOWN] = {"worker_down", "down", "inbox", REMEDY_WORKER,
                             "start the worker's service, or replace it with a cron job"},
    [FINDING_DISPATCHER_DOWN] = {"dispatcher_down", "down", "outbox", REMEDY_DISPATCH,
                                 "start the dispatcher's service, or replace it with a cron job"},
    [FINDING_CRON_MISSING] =
        {"cron_missing", "missing", "cron", REMEDY_WORKER,
         "add the cron job, at least hourly, or look in its log for why it fails; or start the worker's and dispatcher's services"},
    [FINDING_ATTEMPTS_KILLED] =
        {"attempts_killed", "killed", "processes", REMEDY_DOCTOR,
         "find out what ends the worker, dispatcher or cron job, such as a limit on memory or run time"},
    [FINDING_HANDLER_MISSING] =
        {"handler_missing", "missing", "handlers", REMEDY_HANDLERS,
         "create the function again, or delete its row in webhook_handlers"},
    [FINDING_HANDLER_RENAMED] = {"handler_renamed", "renamed", "handlers", REMEDY_HANDLERS,
                                 "put the function's new name into webhook_handlers"},
    [FINDING_DELIVERIES_FAILED] =
        {"deliveries_failed", "failed", "inbox", REMEDY_DOCTOR,
         "fix the error, then have the provider resend the events that it does not retry"},
    [FINDING_DELIVERIES_REJECTED] = {"deliveries_rejected", "refused", "inbox", REMEDY_CONFIG,
                                     "compare the endpoint's settings with the provider's",
                                     .label = "rejected", .check_label = "refused"},
    [FINDING_DELIVERIES_MISROUTED] = {"deliveries_misrouted", "misrouted", "inbox", REMEDY_CONFIG,
                                      "correct the URL at the provider, or the endpoint's path"},
    [FINDING_RULE_FAILING] =
        {"rule_failing", "failing", "rule", REMEDY_DOCTOR,
         "after the repair, give doctor the route's URL, or check the rule on the dashboard's Setup page",
         .browser_advice = "after the repair, check the rule on the Setup page"},
    [FINDING_URL_FAILING] =
        {"url_failing", "failing", "route", REMEDY_DOCTOR,
         "exempt the URL from the site's password, redirects and firewall, or, if the site has moved, change the URL both at the provider and in base_url; then recover the events that the provider has given up"},
    [FINDING_RESPONSES_SLOW] =
        {"responses_slow", "slow", "inbox", REMEDY_RESPONSE_TIMES,
         "check the load of the server, and the database's load, locks and connection time"},
    [FINDING_ENDPOINT_SILENT] =
        {"endpoint_silent", "silent", "inbox", REMEDY_DOCTOR,
         "check that the provider has the webhook enabled, and recover the missed events; if this finding remains after that, only a delivery from the provider ends it"},
    [FINDING_ENDPOINT_GAP] = {"endpoint_gap", "gap", "inbox", REMEDY_RECONCILE,
                              "deliveries have resumed; fetch the events that were missed"},
    [FINDING_ENDPOINT_PAUSED] = {"endpoint_paused", "held", NULL, REMEDY_RESUME_ENDPOINT,
                                 "resume the endpoint when its events can be applied"},
    [FINDING_EVENTS_FILTERED] =
        {"events_filtered", "ignored", NULL, REMEDY_RETRY_FILTERED,
         "correct the endpoint's livemode or account key, then retry the events"},
    [FINDING_EVENTS_OVERDUE] =
        {"events_overdue", "overdue", "inbox", REMEDY_WORKER,
         "run hookonce worker from systemd or cron, with enough --jobs",
         .browser_advice = "have the worker's service or cron job started, or given more jobs"},
    [FINDING_EVENTS_RETRYING] = {"events_retrying", "tried again", "inbox", REMEDY_RETRY,
                                 "fix the error; retry to skip the backoff", .label = "retrying"},
    [FINDING_EVENTS_DEAD] = {"events_dead", "at rest", "inbox", REMEDY_RETRY,
                             "fix the error, then retry the dead letters",
                             .label = "dead-lettered"},
    [FINDING_EVENTS_THIN] = {"events_thin", "at rest", "inbox", REMEDY_RECONCILE,
                             "fetch their objects from the provider, which needs api_key",
                             .label = "dead-lettered"},
    [FINDING_SNAPSHOTS_MISSING] =
        {"snapshots_missing", "ignored", NULL, REMEDY_RECONCILE,
         "in Stripe, send these events to a destination with the payload style Snapshot, and add its secret; then fetch the missed snapshots"},
    [FINDING_EVENTS_UNIDENTIFIED] =
        {"events_unidentified", "open", "reviews", REMEDY_REVIEW,
         "check the endpoint's id and type keys, then resolve the review"},
    [FINDING_VARIANTS_PENDING] =
        {"variants_pending", "open", "reviews", REMEDY_VARIANTS,
         "apply the variants that are separate events, or whose stored API version the application has ignored; then resolve the review"},
    [FINDING_REVIEWS_OPEN] = {"reviews_open", "open", "reviews", REMEDY_REVIEW,
                              "check each event, then resolve its review"},
    [FINDING_MESSAGES_OVERDUE] = {"messages_overdue", "overdue", "outbox", REMEDY_DISPATCH,
                                  "run hookonce dispatch from systemd or cron",
                                  .browser_advice =
                                      "have the dispatcher's service or cron job started"},
    [FINDING_MESSAGES_RETRYING] =
        {"messages_retrying", "unsent", "outbox", REMEDY_OUTBOX_RETRY,
         "fix the receiver; hookonce retries by itself, or you can retry now", .label = "retrying",
         .check_label = "unsent", .browser_advice = "fix the receiver; hookonce retries by itself"},
    [FINDING_MESSAGES_DEAD] = {"messages_dead", "unsent", "outbox", REMEDY_OUTBOX_RETRY,
                               "fix the receiver, then retry the dead letters",
                               .label = "dead-lettered", .check_label = "unsent"},
    [FINDING_MESSAGES_UNROUTED] =
        {"messages_unrouted", "unrouted", "outbox", REMEDY_OUTBOX_UNROUTED,
         "add a sink for their type if there is none. A new sink gets only those of the last day, so replay the older ones to it, or skip them, as the guide outbox.md describes"},
    [FINDING_FORWARD_MISSING] = {"forward_missing", "ignored", NULL, REMEDY_FORWARD,
                                 "add the forward key, then forward the missed events"},
    [FINDING_FILTER_UNMATCHED] = {"filter_unmatched", "unmatched", NULL, REMEDY_FORWARD,
                                  "correct the forward's filter, then backfill the forward"},
    [FINDING_HANDLER_UNMATCHED] = {"handler_unmatched", "unmatched", NULL, REMEDY_RETRY_IGNORED,
                                   "correct the row in webhook_handlers, then retry the events"},
    [FINDING_PATH_UNMATCHED] = {"path_unmatched", "unmatched", NULL, REMEDY_CONFIG,
                                "compare the path with a stored event, and correct it; "
                                "a list of different values needs an index"},
    [FINDING_FORWARDS_ORPHANED] = {"forwards_orphaned", "unsent", NULL, REMEDY_DISPATCH,
                                   "restore the forward under this name until these are sent"},
    [FINDING_MESSAGES_ORPHANED] = {"messages_orphaned", "unsent", NULL, REMEDY_DISPATCH,
                                   "restore the sink under this name until these are sent"},
    [FINDING_SINK_PAUSED] = {"sink_paused", "waiting", NULL, REMEDY_RESUME,
                             "resume the sink when its receiver is ready", .label = "pending",
                             .check_label = "waiting"},
    [FINDING_SINK_GONE] = {"sink_gone", "waiting", NULL, REMEDY_RESUME,
                           "correct the sink's url or its receiver, then resume it",
                           .label = "pending", .check_label = "waiting"},
    [FINDING_ROTATION_UNFINISHED] = {"rotation_unfinished", "rotating", NULL, REMEDY_DOCTOR, ""},
    [FINDING_LIBRARY_OUTDATED] =
        {"library_outdated", "outdated", NULL, REMEDY_DOCTOR,
         "a newer library may treat your code differently, so first read the steps of each later release in the guide upgrading.md; "
         "then install the library that comes with this release in the application; the next confirmed forward ends this notice"},
    [FINDING_REPEATABLE_READ] =
        {"repeatable_read", "isolation", NULL, REMEDY_DOCTOR,
         "allow READ COMMITTED in the application's connection settings and in MySQL's binlog_format, or read shared rows with FOR UPDATE"},
    [FINDING_NO_ROLLBACK] = {"no_rollback", "open", NULL, REMEDY_REVIEW,
                             "convert the application's tables to InnoDB, then resolve the review"},
    [FINDING_SPOOL_UNUSABLE] = {"spool_unusable", "spooled", "spool", REMEDY_DOCTOR,
                                "fix the directory, or free space in it"},
    [FINDING_SPOOL_FAILING] = {"spool_failing", "spooled", "spool", REMEDY_WORKER,
                               "fix the error in that host's log, then replay the spool there"},
    [FINDING_SPOOL_BACKLOG] = {"spool_backlog", "spooled", "spool", REMEDY_WORKER,
                               "replay the spool on that host"},
    [FINDING_ALERTS_FAILING] = {"alerts_failing", "failing", "alerts", REMEDY_ALERTS,
                                "fix the receiver, or its setting in [alerts]"},
    [FINDING_ALERTS_STALE] = {"alerts_stale", "stale", "alerts", REMEDY_ALERTS,
                              "check the cron job or timer that sends alerts"},
    [FINDING_ARCHIVE_OUTDATED] =
        {"archive_outdated", "outdated", "archive", REMEDY_DOCTOR,
         "look for a newer archive or server bundle where you got this one, and install it as the guide upgrading.md describes; "
         "if there is none, ask for a new build. hookonce keeps working meanwhile"},
    [FINDING_CRON_ERROR] =
        {"cron_error", "failing", "archive", REMEDY_DOCTOR,
         "correct this; the cron job looks again within 15 minutes, or at its next run"},
};
