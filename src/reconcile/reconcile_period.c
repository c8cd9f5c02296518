/* Chooses the period of a run, and records it afterwards. */
#include "reconcile_internal.h"

#include "common/audience.h"
#include "common/clock.h"
#include "common/stop.h"
#include "common/text.h"
#include "reconcile/reconcile_period.sql.h"
#include "stats/response_counts.h"

/* Seconds since 1970; 0: none. */
struct history {
    int64_t first;                       /* the endpoint's first receipt, rounded up */
    int64_t gap;                         /* from when events may be missing */
    int64_t kept;                        /* purge has deleted no receipt since then */
    int64_t covered_from, covered_until; /* by earlier runs */
};

static enum status read_receipts(struct reconcile *r, struct history *h)
{
    enum { FIRST, LAST, KEPT, MAY_RECORD, COVERED_FROM, COVERED_UNTIL };
    struct db_rows *rows = NULL;
    enum status status = reconcile_query(
        r, SQL(reconcile_receipts, .reconciled = reconcile_bind(r), .since = INT(r->since)), &rows);

    if (status == ST_OK) {
        *h = (struct history){db_number(rows, 0, FIRST), db_number(rows, 0, LAST),
                              db_number(rows, 0, KEPT), db_number(rows, 0, COVERED_FROM),
                              db_number(rows, 0, COVERED_UNTIL)};
        r->may_record = db_true(rows, 0, MAY_RECORD);
        r->was_covered = h->covered_until != 0;
    }
    db_rows_free(rows);
    return status;
}

static enum status read_resolved_periods(struct reconcile *r)
{
    enum { FROM, UNTIL, TYPE };
    struct db_rows *rows = NULL;
    enum status status =
        reconcile_query(r,
                        SQL(reconcile_resolved_periods, .reconciled = reconcile_bind(r),
                            .subject = TEXT(SHORTFALL_PREFIX SHORTFALL_WEBHOOK)),
                        &rows);

    for (int i = 0; status == ST_OK && i < db_rows_count(rows); i++) {
        struct period period = {db_number(rows, i, FROM), db_number(rows, i, UNTIL), ""};

        snprintf(period.type, sizeof(period.type), "%s", db_value(rows, i, TYPE));
        buf_add(&r->route.resolved, &period, sizeof(period));
    }
    db_rows_free(rows);
    return buf_failed(&r->route.resolved) ? ST_NOMEM : status;
}

static enum status read_route_history(struct reconcile *r)
{
    enum { LAST_ARRIVAL, FROM, UNTIL };
    struct db_rows *rows = NULL;
    enum status status =
        reconcile_query(r,
                        SQL(reconcile_route_history, .reconciled = reconcile_bind(r),
                            .subject = TEXT(SHORTFALL_PREFIX SHORTFALL_WEBHOOK)),
                        &rows);

    if (status == ST_OK) {
        r->route.last_arrival = db_number(rows, 0, LAST_ARRIVAL);
        r->route.reviewed_from = db_number(rows, 0, FROM);
        r->route.reviewed_until = db_number(rows, 0, UNTIL);
        r->route.needs_operator = r->route.reviewed_from != 0;
    }
    db_rows_free(rows);
    return status == ST_OK ? read_resolved_periods(r) : status;
}

static enum status refine_gap(struct reconcile *r, struct history *h)
{
    struct db_rows *rows = NULL;
    enum status status = reconcile_query(r,
                                         SQL(reconcile_gap, .reconciled = reconcile_bind(r),
                                             .last_receipt = INT(h->gap != 0 ? h->gap : r->since),
                                             .oldest_listed = INT(reconcile_oldest_listed(r))),
                                         &rows);

    if (status == ST_OK)
        h->gap = db_number(rows, 0, DB_ONLY_COLUMN);
    db_rows_free(rows);
    return status;
}

/* Another program may have handled the events before the first receipt. */
static void start_at_first_receipt(struct reconcile *r, int64_t first)
{
    const char *advice = ADVICE("add --from", "on the endpoint's page, fetch from");
    char time[TEXT_TIME_MAX], since[TEXT_TIME_MAX];

    text_utc(r->since, since);
    if (first == 0) {
        r->since = clock_wall();
        r->unused = true;
        reconcile_say(r,
                      "the endpoint has no receipt yet, so none of the provider's events counts "
                      "as missing: to examine them, %s %s",
                      advice, since);
    } else if (first > r->since) {
        r->since = first;
        reconcile_say(r,
                      "events from before the endpoint's first receipt, %s, are not fetched: to "
                      "examine them, %s %s",
                      text_utc(first, time), advice, since);
    }
}

/* Returns the time before which a default period never starts, because an event without a receipt
 * may have gone to another program, or purge may have deleted its receipt. */
static int64_t receipts_from(const struct history *h)
{
    const int64_t usual = clock_wall() - (int64_t)RECONCILE_DAYS * DAY;
    const int64_t kept = h->kept < usual ? h->kept : usual;

    if (h->first == 0)
        return INT64_MAX;
    return h->first > kept ? h->first : kept;
}

/* Some providers list events for longer than purge must keep their keys. An event whose key was
 * deleted would be applied again, so even --since stops here. */
