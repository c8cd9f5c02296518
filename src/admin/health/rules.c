#include "rules.h"

enum { SQL_MAX = 65536 };

extern const char signals_fallback_sql[];

enum status health_query(struct health *h, struct db *db, const char *sql,
                         const struct db_params *params, struct db_rows **rows)
{
    struct buf statement;
    enum status status;

    if (h->result_count == HEALTH_RESULTS_MAX)
        return ST_INTERNAL;
    buf_init(&statement, SQL_MAX);
    if (h->readable.signals)
        buf_text(&statement, sql);
    else
        buf_format(&statement, "%s, LATERAL (%s) AS statement", signals_fallback_sql, sql);
    status = buf_status(&statement, ST_INTERNAL);
    if (status == ST_OK)
        status = db_query(db, statement.data, params, rows);
    if (status == ST_OK)
        h->results[h->result_count++] = *rows;
    buf_release(&statement);
    return status;
}

enum status
rule_run(struct health *h, struct db *db, const char *sql, const struct db_params *params,
         void (*judge)(struct health *h, struct finding *f, const struct db_rows *rows, int row))
{
    struct db_rows *rows = NULL;
    enum status status = health_query(h, db, sql, params, &rows);
    int most = h->findings.count + FINDINGS_PER_RULE; /* a rule may have a row for each tenant */

    for (int row = 0; status == ST_OK && row < db_rows_count(rows) && h->findings.count < most;
         row++) {
        struct finding f = {.severity = SEVERITY_WARNING,
                            .subject = db_value(rows, row, RULE_SUBJECT),
                            .since = db_number(rows, row, RULE_SINCE),
                            .latest = db_number(rows, row, RULE_LATEST),
                            .count = db_number(rows, row, RULE_COUNT)};

        judge(h, &f, rows, row);
    }
    if (status == ST_OK && (db_rows_count(rows) == FINDINGS_PER_RULE || h->findings.count >= most))
        h->findings.truncated = true;
    return status;
}

const struct conf_endpoint *health_endpoint(const struct health *h, const char *name)
{
    const struct conf_endpoint *e = h->conf != NULL ? conf_endpoint(h->conf, name) : NULL;

    return e != NULL && e->wrong == NULL ? e : NULL;
}

enum severity severity_of(int64_t value, int64_t warning, int64_t critical)
{
    return value >= critical  ? SEVERITY_CRITICAL
           : value >= warning ? SEVERITY_WARNING
                              : SEVERITY_OK;
}

enum severity severity_of_age(const struct health *h, int64_t seconds)
{
    return severity_of(seconds, h->thresholds.warn_age, h->thresholds.crit_age);
}

enum severity severity_of_reviews(const struct health *h)
{
    int64_t dead = h->queues.dead + h->queues.outbox_dead;
    int64_t tests = h->queues.test_dead + h->queues.outbox_dead - h->queues.judged.dead;
    int64_t count = (dead > h->queues.reviews ? dead : h->queues.reviews) - tests;

    return severity_of(count > 0 ? count : 1, h->thresholds.warn_reviews,
                       h->thresholds.crit_reviews);
}
