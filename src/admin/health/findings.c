/* The list of findings, and the texts that all views of a finding share. */
#include "admin/findings.h"

#include "common/audience.h"
#include "conf/tenant.h"
#include "inbox/receipt_codes.h"
#include "stats/response_counts.h"

#include <inttypes.h>
#include <stdarg.h>
#include <stdlib.h>
#include <string.h>

static bool reserve_one(struct findings *list)
{
    int capacity = 2 * list->capacity + 4;
    struct finding *larger;

    if (list->count < list->capacity)
        return true;
    larger = realloc(list->of, (size_t)capacity * sizeof(*larger));
    if (larger == NULL)
        return false;
    list->of = larger;
    list->capacity = capacity;
    return true;
}

static bool precedes(const struct finding *a, const struct finding *b)
{
    return a->severity != b->severity ? a->severity > b->severity : a->since < b->since;
}

void findings_add(struct findings *list, const struct finding *finding, const char *format, ...)
{
    char detail[FINDING_DETAIL_MAX];
    size_t len =
        (size_t)snprintf(detail, sizeof(detail), "%s", finding->test ? "test event: " : "");
    struct finding *slot;
    va_list args;

    if (finding->severity > list->verdict)
        list->verdict = finding->severity;
    if (!reserve_one(list)) {
        list->starved = true;
        return;
    }
    for (slot = &list->of[list->count++]; slot > list->of && precedes(finding, slot - 1); slot--)
        *slot = slot[-1];
    *slot = *finding;
    if (slot->advice == NULL && audience_get() == AUDIENCE_BROWSER)
        slot->advice = finding_kinds[slot->code].browser_advice;
    if (slot->advice == NULL)
        slot->advice = finding_kinds[slot->code].advice;
    snprintf(slot->steps, sizeof(slot->steps), "%s%s%s", slot->advice,
             slot->needs_resend ? "; then have the provider resend the events" : "",
             slot->lacks_api_key ? " (to reconcile, first set the endpoint's api_key)" : "");
    if (slot->remedy == REMEDY_NONE)
        slot->remedy = finding_kinds[slot->code].remedy;
    va_start(args, format);
    vsnprintf(detail + len, sizeof(detail) - len, format, args);
    va_end(args);
    text_clean(slot->detail, sizeof(slot->detail), detail, sizeof(detail), 0);
}

const struct finding *findings_find(const struct findings *list, enum finding_code code,
                                    const char *subject)
{
    for (int i = 0; i < list->count; i++) {
        const struct finding *f = &list->of[i];

        if (f->code == code && (subject == NULL || strcmp(f->subject, subject) == 0))
            return f;
    }
    return NULL;
}

static bool is_about_outbox(const struct finding *f)
{
    return strcmp(f->subject, "outbox") == 0;
}

static bool overlaps(const char *filter, const char *name)
{
    return name != NULL && name[0] != '\0' &&
           (tenant_selects(filter, name) || tenant_selects(name, filter));
}

bool finding_concerns(const struct finding *f, const char *subject)
{
    return subject == NULL || overlaps(subject, f->subject) || overlaps(subject, f->endpoint) ||
           overlaps(subject, f->meant_endpoint) ||
           (is_about_outbox(f) && overlaps(subject, f->sink));
}

const char *finding_name(const struct finding *f)
{
    if (f->code == FINDING_DISPATCHER_DOWN)
        return "dispatcher";
    if (f->sink == NULL || !is_about_outbox(f))
        return f->subject;
    return f->endpoint[0] != '\0' ? f->endpoint : f->sink;
}

const char *finding_forward(const struct finding *f, char out[CONF_ENDPOINT_MAX + 1])
{
    if (f->sink == NULL)
        return NULL;
    snprintf(out, CONF_ENDPOINT_MAX + 1, "%s%s", f->sink, f->endpoint + strcspn(f->endpoint, "/"));
    return out;
}

void findings_release(struct findings *list)
{
    free(list->of);
    *list = (struct findings){0};
}

enum { ARGUMENT_MAX = 1024 };

enum argument { NO_ARGUMENT, SUBJECT, ENDPOINT, CAUSE, REASON };

