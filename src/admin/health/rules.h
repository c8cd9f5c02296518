/* rules.h: the rules that turn a site's figures into findings.
 * Most rules are a query and a classify function. Each row of the query is a candidate, which the
 * function either drops, or gives a code and a severity and adds to the findings. A rule adds
 * its finding even if another one explains it: only symptoms.c decides which finding hides which.
 * The functions that take a db run inside the transaction of health_load. */
#ifndef HOOKONCE_HEALTH_RULES_H
#define HOOKONCE_HEALTH_RULES_H

#include "admin/backlog.sql.h"
#include "admin/backup_state.h"
#include "admin/health.h"
#include "common/audience.h"

/* Advice that leads to an empty inbox, which would pass every check, names the restore first.
 * start ends with the beginning of a condition, such as "if ". */
#define RESTORE_OR(start, terminal, browser)                                                       \
    ADVICE(start RESTORE_IN_TERMINAL terminal, start RESTORE_IN_BROWSER browser)
#define RESTORE_IN_TERMINAL                                                                        \
    "the inbox had events, restore it with sudo hookonce backup restore. Otherwise "
#define RESTORE_IN_BROWSER "the inbox had events, have it restored from a backup. Otherwise "

/* Runs a query, which may refer to the parts of admin/sql.h. Findings point into its rows, so h
 * keeps them until health_release. ST_INTERNAL: h already has HEALTH_RESULTS_MAX results. */
enum status health_query(struct health *h, struct db *db, const char *sql,
                         const struct db_params *params, struct db_rows **rows);
/* The same for a query that consists of two named parts. */
enum status health_query_parts(struct health *h, struct db *db, const char *first,
                               const char *second, const struct db_params *params,
                               struct db_rows **rows);
/* Returns the parameters of a query that uses the totals of admin/backlog.sql. */
struct backlog_values health_backlog(const struct health *h) MUST_CHECK;

/* The first columns of every rule's query. Times are in seconds since 1970. */
enum { RULE_SUBJECT, RULE_SINCE, RULE_LATEST, RULE_COUNT, RULE_DETAIL, RULE_COLUMNS };

/* f is a warning with the row's subject, times and count. */
typedef void rule_classify(struct health *h, struct finding *f, const struct db_rows *rows,
                           int row);

/* Classifies rows, until FINDINGS_PER_RULE findings were added. */
void rule_classify_rows(struct health *h, const struct db_rows *rows, rule_classify *classify);
/* Runs a query and classifies its rows. */
enum status rule_run(struct health *h, struct db *db, const char *sql,
                     const struct db_params *params, rule_classify *classify);
/* The same for a query that consists of two named parts. */
enum status rule_run_parts(struct health *h, struct db *db, const char *first, const char *second,
                           const struct db_params *params, rule_classify *classify);

/* Assigns a finding to the endpoint that forwards to a sink, which may be SINK/TENANT or NULL.
 * Returns that endpoint; NULL if there is none. */
const struct conf_endpoint *rule_set_forward(const struct health *h, struct finding *f,
                                             const char *sink);

/* Returns REMEDY_RECONCILE and sets its --from, unless the endpoint is known not to support
 * reconcile, or has the front. */
enum remedy rule_offer_reconcile(const struct health *h, struct finding *f);

/* Ends the advice about requests that the front has passed on to the shop. */
#define BYPASS_ADVICE(remedy)                                                                      \
    remedy "; the shop has had the requests that came through the front, so do not send them again"
/* Reports the rules of endpoints that keep their route's URL. Must follow evaluate_failure. */
void evaluate_kept_urls(struct health *h);

/* Reports what the archive's cron job has found. Needs the configuration, but no database. */
void evaluate_cron_errors(struct health *h);
/* Reports a daily backup that fails or does not run. Likewise needs only the configuration. */
void evaluate_backup(struct health *h);

