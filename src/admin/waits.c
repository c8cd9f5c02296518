#include "admin/waits.h"

#include "admin/sql.h"
#include "admin/timeline.h"
#include "admin/waits.sql.h"
#include "common/audience.h"
#include "conf/tenant.h"

#include <inttypes.h>

enum { COUNT_MAX = 10000, TEXT_MAX = 1024 };

/* The columns of waits_of_event. */
enum {
    SINK,
    HAS_TENANT,
    IN_ORDER,       /* how many precede it under its order */
    AHEAD,          /* how many of its tenant are being sent, or go before it */
    IN_LINE,        /* how many of those are related to it */
    BEHIND_FAILURE, /* one of those shares an id with it, and has failed */
    IN_COMMON_LINE,
    BLOCKED,       /* how many earlier ones of its tenant wait under an order */
    MAY_PAUSE,     /* it is a retry that rule 9 applies to */
    SINK_YIELDS,   /* for how many more seconds the sink's retries yield */
    TENANT_YIELDS, /* the same for its tenant's */
    CONFIRMED,
    SUCCEEDED_PLAINLY,
};

struct wait {
    const struct db_rows *rows;
    int row;
    const struct conf_sink *sink; /* NULL: it is not configured */
};

/* rule: completes "N events are ahead of it: " or "no event is ahead of it, but ", or is NULL. */
struct reason {
    int64_t ahead;
    const char *rule;
};

static int64_t number(const struct wait *w, int column)
{
    return db_number(w->rows, w->row, column);
}

static bool is_true(const struct wait *w, int column)
{
    return db_true(w->rows, w->row, column);
}

/* Returns why the sink or the tenant gets one event at a time; NULL if it does not. */
static const char *single_line_rule(const struct wait *w)
{
    static const char without_ids[] =
        "the endpoint names no ids that tell events apart, so they go one at a time (see related)";
    const struct conf_sink *sink = w->sink;

    if (sink->concurrency == 1 && !sink->forwarded->related_is_off)
        return "the forward sends one event at a time (see concurrency)";
    if (sink->concurrency == 1)
        return without_ids;
    if (!sink->takes_turns)
        return NULL;
    if (conf_sink_is_serial(sink, is_true(w, CONFIRMED)))
        return ADVICE(
            "the route confirms its events, and so gets one at a time. To find out whether it can take several, run hookonce check-route",
            "the route confirms its events, and so gets one at a time. Its developer can find out with check-route whether it can take several");
    if (conf_sink_related(sink) == NULL)
        return without_ids;
    if (sink->shares_if_plain && !is_true(w, SUCCEEDED_PLAINLY))
        return "the route gets one event at a time until its first success shows whether it confirms";
    return NULL;
}

static bool is_pausing(const struct wait *w)
{
    const bool is_tenants = is_true(w, HAS_TENANT) && w->sink->concurrency > 1;

    return w->sink->takes_turns && is_true(w, MAY_PAUSE) &&
           number(w, is_tenants ? TENANT_YIELDS : SINK_YIELDS) > 0;
}

static struct reason reason_of(const struct wait *w)
{
    const int64_t ahead = number(w, AHEAD), in_line = number(w, IN_LINE);
    const char *single_line = w->sink != NULL ? single_line_rule(w) : NULL;

    if (number(w, IN_ORDER) > 0)
        return (struct reason){number(w, IN_ORDER), "its line is sent in order (see order)"};
    if (w->sink == NULL)
        return (struct reason){ahead, NULL};
    if (single_line != NULL && is_pausing(w))
        return (struct reason){
            ahead,
            "all retries pause after a slow failure, so that they get only about a fifth of the route's time"};
    if (w->sink->shares_turns && is_true(w, BEHIND_FAILURE))
        return (struct reason){in_line, "it waits for the retry of a related event"};
    if (single_line != NULL && ahead + number(w, BLOCKED) > 0)
        return (struct reason){ahead + number(w, BLOCKED), single_line};
    if (ahead == 0) /* with a limit of one, it also waits for other tenants */
        return (struct reason){0, is_true(w, HAS_TENANT) && w->sink->concurrency == 1 ? single_line
                                                                                      : NULL};
    if (w->sink->shares_turns && in_line > 0)
        return (struct reason){
            in_line, is_true(w, IN_COMMON_LINE)
                         ? "events without ids, and those that were queued late, go one at a time"
                         : "events that share an id go one at a time (see related)"};
    if (w->sink->rate.count > 0)
        return (struct reason){ahead, "the forward keeps to its rate (see rate)"};
    return (struct reason){
        ahead,
        w->sink->shares_turns
            ? "unrelated events go a few at a time, but singly if they arrived seconds apart, or if the route seems down"
            : "the forward sends a limited number at once (see concurrency)"};
}

/* An endpoint's own forward has the endpoint's name, which people would take for the provider. */
static void describe(const struct wait *w, const char *endpoint, struct buf *out)
{
    const struct reason reason = reason_of(w);
    const char *name = db_value(w->rows, w->row, SINK);

    if (reason.ahead >= COUNT_MAX)
        buf_format(out, "at least %d events", COUNT_MAX);
    else if (reason.ahead > 0)
        buf_format(out, "%" PRId64 " event%s", reason.ahead, reason.ahead == 1 ? "" : "s");
    else
        buf_text(out, "no event");
    if (is_true(w, HAS_TENANT))
        buf_text(out, " of its tenant");
    buf_format(out, " %s ahead of it", reason.ahead > 1 ? "are" : "is");
    if (!tenant_selects(name, endpoint))
        buf_format(out, " at the forward %s", name);
    if (reason.rule != NULL)
        buf_format(out, "%s %s", reason.ahead > 0 ? ":" : ", but", reason.rule);
}

enum status waits_explain(struct db *db, const struct conf *conf, const struct db_rows *receipts,
                          int row, void (*visit)(void *self, const char *text), void *self)
{
    const char *endpoint = db_value(receipts, row, TIMELINE_ENDPOINT);
    SCOPED(db_rows) *rows = NULL;

    TRY(sql_query(db,
                  SQL(waits_of_event, .provider = TEXT(db_value(receipts, row, TIMELINE_PROVIDER)),
                      .endpoint = TEXT(endpoint),
                      .event_id = TEXT(db_value(receipts, row, TIMELINE_EVENT)),
                      .most = INT(COUNT_MAX)),
                  &rows));
    for (int i = 0; i < db_rows_count(rows); i++) {
        const struct conf_sink *sink = conf_sink(conf, db_value(rows, i, SINK));
        const bool is_usable = sink != NULL && sink->wrong == NULL && sink->forwarded != NULL;
        SCOPED(buf) text = BUF(TEXT_MAX);

        describe(&(struct wait){rows, i, is_usable ? sink : NULL}, endpoint, &text);
        TRY(buf_status(&text, ST_NOMEM));
        visit(self, text.data);
    }
    return ST_OK;
}
