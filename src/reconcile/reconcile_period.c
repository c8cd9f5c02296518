/* Chooses the period of a run, and records it afterwards. */
#include "reconcile_internal.h"

#include "common/audience.h"
#include "common/clock.h"
#include "common/stop.h"

enum { HOUR = 3600, DAY = 86400 };

extern const char reconcile_receipts_sql[], reconcile_gap_sql[], reconcile_record_sql[];

/* Seconds since 1970; 0: none. */
struct history {
    int64_t first; /* the endpoint's first receipt, rounded up */
    int64_t gap;   /* from when events may be missing */
    int64_t kept;  /* purge has deleted no receipt since then */
};

int reconcile_days(int64_t since)
{
    int64_t age = clock_wall() - since;

    return age < RECONCILE_DAYS * DAY + HOUR ? RECONCILE_DAYS : (int)(age / DAY) + 1;
}

static const char *since_advice(void)
{
    return ADVICE("add --since", "on the endpoint's page, fetch since");
}

int64_t reconcile_oldest_listed(const struct reconcile *r)
{
    return clock_wall() - (int64_t)r->provider->listed_days * DAY;
}

static enum status read_receipts(struct reconcile *r, struct history *h)
{
    struct db_params params = {0};
    struct db_rows *rows = NULL;
    enum status status;

    reconcile_bind(r, &params);
    db_int(&params, r->since);
    status = reconcile_query(r, reconcile_receipts_sql, &params, &rows);
    if (status == ST_OK) {
        *h = (struct history){db_number(rows, 0, 0), db_number(rows, 0, 1), db_number(rows, 0, 2)};
        r->may_record = db_true(rows, 0, 3);
    }
    db_rows_free(rows);
    return status;
}

static enum status refine_gap(struct reconcile *r, struct history *h)
{
    struct db_params params = {0};
    struct db_rows *rows = NULL;
    enum status status;

    reconcile_bind(r, &params);
    db_int(&params, h->gap != 0 ? h->gap : r->since);
    db_int(&params, reconcile_oldest_listed(r));
    status = reconcile_query(r, reconcile_gap_sql, &params, &rows);
    if (status == ST_OK)
        h->gap = db_number(rows, 0, 0);
    db_rows_free(rows);
    return status;
}

/* Another program may have handled the events before the first receipt. */
static void start_at_first_receipt(struct reconcile *r, int64_t first)
{
    char time[RECONCILE_TIME_MAX];
    int days = reconcile_days(r->since);

    if (first == 0) {
        r->since = clock_wall();
        r->may_record = false;
        reconcile_say(r,
                      "the endpoint has no receipt yet, so none of the provider's events counts "
                      "as missing: if no other program has handled them, %s %dd",
                      since_advice(), days);
    } else if (first > r->since) {
        r->since = first;
        reconcile_say(r,
                      "events from before the endpoint's first receipt, %s, are not fetched: if no "
                      "other program has handled them, %s %dd",
                      reconcile_write_time(first, time), since_advice(), days);
    }
}

/* Some providers list events for longer than purge must keep their keys. An event whose key was
 * deleted would be applied again, so even --since stops here. */
static void start_at_kept_keys(struct reconcile *r, int64_t kept)
{
    int64_t guaranteed = clock_wall() - (int64_t)RECONCILE_KEYS_DAYS * DAY;
    int64_t start = kept < guaranteed ? kept : guaranteed;
    char time[RECONCILE_TIME_MAX];

    if (r->since >= start || reconcile_oldest_listed(r) >= start)
        return;
    if (r->since < start - HOUR)
        reconcile_say(r,
                      "events before %s are not fetched: purge may have deleted their keys, so "
                      "they could be applied twice",
                      reconcile_write_time(start, time));
    r->since = start;
}

/* Warns if events may be missing that this run cannot fetch. A gap of less than an hour is an
 * ordinary pause between two events. */
static void say_uncovered(const struct reconcile *r, int64_t start)
{
    char from[RECONCILE_TIME_MAX], to[RECONCILE_TIME_MAX];
    int64_t listed = reconcile_oldest_listed(r);

    if (start < listed - HOUR)
        reconcile_say(
            r, "the provider lists only the last %d days: events from %s to %s cannot be fetched",
            r->provider->listed_days, reconcile_write_time(start, from),
            reconcile_write_time(listed, to));
    if (start < listed)
        start = listed;
    if (start < r->since - HOUR)
        reconcile_say(r, "events may be missing from %s on, before this period: %s %dd",
                      reconcile_write_time(start, from), ADVICE("use --since", since_advice()),
                      reconcile_days(start));
}

enum status reconcile_begin(struct reconcile *r)
{
    struct history h = {0};
    enum status status = read_receipts(r, &h);
    int64_t start, safe;

    if (status == ST_OK && r->may_record)
        status = refine_gap(r, &h);
    if (status != ST_OK)
        return status;
    if (h.gap != 0 && h.gap < h.first)
        h.gap = h.first;
    start = h.gap != 0 && h.gap < r->since ? h.gap : r->since;
    safe = h.kept > reconcile_oldest_listed(r) ? h.kept : reconcile_oldest_listed(r);
    if (!r->since_given && safe < r->since)
        r->since = start > safe ? start : safe;
    say_uncovered(r, start);
    if (!r->since_given)
        start_at_first_receipt(r, h.first);
    start_at_kept_keys(r, h.kept);
    return ST_OK;
}

enum status reconcile_record(struct reconcile *r)
{
    int64_t listed = reconcile_oldest_listed(r), now = clock_wall();
    int64_t from = r->since > listed ? r->since : listed, until = r->until < now ? r->until : now;
    bool partial = r->dry_run || r->type != NULL || r->unlisted || stop_requested();
    struct db_params params = {0};
    struct db_rows *rows = NULL;
    enum status status;

    if (!r->may_record || partial || r->failed > 0 || r->ambiguous > 0 || from > until)
        return ST_OK;
    reconcile_bind(r, &params);
    db_int(&params, from);
    db_int(&params, until);
    status = reconcile_query(r, reconcile_record_sql, &params, &rows);
    db_rows_free(rows);
    return status;
}
