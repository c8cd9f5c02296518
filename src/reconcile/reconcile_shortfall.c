/* A run that may have left out events fails, and opens a review for each reason. The review is a
 * finding until a later run has covered the same events, or until an operator resolves it, which
 * accepts the loss for its period. */
#include "reconcile_internal.h"

#include "common/audience.h"
#include "common/clock.h"
#include "common/stop.h"
#include "common/text.h"
#include "reconcile/reconcile_shortfall.sql.h"

#include <inttypes.h>
#include <string.h>

enum { SUBJECT_MAX = 320, TEXT_MAX = 1024, ADVICE_MAX = 512 };

/* Writes how to repeat the run with a type and a start. The command takes each option once, so this
 * adds only what the run has lacked. Returns out. */
static const char *advise_type(const struct reconcile *r, const char *type, char out[ADVICE_MAX])
{
    const bool replaces = r->type != NULL && strcmp(r->type, type) != 0;
    const char *quote = strchr(type, '*') != NULL ? "'" : "";
    char since[TEXT_TIME_MAX], until[TEXT_TIME_MAX];
    int len;

    text_utc(r->since, since);
    if (audience_get() != AUDIENCE_TERMINAL) {
        snprintf(out, ADVICE_MAX, "on the endpoint's page, fetch from %s%s%s with type %s", since,
                 r->until_given ? " until " : "", r->until_given ? text_utc(r->until, until) : "",
                 type);
        return out;
    }
    len = snprintf(out, ADVICE_MAX, "%s", replaces ? "instead of your --type, give" : "add");
    if (!r->start_given)
        len += snprintf(out + len, ADVICE_MAX - (size_t)len, " --from %s", since);
    if (r->type == NULL || replaces)
        snprintf(out + len, ADVICE_MAX - (size_t)len, " --type %s%s%s", quote, type, quote);
    return out;
}

/* A review is read in the CLI. The dashboard shows it without its advice. Only the review of held
 * events advises --since. A failed default run is repeated as one: reconcile_gap finds its period.
 */
static void write_advice(const struct reconcile *r, const struct shortfall *s, struct buf *out)
{
    char time[TEXT_TIME_MAX];

    if (s->from != 0 && s->before_rerun != NULL) {
        buf_format(out, "%s, run hookonce reconcile %s", s->before_rerun, r->endpoint->name);
        if (r->start_given || s->whole_period)
            buf_format(out, " %s %s", s->is_held ? "--since" : "--from", text_utc(s->from, time));
        if (s->is_held || r->until_given)
            buf_format(out, " --until %s", text_utc(s->is_held ? s->until : r->until, time));
        if (s->type != NULL)
            buf_format(out, " --type '%s'", s->type);
        else if (r->all)
            buf_text(out, " --all");
        buf_text(out, "; ");
    }
    buf_text(out, s->advice);
}

static enum status open_review(struct reconcile *r, const struct shortfall *s,
                               struct shortfall_values shortfall)
{
    const bool with_unhandled = r->all || (r->type != NULL && s->type != NULL);
    char error[TEXT_MAX];
    struct buf advice;
    enum status status;

    text_clean(error, sizeof(error), s->error, sizeof(error), 0);
    buf_init(&advice, SIZE_MAX - 1);
    write_advice(r, s, &advice);
    status = buf_status(&advice, ST_NOMEM);
    if (status == ST_OK)
        status = reconcile_query(
            r,
            SQL(reconcile_open_review, .shortfall = shortfall, .type = TEXT(s->type),
                .error = TEXT(error), .advice = TEXT(advice.data),
                .whole_period = BOOL(s->whole_period), .with_unhandled = BOOL(with_unhandled),
                .is_held = BOOL(s->is_held), .needs_operator = BOOL(s->needs_operator)),
            NULL);
    buf_release(&advice);
    return status;
}

enum status reconcile_shortfall(struct reconcile *r, const struct shortfall *s)
{
    const char *scope = s->type == NULL && r->all ? "*" : s->type;
    struct db_rows *rows = NULL;
    char subject[SUBJECT_MAX];
    const struct shortfall_values shortfall =
        VALUES(shortfall, .reconciled = reconcile_bind(r), .subject = TEXT(subject),
               .from = INT(s->from), .until = INT(s->until));
    enum status status;

