/* The actions that send a period's events to one sink: a resend, after its receiver was restored
 * from a backup, and a backfill. The request shows and confirms the selection; a command then makes
 * the change in a child process, because it may be large. */
#include "action.h"

#include "common/text.h"
#include "conf/tenant.h"

#include <stdio.h>

/* The form's fields. The confirmation repeats both times in UTC, so that it means the same period
 * later, and events that arrive meanwhile do not change the selection. */
struct resend {
    char sink[2 * CONF_ENDPOINT_MAX], since[TEXT_TIME_MAX], until[TEXT_TIME_MAX],
        period[2 * TEXT_TIME_MAX + 4];
    struct message_filter filter;
    char wrong[FIELDS_WRONG_MAX];
};

static const char now_sql[] = "SELECT floor(extract(epoch FROM now()))::bigint";

/* now: the database's time, in seconds. Returns what is wrong with the form, or NULL. */
static const char *read_form(const struct page *p, int64_t now, struct resend *r)
{
    const char *sink = fields_get(&p->form, "sink"), *tenant = fields_get(&p->form, "tenant");
    int64_t from, to;

    snprintf(r->sink, sizeof(r->sink), "%s%s%s", sink != NULL ? sink : "",
             tenant != NULL ? "/" : "", tenant != NULL ? tenant : "");
    r->filter = (struct message_filter){.states = MESSAGE_STATES_RESENT_TO_SINK,
                                        .period = r->period,
                                        .sink = r->sink,
                                        .conf = p->conf};
    if (conf_sink(p->conf, r->sink) == NULL)
        return "This destination is not configured.";
    if (!fields_time(&p->form, "since", "The time of the backup", &from, r->wrong) ||
        !fields_time(&p->form, "before", "Before", &to, r->wrong))
        return r->wrong;
    if (from == 0)
        return "Give the time of the backup.";
    from /= EVENTS_SECOND;
    to = to != 0 ? to / EVENTS_SECOND : now + 1;
    if (from >= to)
        return "The time of the backup must be in the past.";
    text_utc(from, r->since);
    text_utc(to, r->until);
    snprintf(r->period, sizeof(r->period), "[%s,%s)", r->since, r->until);
    return NULL;
}

enum status action_resend(struct page *p, const struct action *action UNUSED,
                          const char *value UNUSED)
{
    SCOPED(selection) selection = {0};
    struct description d = {.of_forwards = conf_only_forwards(p->conf)};
    struct resend r = {0};
    struct field kept[] = {{"sink", r.sink}, {"since", r.since}, {"before", r.until}};
    const char *wrong;
    int64_t now;

    TRY(db_count(p->db, now_sql, NULL, &now));
    wrong = read_form(p, now, &r);
    if (wrong != NULL) {
        page_error(p, 400, "Nothing was changed", wrong);
        return ST_OK;
    }
    TRY(messages_select(p->db, MESSAGES_RETRY, &r.filter, &selection));
    TRY(describe_messages(p->db, MESSAGES_RETRY, &r.filter, &selection, &d));
    if (!action_confirmed(p, &d, page_terms(p)->message,
                          &(struct fields){.of = kept, .count = ARRAY_LEN(kept)}))
        return ST_OK;
    return action_run_replay(p, r.sink, r.since, r.until);
}

static enum status confirm_and_backfill(struct page *p, const struct backfill *backfill,
                                        const struct resend *r)
{
    const char *note = fields_get(&p->form, "note");
    struct field kept[] = {{"sink", r->sink},
                           {"since", r->since},
                           {"before", r->until},
                           {"note", note != NULL ? note : ""}};
    const struct fields fields = {.of = kept, .count = ARRAY_LEN(kept)};
    struct description d;

    describe_backfill(p->db, backfill, &d);
    describe_backfill_exclusions(backfill, &d);
    if (action_confirmed(p, &d, "event", &fields))
        return action_run_backfill(p, backfill, r->since, r->until);
    /* As with the command, a backfill that finds only excluded events still ends the finding. */
    return backfill->missing.count == 0 ? backfill_record(p->db, backfill) : ST_OK;
}

enum status action_backfill(struct page *p, const struct action *action, const char *value UNUSED)
{
    struct resend r = {0};
    SCOPED(backfill) backfill = {.period = r.period, .skips = action->variant != 0};
    int64_t now;

    TRY(db_count(p->db, now_sql, NULL, &now));
    if (read_form(p, now, &r) == NULL && tenant_of(r.sink) == NULL)
        backfill.sink = conf_sink(p->conf, r.sink);
    if (!backfill_is_possible(backfill.sink)) {
        page_error(p, 400, "Nothing was changed",
                   "A backfill needs a correctly configured forward, and a time in the past.");
        return ST_OK;
    }
    TRY(backfill_select(p->db, &backfill));
    return confirm_and_backfill(p, &backfill, &r);
}