/* Returns a configured endpoint; NULL if there is none, or if its section has an error. */
const struct conf_endpoint *health_endpoint(const struct health *h, const char *name);
/* Returns a configured sink; NULL if there is none. */
const struct conf_sink *health_sink(const struct health *h, const char *name);
/* Returns whether any endpoint has the provider. */
bool health_has_provider(const struct health *h, const char *provider);
/* Initializes names, which the caller releases, with those of the usable endpoints that pass a
 * test. They are separated by spaces. */
enum status health_list_endpoints(const struct health *h,
                                  bool (*passes)(const struct conf_endpoint *), struct buf *names);

/* Returns whether the schema's version is known to be older than this program's. */
bool awaits_migration(const struct health *h);
/* Returns whether a pause holds an endpoint, or some of its tenants. */
bool has_pause(const struct health *h, const char *endpoint);

/* Returns whether a finding's last occurrence is so long ago that even an hourly check has seen it.
 * If it leaves nothing to do, it is then only a notice. */
bool is_over(const struct health *h, const struct finding *f);

enum severity severity_of(int64_t value, int64_t warning, int64_t critical);
enum severity severity_of_age(const struct health *h, int64_t seconds);
/* A backlog's oldest message may be a test, so its age counts only up to that of the oldest real
 * message. */
enum severity severity_of_backlog(const struct health *h, int64_t seconds);
/* Reviews and dead letters share a threshold, which applies to their total. */
enum severity severity_of_reviews(const struct health *h);

/* Tells whether a sink is paused or gone, so that only an operator can resume it. */
bool sink_is_stopped(const struct health *h, const char *name);

/* Adds the finding that explains h->failure. */
void evaluate_failure(struct health *h, const char *sqlstate, const char *error);
/* Adds the findings that need no database: about the configuration, archive, alerts and spools. */
void evaluate_host(struct health *h);

/* The rules of integrity.c, which run outside the transaction. evaluate_obstacles is the first of
 * them, and needs the schema gate off. */
enum status evaluate_integrity(struct health *h, struct db *db);
enum status evaluate_obstacles(struct health *h, struct db *db);
/* Reads only the catalogue, so it needs no privileges. Runs outside the transaction. */
enum status evaluate_hazards(struct health *h, struct db *db);
/* Runs outside the transaction too. */
enum status evaluate_read_only(struct health *h, struct db *db);

/* The rules of each file. */
enum status evaluate_installation(struct health *h, struct db *db);
enum status evaluate_excluded(struct health *h, struct db *db);
enum status evaluate_requests(struct health *h, struct db *db);
enum status evaluate_causes(struct health *h, struct db *db);
enum status evaluate_queues(struct health *h, struct db *db);
enum status evaluate_libraries(struct health *h, struct db *db);
enum status evaluate_rotations(struct health *h, struct db *db);
enum status evaluate_filters(struct health *h, struct db *db);
enum status evaluate_paths(struct health *h, struct db *db);
enum status evaluate_lapses(struct health *h, struct db *db);
enum status evaluate_unreached(struct health *h, struct db *db);
enum status evaluate_corrections(struct health *h, struct db *db);
enum status evaluate_response_times(struct health *h, struct db *db);
enum status evaluate_purge(struct health *h, struct db *db);
enum status evaluate_standby(struct health *h, struct db *db);
enum status evaluate_daemons(struct health *h, struct db *db);
enum status evaluate_background(struct health *h, struct db *db);
/* A part of evaluate_queues, after the pauses have lowered unsent_seconds. */
enum status evaluate_delays(struct health *h, struct db *db);
/* Loads what health_has_confirmed needs. It precedes evaluate_delays. */
enum status load_confirming(struct health *h, struct db *db);
/* Returns whether a sink's route is known to have confirmed a forward. */
bool health_has_confirmed(const struct health *h, const struct conf_sink *sink);
/* Assigns the findings about sinks to their endpoints, so it comes last. */
enum status evaluate_forward_status(struct health *h, struct db *db);

/* Drops each finding that another one explains. Follows all rules, and never lowers the verdict. */
void symptoms_drop(struct health *h);

#endif
