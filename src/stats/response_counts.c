#include "stats/response_counts.h"

#include "common/clock.h"
#include "common/log.h"
#include "conf/tenant.h"
#include "stats/failed_events.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

enum { WRITE_MS = 1000, LOCK_MS = 200, PROCESS_MAX = 96, NEW_COLUMNS = 2 };

/* Tells whether the tables for answers exist, and this role has a right to write to each; and
 * how many of the later columns exist; and the same for the details. */
static const char known_sql[] =
    "SELECT bool_and(coalesce(has_table_privilege(to_regclass(name), 'INSERT')\n"
    "                         AND has_table_privilege(to_regclass(name), 'UPDATE'), false)),\n"
    "       (SELECT count(*) FROM pg_attribute\n"
    "         WHERE attrelid = to_regclass('webhook_answers') AND attname IN ('first_at', 'test')),\n"
    "       has_table_privilege(to_regclass('hookonce_durations'), 'UPDATE')\n"
    "       AND has_function_privilege(to_regproc('hookonce_keep_rejections'), 'EXECUTE')\n"
    "  FROM unnest('{webhook_answers,webhook_responders}'::text[]) AS tables (name)";

/* Adds answers of one kind: $1 seconds since the last answer, $2 endpoint, $3 process, $4 status,
 * $5 reason, $6 how many, $7 error, $8 seconds since the first answer, $9 test traffic. */
#define ADD(column, value, update)                                                                 \
    "INSERT INTO webhook_answers AS a\n"                                                           \
    "       (hour, endpoint, process, status, reason, answers, last_at, last_error" column ")\n"   \
    "SELECT date_trunc('hour', at, 'UTC'), $2, $3 || CASE WHEN $9 THEN ' test' ELSE '' END,\n"     \
    "       $4, $5, $6, at, $7" value "\n"                                                         \
    "  FROM (SELECT now() - make_interval(secs => $1)) AS last (at)\n"                             \
    "    ON CONFLICT (hour, endpoint, process, status, reason)\n"                                  \
    "    DO UPDATE SET answers = a.answers + excluded.answers,\n"                                  \
    "                  last_at = greatest(a.last_at, excluded.last_at),\n"                         \
    "                  last_error = coalesce(excluded.last_error, a.last_error)" update

#define FIRST_AT    ", now() - make_interval(secs => $8)"
#define KEEP_FIRST  ", first_at = least(a.first_at, excluded.first_at)"
#define ADD_CURRENT ADD(", first_at, test", FIRST_AT ", $9", KEEP_FIRST ", test = $9")

static const char *const add_sql[NEW_COLUMNS + 1] = {
    ADD("", "", ""),
    ADD(", first_at", FIRST_AT, KEEP_FIRST),
    ADD_CURRENT,
};

/* Also adds the details, which thus cost no statement of their own: $10 response times, $11
 * rejected requests or null, $12 how many of those to keep. */
static const char add_details_sql[] =
    "WITH counted AS (" ADD_CURRENT "), timed AS (\n"
    "  INSERT INTO hookonce_durations AS d\n"
    "  SELECT date_trunc('hour', now() - last_age, 'UTC'), endpoint, $3, test, bucket_ms,\n"
    "         responses, slow, total_ms, max_ms, now() - first_age, now() - last_age\n"
    "    FROM jsonb_to_recordset($10::jsonb)\n"
    "         AS b (endpoint text, test boolean, bucket_ms int, responses bigint, slow bigint,\n"
    "               total_ms bigint, max_ms bigint, first_age interval, last_age interval)\n"
    "      ON CONFLICT (hour, endpoint, process, test, bucket_ms) DO UPDATE\n"
    "     SET responses = d.responses + excluded.responses, slow = d.slow + excluded.slow,\n"
    "         total_ms = d.total_ms + excluded.total_ms,\n"
    "         max_ms = greatest(d.max_ms, excluded.max_ms),\n"
    "         last_at = greatest(d.last_at, excluded.last_at)\n"
    ") SELECT hookonce_keep_rejections($11::jsonb, $12)";

/* As JSON. */
struct details {
    struct buf durations, rejections;
};

/* Notes that process $1 runs or, with $2, that the process ends. A heartbeat is dated
 * ahead by the $3 milliseconds that the next one is put off, which every release's check accepts.
 */
static const char here_sql[] =
    "INSERT INTO webhook_responders AS r (process, seen_at, ended_at)\n"
    "VALUES ($1, now() + $3 * interval '1 millisecond', CASE WHEN $2 THEN now() END)\n"
    "    ON CONFLICT (process)\n"
    "    DO UPDATE SET seen_at = excluded.seen_at, ended_at = excluded.ended_at";

static void forget_details(struct response_counts *a)
{
    durations_release(&a->durations);
    rejections_release(&a->rejections);
}

void response_counts_release(struct response_counts *a)
{
    forget_details(a);
    free(a->events.of);
    free(a->of);
    memset(a, 0, sizeof(*a));
}

static struct response_count *find_answer(const struct response_counts *a,
                                          const struct response_count *like)
{
    for (int i = 0; i < a->count; i++) {
        struct response_count *of = &a->of[i];

        if (of->http == like->http && of->test == like->test &&
            strcmp(of->reason, like->reason) == 0 && strcmp(of->endpoint, like->endpoint) == 0)
            return of;
    }
    return NULL;
}

/* Returns room for a new kind, or NULL without memory. */
static struct response_count *new_answer(struct response_counts *a)
{
    int room = a->room == 0 ? 8 : a->room * 2;
    struct response_count *more;

