/* Resends to a sink whose receiver was restored from a backup. The request shows and confirms the
 * selection; outbox replay then makes the change in a child process, because it may be large. */
#include "action.h"

#include "admin/events.h"
#include "admin/resend.h"
#include "cli/moment.h"
#include "common/clock.h"
#include "common/text.h"
#include "html.h"
#include "ui.h"

#include <stdio.h>
#include <time.h>

enum { UTC_MAX = 32 };

/* The form's fields. The confirmation repeats both times in UTC, so that it means the same period
 * later, and events that arrive meanwhile do not change the selection. */
struct resend {
    char sink[2 * CONF_ENDPOINT_MAX], since[UTC_MAX], until[UTC_MAX], period[2 * UTC_MAX + 4];
    struct message_filter filter;
};

static void write_utc(int64_t seconds, char out[UTC_MAX])
{
    const time_t time = (time_t)seconds;
    struct tm tm;

    out[0] = '\0';
    if (gmtime_r(&time, &tm) != NULL)
        strftime(out, UTC_MAX, "%Y-%m-%dT%H:%M:%SZ", &tm);
}

/* now: the database's time, in seconds. Returns what is wrong with the form, or NULL. */
static const char *read_form(const struct page *p, int64_t now, struct resend *r)
{
    const char *sink = fields_get(&p->form, "sink"), *tenant = fields_get(&p->form, "tenant"),
               *since = fields_get(&p->form, "since"), *before = fields_get(&p->form, "before");
    int64_t from, to = now + 1;

    snprintf(r->sink, sizeof(r->sink), "%s%s%s", sink != NULL ? sink : "",
             tenant != NULL ? "/" : "", tenant != NULL ? tenant : "");
    r->filter = (struct message_filter){
        .states = MESSAGE_STATES_RESENT, .period = r->period, .sink = r->sink, .conf = p->conf};
    if (conf_sink(p->conf, r->sink) == NULL)
        return "This destination is not configured.";
    if (since == NULL || !moment_read(since, clock_wall(), &from) ||
        (before != NULL && !moment_read(before, clock_wall(), &to)))
        return "Give the time of the backup, such as " MOMENT_EXAMPLES ".";
    if (from >= to)
        return "The time of the backup must be in the past.";
    write_utc(from > 0 ? from : 1, r->since);
    write_utc(to, r->until);
    snprintf(r->period, sizeof(r->period), "[%s,%s)", r->since, r->until);
    return NULL;
}

static void add_confirmation(struct page *p, const struct resend *r,
                             const struct selection *selection)
{
    char count[HTML_NUMBER_MAX], time[TEXT_TIME_MAX];

    ui_card(&p->html, "Selection");
    buf_text(&p->html, "<dl>");
    ui_fact(&p->html, "matches", html_grouped(selection->count, count));
    ui_fact(&p->html, page_terms(p)->sink, r->sink);
    ui_fact(&p->html, "since", text_time(r->since, time));
    ui_fact(&p->html, "before", text_time(r->until, time));
    buf_text(&p->html, "</dl>");
    page_form(p, "");
    page_hidden(p, "sink", r->sink);
    page_hidden(p, "since", r->since);
    page_hidden(p, "before", r->until);
    action_confirmation_end(p, selection);
}

static enum status describe(struct page *p, const struct resend *r,
                            const struct selection *selection)
{
    struct resend_notes notes;
    enum status status = resend_describe(p->db, &r->filter, selection, &notes);

    if (selection->count == 0)
        action_report(p, true, "no matching %ss", page_terms(p)->message);
    for (int i = 0; i < notes.count; i++)
        ui_notice(&p->html, notes.of[i].warns ? TONE_WARN : TONE_INFO, notes.of[i].text);
    if (selection->count > 0)
        add_confirmation(p, r, selection);
    return status;
}

enum status action_resend(struct page *p, const struct action *action UNUSED,
                          const char *value UNUSED)
{
    struct selection selection = {0};
    struct resend r = {0};
    const char *wrong;
    int64_t now;
    enum status status = events_parse_time(p->db, "now", &now);

    if (status != ST_OK)
        return status;
    wrong = read_form(p, now / EVENTS_SECOND, &r);
    if (wrong != NULL) {
        page_error(p, 400, "Nothing was changed", wrong);
        return ST_OK;
    }
    status = messages_select(p->db, MESSAGES_RETRY, &r.filter, &selection);
    if (status == ST_OK)
        status = action_is_confirmed(p, &selection, page_terms(p)->message, "be sent again")
                     ? action_run_replay(p, r.sink, r.since, r.until)
                     : describe(p, &r, &selection);
    selection_release(&selection);
    return status;
}
