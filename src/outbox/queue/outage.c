#include "outage.h"

#include "common/clock.h"
#include "common/digest.h"
#include "common/jsonbuild.h"
#include "common/log.h"
#include "sink_queue.h"

#include <stdio.h>
#include <string.h>

extern const char outage_release_sql[], outage_end_sql[], outage_failures_sql[], outage_begin_sql[],
    outage_declare_sql[], outage_postpone_sql[], outage_probe_sql[], outage_list_sql[];

enum {
    /* The backoff after this attempt and all later ones may exceed the interval of the probes. */
    LONG_BACKOFF_ATTEMPT = 6,
    HEALTHY_MS = 5000,
};

/* The recorded results of one destination. */
struct results {
    char destination[ATTEMPT_DESTINATION_MAX];
    const char *noun;   /* of the destination, for the log */
    bool succeeded;     /* a response reported success, even if it confirmed nothing */
    bool refused;       /* the application itself failed an attempt */
    bool unavailable;   /* an attempt did not get its response */
    bool retried;       /* one of the attempts was a retry */
    int highest_failed; /* the highest number of a failed attempt; 0: none has failed */
    struct buf failures;
};

static bool is_result(const struct attempt *a)
{
    return a->state == ATTEMPT_ENDED && a->record == RECORD_DONE;
}

/* Returns whether an outage could be the only reason for which the delivery is unfinished. */
static bool may_be_outage(const struct attempt *a, int max_attempts)
{
    return a->verdict == VERDICT_FAILED && a->sent &&
           attempt_dead_reason(a, max_attempts) == NULL &&
           (a->result.unavailable || attempt_hold_seconds(a) == 0);
}

/* Returns whether the attempt has probably run code that must not run without limit. A 502 comes
 * from a gateway that has not reached the application. */
static bool may_have_run(const struct attempt *a)
{
    return a->result.seen && a->result.status != 502 && !a->sink->once;
}

static void add_result(struct results *results, struct jsonbuild failures, const struct attempt *a,
                       int max_attempts)
{
    struct jsonbuild failure;

    results->succeeded |= a->result.delivered || a->result.echo == ECHO_KEY;
    results->refused |= a->sent && !a->result.delivered && !a->result.unavailable;
    results->unavailable |= a->result.unavailable;
    results->retried |= a->number > 1;
    if (attempt_is_delivered(a) || a->verdict == VERDICT_SUPERSEDED)
        return;
    if (a->number > results->highest_failed)
        results->highest_failed = a->number;
    failure = jsonbuild_add(failures, NULL, json_object_new_object());
    jsonbuild_number(failure, "id", a->row);
    jsonbuild_number(failure, "attempt", a->number);
    jsonbuild_add(failure, "waits", json_object_new_boolean(may_be_outage(a, max_attempts)));
    jsonbuild_add(failure, "ran", json_object_new_boolean(may_have_run(a)));
}

/* Collects the results for the destination of first, from there on. Release results->failures. */
static void collect(struct results *results, const struct attempt *first, int max_attempts)
{
    const struct jsonbuild failures = {json_object_new_array(), &results->failures};

    *results = (struct results){0};
    buf_init(&results->failures, INT32_MAX);
    attempt_destination(first, results->destination);
    for (const struct attempt *a = first; a != NULL; a = a->next) {
        if (is_result(a) && attempt_same_destination(first, a))
            add_result(results, failures, a, max_attempts);
    }
    jsonbuild_finish(failures);
}

/* Binds the parameters of outage.sql. */
static void bind_results(struct db_params *params, const struct results *results, int max_attempts)
{
    db_text(params, results->destination);
    db_json(params, results->failures.data, results->failures.len);
    db_bool(params, results->succeeded);
    db_bool(params, results->unavailable && !results->refused);
    db_int(params, OUTAGE_PROBE_SECONDS);
    db_int(params, max_attempts);
    db_bool(params, results->highest_failed >= LONG_BACKOFF_ATTEMPT);
}

/* Runs the statements. If the last one returns true, logs the news about logged, unless NULL. */
static enum status run(struct db *db, const char *const *sql, const struct db_params *params,
                       const struct results *logged, const char *news)
{
    struct db_statement statements[DB_BATCH_MAX];
    struct db_rows *rows = NULL;
    enum status status;
    int count = 0;

    for (; sql[count] != NULL; count++)
        statements[count] = (struct db_statement){sql[count], params};
    db_until(db, clock_ms() + SINK_QUEUE_MS);
    status = sink_queue_batch(db, statements, count, &rows);
    if (status == ST_OK && logged != NULL && db_rows_count(rows) > 0 && db_true(rows, 0, 0))
        log_say("%s %s %s", logged->noun, logged->destination, news);
    db_rows_free(rows);
    return status;
}

/* Bad messages among good ones can look like a very short outage, which quiet keeps out of the log.
 */