/* The command line of each remedy, without the program's name. */
static const struct {
    const char *words;
    enum argument argument;
    const char *suffix;
    const char *forward_words; /* replaces words for a finding about forwards; may be NULL */
} commands[REMEDIES] = {
    [REMEDY_DOCTOR] = {"doctor", NO_ARGUMENT, ""},
    [REMEDY_CONFIG] = {"config", NO_ARGUMENT, ""},
    [REMEDY_ALERTS] = {"alerts run", NO_ARGUMENT, ""},
    [REMEDY_BACKUP] = {"backup enable", NO_ARGUMENT, ""},
    [REMEDY_MIGRATE] = {"migrate", NO_ARGUMENT, ""},
    [REMEDY_HANDLERS] = {"handlers", NO_ARGUMENT, ""},
    [REMEDY_REJECTED] = {"rejected --endpoint ", SUBJECT, ""},
    [REMEDY_RESPONSE_TIMES] = {"status", NO_ARGUMENT, ""},
    [REMEDY_WORKER] = {"worker --drain", NO_ARGUMENT, ""},
    [REMEDY_DISPATCH] = {"dispatch --drain", NO_ARGUMENT, ""},
    [REMEDY_RECONCILE] = {"reconcile ", SUBJECT, ""},
    [REMEDY_RETRY] = {"retry --cause ", CAUSE, ""},
    [REMEDY_RETRY_FORWARDS] = {"retry --endpoint ", ENDPOINT, ""},
    [REMEDY_RETRY_IGNORED] = {"retry --ignored --endpoint ", SUBJECT, ""},
    [REMEDY_RETRY_FILTERED] = {"retry --ignored --cause '" CAUSE_FILTERED "' --endpoint ", SUBJECT,
                               ""},
    [REMEDY_SKIP] = {"skip --cause ", CAUSE, " --note TEXT"},
    [REMEDY_SKIP_FORWARDS] = {"skip --endpoint ", ENDPOINT, " --note TEXT"},
    [REMEDY_SKIP_IGNORED] = {"skip --state ignored --endpoint ", SUBJECT, " --note TEXT"},
    [REMEDY_SKIP_FILTERED] = {"skip --state ignored --cause '" CAUSE_FILTERED "' --endpoint ",
                              SUBJECT, " --note TEXT"},
    [REMEDY_SKIP_UNVERIFIED] = {"skip " FAILED_UNVERIFIED_ID " --endpoint ", SUBJECT,
                                " --note TEXT"},
    [REMEDY_SKIP_OVERSIZED] = {"skip " FAILED_OVERSIZED_ID " --endpoint ", SUBJECT, " --note TEXT"},
    [REMEDY_REVIEW] = {"review --reason ", REASON, ""},
    [REMEDY_VARIANTS] = {"variants", NO_ARGUMENT, ""},
    [REMEDY_OUTBOX_RETRY] = {"outbox retry --cause ", CAUSE, "", "forward retry --cause "},
    [REMEDY_OUTBOX_SKIP] = {"outbox skip --cause ", CAUSE, "", "forward skip --cause "},
    [REMEDY_OUTBOX_UNROUTED] = {"outbox --state ignored", NO_ARGUMENT, ""},
    [REMEDY_FORWARD] = {"forward ", SUBJECT, ""},
    [REMEDY_FORWARD_SKIP] = {"forward ", SUBJECT, " --skip --note TEXT"},
    [REMEDY_SINK_SKIP] = {"outbox skip --sink ", SUBJECT, "", "forward skip --forward "},
    [REMEDY_SINK_REPLAY] = {"outbox replay --sink ", SUBJECT, " --state ignored"},
    [REMEDY_RESUME] = {"outbox resume ", SUBJECT, "", "forward resume "},
    [REMEDY_RESUME_RESTORED] = {"backup resume", NO_ARGUMENT, ""},
    [REMEDY_RESUME_ENDPOINT] = {"resume ", SUBJECT, ""},
};

const char *severity_name(enum severity severity)
{
    static const char *const names[] = {
        [SEVERITY_OK] = "ok", [SEVERITY_WARNING] = "warning", [SEVERITY_CRITICAL] = "critical"};

    return names[severity];
}

const char *findings_failing(const struct findings *list, const char *subject)
{
    for (int i = 0; i < list->count; i++) {
        const struct finding *f = &list->of[i];

        if (f->cause != NULL && !f->test && finding_concerns(f, subject))
            return f->sink != NULL      ? "forwards are failing"
                   : is_about_outbox(f) ? "messages are failing"
                                        : "events are failing";
    }
    return NULL;
}

const char *findings_verdict(const struct findings *list)
{
    return list->verdict == SEVERITY_OK && findings_failing(list, NULL) != NULL
               ? "failing"
               : severity_name(list->verdict);
}

const char *finding_severity(const struct finding *finding)
{
    return finding->severity == SEVERITY_OK ? "notice" : severity_name(finding->severity);
}

const char *finding_time(int64_t seconds, char out[TEXT_TIME_MAX])
{
    return seconds != 0 ? text_utc(seconds, out) : NULL;
}

const char *finding_label(const struct finding *finding)
{
    const struct finding_kind *kind = &finding_kinds[finding->code];

    return kind->label != NULL ? kind->label : kind->state;
}

