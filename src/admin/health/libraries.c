/* Findings about the libraries with which applications confirm forwards. */
#include "rules.h"

#include "outbox/review_reasons.h"

static const char no_rollback_sql[] =
    "SELECT endpoint, extract(epoch FROM created_at)::bigint, 0, 0\n"
    "  FROM webhook_reviews\n"
    " WHERE provider = 'sink' AND reason = $1 AND resolved_at IS NULL";

/* An application with such a library keeps working, so these findings are only notices. */
static void evaluate_library(struct health *h, const char *sink, const struct sdk_report *report)
{
    struct finding f = {.code = FINDING_LIBRARY_OUTDATED, .severity = SEVERITY_OK, .subject = sink};

    if (report->library[0] == '\0')
        findings_add(&h->findings, &f,
                     "the application's confirmations name no library, so it has a wrapper from "
                     "hookonce 1.1.0 or one of its own, which may accept forged keys");
    else if (sdk_report_is_unsigned(report))
        findings_add(
            &h->findings, &f,
            "the middleware %s accepts forged keys, because it has no secret; a current one "
            "would reject every forward, so first set HOOKONCE_SECRET in the application",
            report->library);
    else if (sdk_report_is_outdated(report))
        findings_add(&h->findings, &f, "the application confirms with %s, but %s is current",
                     report->library, SDK_VERSION);
    f.code = FINDING_REPEATABLE_READ;
    if (report->flags & SDK_REPEATABLE_READ)
        findings_add(&h->findings, &f,
                     "the application's transactions stay at REPEATABLE READ, so its work may read "
                     "old rows even after it takes a lock");
}

static void classify_no_rollback(struct health *h, struct finding *f,
                                 const struct db_rows *rows UNUSED, int row UNUSED)
{
    f->code = FINDING_NO_ROLLBACK;
    f->reason = REVIEW_NO_ROLLBACK;
    findings_add(&h->findings, f,
                 "the application wrote to a table that cannot roll back, so the retry of a failed "
                 "forward can repeat that write");
}

enum status evaluate_libraries(struct health *h, struct db *db)
{
    struct db_params params = {0};

    TRY(sinks_libraries(db, &h->libraries));
    for (int row = 0; row < db_rows_count(h->libraries); row++) {
        const char *name = db_value(h->libraries, row, LIBRARY_SINK);
        const struct conf_sink *sink = h->conf != NULL ? health_sink(h, name) : NULL;
        struct sdk_report report = sdk_report_parse(db_value(h->libraries, row, LIBRARY_REPORT));

        if (h->conf == NULL || (sink != NULL && sinks_library(h->libraries, sink, &report)))
            evaluate_library(h, name, &report);
    }
    db_text(&params, REVIEW_NO_ROLLBACK);
    return rule_run(h, db, no_rollback_sql, &params, classify_no_rollback);
}
