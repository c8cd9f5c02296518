#include "admin/resend.h"

#include "admin/forwards.h"
#include "admin/resend.sql.h"
#include "common/audience.h"
#include "common/text.h"
#include "outbox/sink_state.h"

#include <stdarg.h>
#include <stdio.h>

static void add(struct resend_notes *notes, bool warns, const char *format, ...) PRINTF_LIKE(3, 4);

static void add(struct resend_notes *notes, bool warns, const char *format, ...)
{
    struct resend_note *note;
    va_list args;

    if (notes->count == RESEND_NOTES_MAX)
        return;
    note = &notes->of[notes->count++];
    note->warns = warns;
    va_start(args, format);
    vsnprintf(note->text, sizeof(note->text), format, args);
    va_end(args);
}

static enum status describe_excluded(struct db *db, const struct message_filter *filter,
                                     struct resend_notes *notes)
{
    struct messages_excluded excluded = {0};
    enum status status = messages_count_excluded(db, filter, &excluded);

    if (excluded.superseded > 0)
        add(notes, false, FORWARDS_SUPERSEDED_NOTE, excluded.superseded);
    if (excluded.redacted > 0)
        add(notes, true, "%" PRId64 " excluded: redacted by purge or erase, so never sent again",
            excluded.redacted);
    if (excluded.sending > 0)
        add(notes, true,
            "%" PRId64 " excluded: being sent now. If that began before the receiver was restored, "
            "resend again when it has ended",
            excluded.sending);
    return status;
}

/* The operator may have skipped a forward because it was applied, and that effect is now lost. */
static enum status describe_skipped(struct db *db, const struct message_filter *filter,
                                    struct resend_notes *notes)
{
    struct message_filter only_skipped = *filter;
    struct selection skipped = {0};
    enum status status = ST_OK;

    only_skipped.states = "skipped";
    if (!text_has_word(filter->states, "skipped"))
        status = messages_select(db, MESSAGES_RETRY, &only_skipped, &skipped);
    if (skipped.count > 0)
        add(notes, true,
            "%" PRId64 " excluded: skipped. If you skipped any because they were already applied, "
            "resend those separately%s",
            skipped.count, ADVICE(", with --state skipped and their ids", ""));
    selection_release(&skipped);
    return status;
}

static enum status describe_deleted(struct db *db, const struct message_filter *filter,
                                    struct resend_notes *notes)
{
    const struct conf_sink *sink = conf_sink(filter->conf, filter->sink);
    int64_t beyond = 0;
    enum status status =
        db_count(db,
                 SQL(resend_beyond_purge, .period = TEXT(filter->period),
                     .takes_messages = BOOL(sink != NULL && sink->forwarded == NULL)),
                 &beyond);

    if (beyond > 0)
        add(notes, true,
            "the period begins before the oldest event that purge has kept: "
            "any that it has deleted are neither counted nor sent again");
    return status;
}

/* Who names single messages may have meant to replay their events, so is told how. */
static enum status describe_marks(struct db *db, const struct message_filter *filter,
                                  const char *ids, struct resend_notes *notes)
{
    const char *advice =
        filter->ids != NULL ? ADVICE("; to repeat an effect, use hookonce replay ID", "") : "";
    struct forwards_resend counts = {0};
    int64_t risky = 0;
    enum status status = forwards_count_resend(db, ids, &counts);

    if (status == ST_OK)
        status = forwards_count_risky(db, filter->conf, ids, NULL, &risky);
    if (risky > 0)
        add(notes, true, FORWARDS_RISKY_WARNING, risky);
    if (counts.marked > 0)
        add(notes, false, "%" PRId64 " marked by hookonce_once will not be sent again%s",
            counts.marked, advice);
    if (counts.confirmed > 0)
        add(notes, false,
            "%" PRId64 " confirmed earlier will be sent with the same key: "
            "the application skips those whose marks it still has%s",
            counts.confirmed, advice);
    if (counts.unmarked > 0)
        add(notes, true,
            "%" PRId64 " already forwarded without a mark: "
            "the application may repeat the effects that it still has",
            counts.unmarked);
    return status;
}

enum status resend_is_paused(struct db *db, const struct message_filter *filter, bool *paused)
{
    const struct conf_sink *sink = conf_sink(filter->conf, filter->sink);
    struct sink_holds holds = {0};
    enum status status = sink != NULL ? sink_holds_load(db, &holds) : ST_OK;

    *paused = sink != NULL && (sink_holds_find(&holds, sink->name).state == SINK_PAUSED ||
                               sink_holds_find(&holds, filter->sink).state == SINK_PAUSED);
    sink_holds_release(&holds);
    return status;
}

/* Handlers' messages are always ordered. With latest, an overtaken forward is not sent at all. */
static enum status describe_order(struct db *db, const struct message_filter *filter,
                                  struct resend_notes *notes)
{
    const struct conf_sink *sink = conf_sink(filter->conf, filter->sink);
    bool paused;
    enum status status;

    if (sink == NULL || sink->latest || (sink->forwarded != NULL && sink->order == NULL))
        return ST_OK;
    status = resend_is_paused(db, filter, &paused);
    if (status == ST_OK && !paused)
        add(notes, true,
            "%s %s is ordered and not paused: a newer %s may already have been sent ahead of these",
            conf_sink_noun(sink), filter->sink, sink->forwarded != NULL ? "event" : "message");
    return status;
}

enum status resend_describe(struct db *db, const struct message_filter *filter,
                            const struct selection *selection, struct resend_notes *notes)
{
    bool by_period = messages_resends(filter) && filter->ids == NULL;
    enum status status;

    notes->count = 0;
    status = describe_excluded(db, filter, notes);
    if (status == ST_OK && by_period)
        status = describe_skipped(db, filter, notes);
    if (status == ST_OK && by_period)
        status = describe_deleted(db, filter, notes);
    if (status == ST_OK)
        status = describe_marks(db, filter, selection->keys, notes);
    if (status == ST_OK && by_period && selection->count > 0)
        status = describe_order(db, filter, notes);
    return status;
}