static enum status store(struct db *db, const struct results *results, int max_attempts,
                         bool was_failing, bool quiet)
{
    static const char *const recover[] = {outage_release_sql, outage_end_sql, NULL};
    static const char *const fail[] = {outage_failures_sql, outage_begin_sql, outage_declare_sql,
                                       NULL};
    static const char *const wait[] = {outage_postpone_sql, outage_probe_sql, NULL};
    const struct results *logged = quiet ? NULL : results;
    struct db_params params = {0};
    enum status status = buf_status(&results->failures, ST_NOMEM);

    bind_results(&params, results, max_attempts);
    /* A retry may be the probe of an outage that another dispatcher has found. */
    if (status == ST_OK && (results->succeeded || results->refused) &&
        (was_failing || results->retried))
        status = run(db, recover, &params, logged, "responds again");
    if (status == ST_OK && results->highest_failed > 0)
        status = run(db, fail, &params, logged,
                     "seems to be down: its retries wait until a probe or a new message succeeds");
    if (status == ST_OK && results->highest_failed > 0)
        status = run(db, wait, &params, NULL, NULL);
    return status;
}

static bool *failing(struct outages *outages, const char *destination)
{
    return &outages->failing[digest_quick(destination) % ARRAY_LEN(outages->failing)];
}

void outage_take(struct outages *outages, const struct db_rows *memory)
{
    outages->may_have_ended = false;
    memset(outages->failing, 0, sizeof(outages->failing));
    for (int row = 0; row < db_rows_count(memory); row++)
        *failing(outages, db_value(memory, row, MEMORY_NAME)) |=
            db_true(memory, row, MEMORY_FAILING);
}

static void report(struct outages *outages, const struct db *db, enum status status)
{
    if (status != ST_OK && !outages->warned)
        log_say("cannot keep track of an outage: %s: %s", status_text(status), db_error(db));
    outages->warned = status != ST_OK;
}

static bool is_first_of_destination(const struct attempt *list, const struct attempt *a)
{
    while (list != a && !(is_result(list) && attempt_same_destination(list, a)))
        list = list->next;
    return list == a;
}

/* Takes note of the results for the destination of first. */
static void note_destination(struct outages *outages, struct db *db, int64_t *healthy_to,
                             const struct attempt *first, int max_attempts)
{
    bool was_healthy = clock_left(*healthy_to) > 0;
    struct results results;

    collect(&results, first, max_attempts);
    results.noun = conf_sink_noun(first->sink);
    if (results.succeeded && attempt_tenant_destination(first) == NULL)
        *healthy_to = clock_ms() + HEALTHY_MS;
    /* Bad messages among good ones cost nothing here while their backoff is short. */
    if (clock_left(*healthy_to) > 0 && results.highest_failed < LONG_BACKOFF_ATTEMPT)
        results.highest_failed = 0;
    report(outages, db,
           store(db, &results, max_attempts, *failing(outages, results.destination), was_healthy));
    outages->may_have_ended |= results.succeeded && *failing(outages, results.destination);
    *failing(outages, results.destination) |= results.highest_failed > 0;
    buf_release(&results.failures);
}

void outage_note(struct outages *outages, struct db *db, const struct conf *conf,
                 const struct outbox_policy *policy, const struct attempt *list)
{
    /* With so few attempts, no backoff is long enough to need this. */
    if (policy->max_attempts <= LONG_BACKOFF_ATTEMPT + 1)
        return;
    for (const struct attempt *a = list; a != NULL && db_connected(db); a = a->next) {
        if (is_result(a) && is_first_of_destination(list, a))
            note_destination(outages, db, &outages->healthy_to[a->sink - conf->sinks], a,
                             policy->max_attempts);
    }
}

static enum status resume_probes(struct db *db, const char *destination)
{
    static const char *const statements[] = {outage_end_sql, outage_probe_sql, NULL};
    char no_failures[] = "[]";
    struct results none = {.failures = {.data = no_failures, .len = 2}};
    struct db_params params = {0};

    snprintf(none.destination, sizeof(none.destination), "%s", destination);
    bind_results(&params, &none, 0);
    return run(db, statements, &params, NULL, NULL);
}

/* The columns of outage_list_sql. */
enum { DESTINATION, HAS_NO_PROBE };

void outage_sweep(struct outages *outages, struct db *db)
{
    struct db_params params = {0};
    struct db_rows *rows = NULL;
    enum status status;

    db_int(&params, OUTAGE_PROBE_SECONDS);
    db_until(db, clock_ms() + SINK_QUEUE_MS);
    status = sink_queue_read(db, outage_list_sql, &params, &rows);
    for (int row = 0; status == ST_OK && row < db_rows_count(rows); row++) {
        if (db_true(rows, row, HAS_NO_PROBE))
            status = resume_probes(db, db_value(rows, row, DESTINATION));
    }
    db_rows_free(rows);
    report(outages, db, status);
}