    snprintf(subject, sizeof(subject), SHORTFALL_PREFIX "%s%s%s", s->name, scope != NULL ? ":" : "",
             scope != NULL ? scope : "");
    buf_format(&r->subjects, "%s\n", subject);
    status = reconcile_query(r, SQL(reconcile_accepted, .shortfall = shortfall), &rows);
    if (status == ST_OK && (s->is_failure || !db_true(rows, 0, DB_ONLY_COLUMN))) {
        r->shortfalls++;
        status = r->dry_run ? ST_OK : open_review(r, s, shortfall);
    }
    db_rows_free(rows);
    return status;
}

/* Returns a shortfall that concerns the run's whole period. */
static struct shortfall shortfall_of_run(const struct reconcile *r, const char *name,
                                         const char *error)
{
    int64_t now = clock_wall();

    return (struct shortfall){.name = name,
                              .type = r->type,
                              .from = reconcile_covered_from(r),
                              .until = r->until < now ? r->until : now,
                              .error = error,
                              .before_rerun = "once that is corrected",
                              .advice = "or recover the events otherwise, and resolve this review"};
}

enum status reconcile_unlisted(struct reconcile *r, const char *error)
{
    struct shortfall s = shortfall_of_run(r, "list", error);

    r->unlisted = true;
    reconcile_say(r, "%s", error);
    return r->unused ? ST_OK : reconcile_shortfall(r, &s);
}

/* Without the subscriptions, each new event of a type that goes elsewhere reopens the review. */
static const char *type_advice(const struct reconcile *r)
{
    return subscriptions_known(r->subscriptions)
               ? "otherwise resolve this review"
               : "otherwise resolve this review. So that later runs can tell, let api_key read the "
                 "account's webhooks, one of which must lead to this endpoint";
}

static enum status report_type(struct reconcile *r, const struct ambiguous_type *d)
{
    char error[TEXT_MAX], advice[ADVICE_MAX];
    const struct shortfall s = {.name = "type",
                                .type = d->type,
                                .from = d->first,
                                .until = d->last,
                                .whole_period = true,
                                .error = error,
                                .before_rerun = "if they are this endpoint's",
                                .advice = type_advice(r)};
    int before = r->shortfalls;
    enum status status;

    snprintf(error, sizeof(error),
             "%" PRId64 " missing events may belong to another endpoint or program and were not "
             "fetched, such as %s",
             d->count, d->type);
    status = reconcile_shortfall(r, &s);
    if (r->shortfalls == before)
        return status;
    r->ambiguous += d->count;
    reconcile_say(r, "%s: if they are this endpoint's, %s", error, advise_type(r, d->type, advice));
    return status;
}

/* Extends a shortfall's period to a list of struct ambiguous_type. Returns the number of events. */
static int64_t include_types(struct shortfall *s, const struct buf *types)
{
    const struct ambiguous_type *all = (const struct ambiguous_type *)types->data;
    int64_t count = 0;

    for (size_t i = 0; i < types->len / sizeof(*all); i++) {
        if (s->from == 0 || all[i].first < s->from)
            s->from = all[i].first;
        if (all[i].last > s->until)
            s->until = all[i].last;
        count += all[i].count;
    }
    return count;
}

/* If the endpoint has no webhook, all types are ambiguous for that one reason. Only a user who is
 * recovering a period needs the command for each type. */
static bool types_share_review(const struct reconcile *r)
{
    return r->lacks_webhook && !r->sends_held;
}

/* Opens one review for the events that were held back. A default run does not see those from before
 * the receipts, so they need a review whose text it does not replace. */
static enum status report_webhook(struct reconcile *r)
{
    char error[TEXT_MAX];
    struct shortfall s = {
        .name = r->held_early ? SHORTFALL_WEBHOOK ":early" : SHORTFALL_WEBHOOK,
        .type = r->type,
        .whole_period = true,
        .is_held = true,
        .needs_operator = r->route.needs_operator,
        .error = error,
        .before_rerun = "if the application has had none of them",
        .advice =
            "otherwise resolve this review. If you no longer use the endpoint, stop its scheduled reconcile"};
    int64_t count = include_types(&s, &r->held_types);
    const char *reason =
        "the route may have had them directly: check that the webhook, and any rule of the web server, leads to hookonce";
    int before = r->shortfalls;
    enum status status;

