/* The findings about paused endpoints. */
#include "rules.h"

/* The age of the oldest unsent message, without the forwards that a pause holds. The sink of a
 * paused tenant still serves the others. */
static const char unsent_sql[] =
    "WITH forwards AS (\n"
    "  SELECT *, endpoint IN (SELECT endpoint FROM hookonce_pauses) OR\n"
    "            split_part(endpoint, '/', 1) IN (SELECT endpoint FROM hookonce_pauses) AS held\n"
    "    FROM (SELECT sink, endpoint, created_at, available_at FROM hookonce_forwards\n"
    "           WHERE finished_at IS NULL) AS unsent)\n"
    "SELECT extract(epoch FROM now() - least(min(created_at), (\n"
    "         SELECT min(created_at) FROM forwards WHERE NOT held AND " MESSAGE_SCHEDULED
    ")))::bigint\n"
    "  FROM outbox WHERE published_at IS NULL AND " MESSAGE_SCHEDULED "\n"
    "   AND (sink = ANY (ARRAY(SELECT DISTINCT sink FROM forwards WHERE held))) IS NOT TRUE";

/* A pause is deliberate, so it never becomes critical. */
static void judge_pause(struct health *h, int row)
{
    const char *note = db_value(h->pauses, row, PAUSED_NOTE);
    const struct finding f = {.code = FINDING_ENDPOINT_PAUSED,
                              .severity = SEVERITY_WARNING,
                              .subject = db_value(h->pauses, row, PAUSED_ENDPOINT),
                              .since = db_number(h->pauses, row, PAUSED_SINCE),
                              .count = db_number(h->pauses, row, PAUSED_HELD)};

    h->queues.held += f.count;
    findings_add(&h->findings, &f, "%spaused by %s%s%s",
                 db_true(h->pauses, row, PAUSED_RESUMING) ? "a resume has not finished; " : "",
                 db_value(h->pauses, row, PAUSED_BY), note != NULL ? ": " : "",
                 note != NULL ? note : "");
}

enum status judge_pauses(struct health *h, struct db *db)
{
    int64_t seconds = 0;
    enum status status;

    if (h->pauses == NULL || db_rows_count(h->pauses) == 0)
        return ST_OK;
    for (int row = 0; row < db_rows_count(h->pauses); row++)
        judge_pause(h, row);
    status = db_count(db, unsent_sql, NULL, &seconds);
    if (seconds < h->queues.unsent_seconds)
        h->queues.unsent_seconds = seconds;
    return status;
}
