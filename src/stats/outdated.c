#include "stats/outdated.h"

#include "common/clock.h"
#include "common/text.h"
#include "stats/outdated.sql.h"

#include <limits.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

enum { WRITE_MS = 2000, RENEW_MS = 30000, VALID_MS = 3 * RENEW_MS };

static void change(struct outdated *report, const char *text)
{
    if (strcmp(report->current, text) != 0)
        report->next = 0;
    snprintf(report->current, sizeof(report->current), "%s", text);
}

void outdated_set(struct outdated *report, const char *program, const char *why)
{
    char host[64] = "", text[2 * OUTDATED_TEXT_MAX], clean[OUTDATED_TEXT_MAX];

    gethostname(host, sizeof(host) - 1);
    snprintf(text, sizeof(text), "the %s on %s: %s", program, host, why);
    text_clean(clean, sizeof(clean), text, sizeof(clean), 0);
    change(report, clean);
}

void outdated_clear(struct outdated *report)
{
    change(report, "");
}

int outdated_due_ms(const struct outdated *report)
{
    bool has_news = report->current[0] != '\0' || report->stored[0] != '\0';

    return has_news ? clock_left(report->next) : INT_MAX;
}

static enum status store_report(struct outdated *report, struct db *db)
{
    if (db_denied(db)) /* hosts ban clients that keep trying */
        return ST_DB_DENIED;
    TRY(db_ready(db));
    TRY(db_query(db,
                 SQL(outdated_write, .stored = TEXT(report->stored),
                     .current = TEXT(report->current), .valid_ms = INT(VALID_MS)),
                 NULL));
    memcpy(report->stored, report->current, sizeof(report->stored));
    return ST_OK;
}

enum status outdated_write(struct outdated *report, struct db *db)
{
    int64_t deadline = db_deadline(db);
    enum status status;

    if (outdated_due_ms(report) > 0)
        return ST_OK;
    report->next = clock_ms() + RENEW_MS;
    db_until(db, clock_ms() + WRITE_MS);
    status = store_report(report, db);
    db_until(db, deadline);
    return status;
}