static void start_at_kept_keys(struct reconcile *r, int64_t kept)
{
    int64_t guaranteed = clock_wall() - (int64_t)KEEP_RECEIPTS_MIN_DAYS * DAY;
    int64_t start = kept < guaranteed ? kept : guaranteed;
    char time[TEXT_TIME_MAX];

    if (r->since >= start || reconcile_oldest_listed(r) >= start)
        return;
    if (r->since < start - HOUR)
        reconcile_say(r,
                      "events before %s are not fetched: purge may have deleted their keys, so "
                      "they could be applied twice",
                      text_utc(start, time));
    r->since = start;
}

/* Warns if events may be missing that this run cannot fetch. A gap of less than an hour is an
 * ordinary pause between two events. */
static void say_uncovered(const struct reconcile *r, int64_t start)
{
    char from[TEXT_TIME_MAX], to[TEXT_TIME_MAX];
    int64_t listed = reconcile_oldest_listed(r);

    if (start < listed - HOUR)
        reconcile_say(
            r, "the provider lists only the last %d days: events from %s to %s cannot be fetched",
            r->provider->listed_days, text_utc(start, from), text_utc(listed, to));
    if (start < listed)
        start = listed;
    if (start < r->since - HOUR)
        reconcile_say(r, "events may be missing from %s on, before this period",
                      text_utc(start, from));
}

/* Returns the time from which a run without a given start should cover the events. start: of the
 * gap or the period. Where purge may have deleted receipts, their absence is no sign of a gap. */
static int64_t needed_by_default(const struct reconcile *r, const struct history *h, int64_t start)
{
    if (start < reconcile_oldest_listed(r))
        return start;
    return h->covered_until != 0 && h->covered_until < r->since ? h->covered_until : r->since;
}

/* The same for a user who has chosen the period, and so has decided about what precedes it. That
 * does not hold at the provider's limit, because later runs would take the gap for closed. The
 * start may have been rounded up to a day. */
static int64_t needed_as_given(const struct reconcile *r, int64_t start)
{
    int64_t listed = reconcile_oldest_listed(r);

    if (r->since <= listed + HOUR && start < listed - DAY - HOUR)
        return start;
    return reconcile_covered_from(r);
}

/* Reports the time between needed and the run's start, unless earlier runs have covered it. */
static enum status report_unreached(struct reconcile *r, const struct history *h, int64_t needed)
{
    int64_t listed = reconcile_oldest_listed(r), reached = reconcile_covered_from(r);
    char error[128], from[TEXT_TIME_MAX], to[TEXT_TIME_MAX];
    struct shortfall s = {.name = "period", .from = needed, .whole_period = true, .error = error};

    s.until = h->covered_until >= reached && h->covered_from < reached ? h->covered_from : reached;
    if (r->unused || s.from >= s.until - HOUR)
        return ST_OK;
    snprintf(error, sizeof(error), "events from %s to %s may be missing, and were not fetched",
             text_utc(s.from, from), text_utc(s.until, to));
    s.advice = "compare that period with the provider's records, then resolve this review";
    if (needed > listed && !r->start_given) {
        s.before_rerun = "to look for them";
        s.advice = "or compare them with the provider's records, and resolve this review";
    }
    return reconcile_shortfall(r, &s);
}

enum status reconcile_begin(struct reconcile *r)
{
    struct history h = {0};
    enum status status = read_receipts(r, &h);
    int64_t start, safe, needed;
    char time[TEXT_TIME_MAX];

    if (status == ST_OK)
        status = refine_gap(r, &h);
    if (status == ST_OK)
        status = read_route_history(r);
    if (status != ST_OK)
        return status;
    if (h.gap != 0 && h.gap < h.first)
        h.gap = h.first;
    start = h.gap != 0 && h.gap < r->since ? h.gap : r->since;
    safe = h.kept > reconcile_oldest_listed(r) ? h.kept : reconcile_oldest_listed(r);
    if (!r->start_given && safe < r->since)
        r->since = start > safe ? start : safe;
    if (!r->start_given && r->until < r->since)
        return reconcile_fail(r, ST_USAGE, "the period ends before its default start, %s: %s",
                              text_utc(r->since, time), ADVICE("add --from", "give a start too"));
    say_uncovered(r, start);
    if (r->start_given)
        r->receipts_from = receipts_from(&h);
    else
        start_at_first_receipt(r, h.first);
    needed = r->start_given ? needed_as_given(r, start) : needed_by_default(r, &h, start);
    if (!r->start_given && needed < h.first)
        needed = h.first;
    start_at_kept_keys(r, h.kept);
    if (!r->may_record && !r->dry_run) /* no event is left out, but endpoint_gap cannot clear */
        reconcile_say(r, "the role may not write webhook_reconciled, so the reconciled period is "
                         "not recorded: run db/roles.sql again, with -v role=NAME");
    return report_unreached(r, &h, needed);
}

enum status reconcile_record(struct reconcile *r)
{
    int64_t now = clock_wall();
    int64_t from = reconcile_covered_from(r), until = r->until < now ? r->until : now;
    bool partial = r->dry_run || r->type != NULL || r->unlisted || stop_requested();

    if (!r->may_record || r->unused || partial || r->failed > 0 || r->ambiguous > 0 || from > until)
        return ST_OK;
    return reconcile_query(r,
                           SQL(reconcile_record, .reconciled = reconcile_bind(r), .from = INT(from),
                               .until = INT(until), .unknown_ids = TEXT(FAILED_UNKNOWN_IDS)),
                           NULL);
}