static const char *summarize(const struct finding *finding, const char *label,
                             char out[FINDING_LINE_MAX])
{
    const char *name = finding_name(finding), *type = finding->event_type;
    char line[FINDING_LINE_MAX];

    if (finding->count == 0)
        snprintf(line, sizeof(line), "%.200s: %s", name, finding->detail);
    else
        snprintf(line, sizeof(line), "%.200s%s%.200s: %" PRId64 " %s (%s)", name,
                 type != NULL ? " " : "", type != NULL ? type : "", finding->count, label,
                 finding->detail);
    text_clean(out, FINDING_LINE_MAX, line, FINDING_LINE_MAX, 0);
    return out;
}

const char *finding_summary(const struct finding *finding, char out[FINDING_LINE_MAX])
{
    return summarize(finding, finding_label(finding), out);
}

const char *finding_check_summary(const struct finding *finding, char out[FINDING_LINE_MAX])
{
    const char *label = finding_kinds[finding->code].check_label;

    return summarize(finding, label != NULL ? label : finding_label(finding), out);
}

/* Handlers choose the reasons of reviews, so an argument may contain anything. */
static const char *shell_quote(const char *text, char out[ARGUMENT_MAX])
{
    static const char plain[] = "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789._-";
    char clean[ARGUMENT_MAX / 4], *to = out;

    if (text[strspn(text, plain)] == '\0')
        return text;
    text_clean(clean, sizeof(clean), text, sizeof(clean), 0);
    *to++ = '\'';
    for (const char *c = clean; *c != '\0'; c++) {
        if (*c == '\'')
            to = stpcpy(to, "'\\'");
        *to++ = *c;
    }
    memcpy(to, "'", 2);
    return out;
}

static void add_option(char line[FINDING_LINE_MAX], const char *name, const char *value)
{
    char quoted[ARGUMENT_MAX];
    size_t len = strlen(line);

    snprintf(line + len, FINDING_LINE_MAX - len, " --%s %s", name, shell_quote(value, quoted));
}

static const char *words_of(const struct finding *f, enum remedy remedy)
{
    return f->sink != NULL && commands[remedy].forward_words != NULL
               ? commands[remedy].forward_words
               : commands[remedy].words;
}

struct remedy_scope finding_scope(const struct finding *finding, enum remedy remedy)
{
    /* These remedies would discard any ignored event, so they are narrowed as far as possible. */
    const bool narrow = remedy == REMEDY_SKIP_IGNORED || remedy == REMEDY_SKIP_FILTERED;
    struct remedy_scope scope = {0};

    if (narrow || remedy == REMEDY_RETRY_IGNORED || remedy == REMEDY_SINK_REPLAY)
        scope.type = finding->event_type;
    if (remedy == REMEDY_SKIP_IGNORED && finding->skip_type != NULL)
        scope.type = finding->skip_type;
    if (commands[remedy].argument == SUBJECT)
        scope.since = finding->remedy_since;
    if (narrow)
        scope.until = finding->latest + 1;
    return scope;
}

const char *finding_command(const struct finding *finding, enum remedy remedy,
                            char out[FINDING_LINE_MAX])
{
    const char *const arguments[] = {[NO_ARGUMENT] = "",
                                     [SUBJECT] = finding->subject,
                                     [ENDPOINT] = finding->endpoint,
                                     [CAUSE] = finding->cause,
                                     [REASON] = finding->reason};
    char quoted[ARGUMENT_MAX], type[ARGUMENT_MAX], from[TEXT_TIME_MAX], to[TEXT_TIME_MAX],
        forward[CONF_ENDPOINT_MAX + 1];
    const struct remedy_scope scope = finding_scope(finding, remedy);
    const char *start = remedy == REMEDY_RECONCILE ? " --from " : " --since ";
    bool typed = scope.type != NULL;
    bool since = finding_time(scope.since, from) != NULL;
    bool until = finding_time(scope.until, to) != NULL;

    if (remedy == REMEDY_NONE)
        return NULL;
    snprintf(out, FINDING_LINE_MAX, "%s%s%s%s%s%s%s%s%s", words_of(finding, remedy),
             shell_quote(arguments[commands[remedy].argument], quoted), typed ? " --type " : "",
             typed ? shell_quote(scope.type, type) : "", since ? start : "", since ? from : "",
             until ? " --until " : "", until ? to : "", commands[remedy].suffix);
    if (remedy == REMEDY_RETRY_FORWARDS || remedy == REMEDY_SKIP_FORWARDS ||
        (remedy == REMEDY_SINK_SKIP && finding->cause != NULL))
        add_option(out, "cause", finding->cause);
    if ((remedy == REMEDY_OUTBOX_RETRY || remedy == REMEDY_OUTBOX_SKIP) && finding->sink != NULL)
        add_option(out, "forward", finding_forward(finding, forward));
    return out;
}