    if (a->count == a->room) {
        more = realloc(a->of, (size_t)room * sizeof(*more));
        if (more == NULL)
            return NULL;
        a->of = more;
        a->room = room;
    }
    if (a->count == 0)
        a->first = clock_ms();
    return &a->of[a->count++];
}

void response_counts_add(struct response_counts *a, const struct response_count *more)
{
    struct response_count *of = find_answer(a, more), pooled;

    if (of == NULL && a->count >= COUNTS_TENANTS_MAX && tenant_of(more->endpoint) != NULL) {
        memcpy(&pooled, more, sizeof(pooled));
        pooled.endpoint[strcspn(pooled.endpoint, "/")] = '\0';
        more = &pooled;
        of = find_answer(a, more);
    }
    if (of == NULL) {
        of = new_answer(a);
        if (of != NULL)
            *of = *more;
        return;
    }
    response_count_merge(of, more);
}

static enum status look_at_table(struct response_counts *a, struct db *db)
{
    struct db_rows *rows;
    enum status status = db_query(db, known_sql, NULL, &rows);
    const char *yes = status == ST_OK ? db_value(rows, 0, 0) : NULL;

    a->known = yes != NULL && yes[0] == 't';
    a->new_columns = a->known ? (int)db_number(rows, 0, 1) : 0;
    a->takes_details = a->new_columns == NEW_COLUMNS && db_true(rows, 0, 2);
    db_rows_free(rows);
    return status;
}

/* Names the counting process: "HOST 4711", or "HOST cgi" for plain CGI. */
static void name_process(char name[PROCESS_MAX], enum counts_owner life)
{
    char host[64] = "";

    gethostname(host, sizeof(host) - 1);
    if (life == COUNTS_SHARED)
        snprintf(name, PROCESS_MAX, "%s cgi", host);
    else
        snprintf(name, PROCESS_MAX, "%s %d", host, (int)getpid());
}

static void bind_answer(struct db_params *p, const struct response_count *of, const char *process)
{
    int64_t ago = clock_wall() - of->last;

    db_int(p, ago > 0 ? ago : 0);
    db_text(p, of->endpoint);
    db_text(p, process);
    db_int(p, of->http);
    db_text(p, of->reason);
    db_int(p, of->count);
    db_text(p, of->error[0] != '\0' ? of->error : NULL);
    db_int(p, (ago > 0 ? ago : 0) + of->last - of->first);
    db_bool(p, of->test != 0);
}

/* Returns false without memory. The caller releases the details. */
static bool bind_details(struct db_params *p, const struct response_counts *a,
                         struct details *details)
{
    buf_init(&details->durations, SIZE_MAX - 1);
    buf_init(&details->rejections, SIZE_MAX - 1);
    durations_json(&a->durations, &details->durations);
    rejections_json(&a->rejections, &details->rejections);
    if (buf_failed(&details->durations) || buf_failed(&details->rejections))
        return false;
    db_text(p, details->durations.data);
    db_text(p, details->rejections.data);
    db_int(p, REJECTIONS_KEPT);
    return true;
}

/* Writes the last kinds of answers, as many as fit into one transaction, and then forgets them. */
static enum status write_some(struct response_counts *a, struct db *db, enum counts_owner life)
{
    static const struct db_limits limits = {.lock_ms = LOCK_MS};
    struct db_statement statements[DB_BATCH_MAX];
    struct db_rows *rows[DB_BATCH_MAX];
    struct db_params params[DB_BATCH_MAX] = {{0}};
    struct details details = {0};
    int count = 0, left = a->count;
    char process[PROCESS_MAX];
    enum status status;

    name_process(process, life);
    if (life >= COUNTS_STAYING) {
        db_text(&params[0], process);
        db_bool(&params[0], life == COUNTS_ENDING);
        db_int(&params[0], life == COUNTS_ENDING ? 0 : a->pause_ms);
        statements[count++] = (struct db_statement){here_sql, &params[0]};
    }
    for (; count < DB_BATCH_MAX && left > 0; count++) {
        bind_answer(&params[count], &a->of[--left], process);
        statements[count] = (struct db_statement){add_sql[a->new_columns], &params[count]};
        if (left == 0 && a->takes_details && bind_details(&params[count], a, &details))
            statements[count].sql = add_details_sql;
    }
    status = db_batch(db, &limits, statements, count, rows);
    buf_release(&details.durations);
    buf_release(&details.rejections);
    for (int i = 0; i < count; i++)
        db_rows_free(rows[i]);
    if (status == ST_OK)
        a->count = left;
    return status;
}

enum status response_counts_write(struct response_counts *a, struct db *db, enum counts_owner life)
{
    int64_t deadline = db_deadline(db);
    enum status status;

    if (a->count == 0 && life < COUNTS_STAYING)
        return ST_OK;
    db_until(db, clock_ms() + WRITE_MS);
    status = db_ready(db);
    if (status == ST_OK && (!a->known || !a->takes_details))
        status = look_at_table(a, db);
    if (status == ST_OK && a->known) /* first: unwritten counts bring the next attempt */
        status = failed_events_write(&a->events, db);
    if (status == ST_OK && a->known) {
        do
            status = write_some(a, db, life);
        while (status == ST_OK && a->count > 0);
    }
    db_until(db, deadline);
    if (status != ST_OK)
        a->known = false;
    if (status == ST_DB_SQL)
        a->count = 0; /* the database would refuse the same answers again */
    if (a->count == 0)
        forget_details(a);
    a->written = clock_ms();
    if (status != ST_OK && status != a->failed) /* a lasting failure is logged once */
        log_say("cannot record response counts: %s: %s", status_text(status), db_error(db));
    a->failed = status;
    return status;
}