    if (r->held_early)
        reason =
            "the route or another program may have had them, as some are older than the endpoint's receipts";
    if (types_share_review(r)) {
        count += include_types(&s, &r->ambiguous_types);
        reason =
            "no webhook of the account leads to this endpoint, so the route or another program may have had them directly: correct the webhook, or if a proxy or a rule sends its URL here, set the endpoint's url to that URL";
    }
    if (count == 0)
        return ST_OK;
    if (reconcile_overlaps_resolved(r, s.from, s.until)) /* --since cannot leave those out */
        s.before_rerun =
            "the following command also sends the events of an earlier review that you have resolved, so shorten its period unless the application needs those too; if it has had none of the events in the period";
    snprintf(error, sizeof(error), "%" PRId64 " missing events were not fetched, because %s", count,
             reason);
    status = reconcile_shortfall(r, &s);
    if (r->shortfalls > before) {
        r->ambiguous += count;
        reconcile_say(r, "%s", error);
    }
    return status;
}

static enum status report_ambiguous(struct reconcile *r)
{
    const struct ambiguous_type *all = (const struct ambiguous_type *)r->ambiguous_types.data;
    enum status status;

    if (buf_failed(&r->ambiguous_types) || buf_failed(&r->held_types))
        return ST_NOMEM;
    status = report_webhook(r);
    if (types_share_review(r))
        return status;
    for (size_t i = 0; status == ST_OK && i < r->ambiguous_types.len / sizeof(*all); i++)
        status = report_type(r, &all[i]);
    return status;
}

/* Keeps r->error, which says why the run ended. */
static void report_failure(struct reconcile *r, enum status status)
{
    char kept[RECONCILE_ERROR_MAX];
    struct shortfall s;

    memcpy(kept, r->error, sizeof(kept));
    s = shortfall_of_run(r, "run", kept);
    s.is_failure = true;
    if (stop_requested())
        s.error = "the run was interrupted";
    else if (status == ST_OK)
        s.error = "events or objects could not be recovered";
    if (reconcile_shortfall(r, &s) != ST_OK)
        reconcile_say(r, "could not open a review for the incomplete run: %s", r->error);
    memcpy(r->error, kept, sizeof(kept));
}

static enum status clear_reviews(struct reconcile *r)
{
    const struct ambiguous_type *all = (const struct ambiguous_type *)r->unhandled_types.data;
    enum status status = ST_NOMEM;
    struct buf types;

    buf_init(&types, SIZE_MAX - 1);
    for (size_t i = 0; i < r->unhandled_types.len / sizeof(*all); i++)
        buf_format(&types, "%s\n", all[i].type);
    if (!buf_failed(&r->subjects) && !buf_failed(&r->unhandled_types) && !buf_failed(&types))
        status = reconcile_query(r,
                                 SQL(reconcile_clear_reviews, .reconciled = reconcile_bind(r),
                                     .from = INT(reconcile_covered_from(r)), .until = INT(r->until),
                                     .type = TEXT(r->type), .unhandled_types = TEXT(types.data),
                                     .oldest_listed = INT(reconcile_oldest_listed(r)),
                                     .subjects = TEXT(r->subjects.len > 0 ? r->subjects.data : "")),
                                 NULL);
    buf_release(&types);
    return status;
}

enum status reconcile_account_for(struct reconcile *r, enum status status)
{
    bool failed = status != ST_OK || r->failed > 0 || stop_requested();

    if (status != ST_OK && status != ST_REFUSED && status != ST_CONF)
        return status; /* a review needs the database */
    if (failed && !r->dry_run)
        report_failure(r, status);
    if (status == ST_OK)
        status = report_ambiguous(r);
    return status != ST_OK || failed || r->dry_run || r->unlisted ? status : clear_reviews(r);
}
