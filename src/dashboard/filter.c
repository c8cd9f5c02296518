#include "filter.h"

#include "html.h"

#include <stdio.h>
#include <string.h>
#include <time.h>

static bool read_conditions(const struct fields *fields, struct events_filter *filter,
                            char wrong[FIELDS_WRONG_MAX])
{
    for (const struct field *field = fields->of; field < fields->of + fields->count; field++) {
        const char *problem = NULL;

        if (strcmp(field->name, "when") == 0 && field->value[0] != '\0')
            problem = events_filter_add_when(filter, field->value);
        if (problem != NULL) {
            snprintf(wrong, FIELDS_WRONG_MAX, "Condition %s.", problem);
            return false;
        }
    }
    return true;
}

static bool read_fields(struct page *p, struct fields *fields, struct events_filter *filter,
                        char wrong[FIELDS_WRONG_MAX])
{
    *filter = (struct events_filter){
        .endpoint = fields_trim(fields, "endpoint"),
        .forward = fields_trim(fields, "forward"),
        .type = fields_trim(fields, "type"),
        .state = states_canonical(RECEIPT_STATES, fields_get(fields, "state"), p->states),
        .cause = fields_get(fields, "cause"),
        .failed = fields_get(fields, "failed") != NULL,
        .word = fields_trim(fields, "search"),
        .subjects_only = !p->is_operator,
        .until_id = fields_get(fields, "before_id"),
    };
    return fields_time(fields, "since", "Since", &filter->since, wrong) &&
           fields_time(fields, "before", "Before", &filter->until, wrong) &&
           read_conditions(fields, filter, wrong);
}

bool filter_read(struct page *p, struct fields *fields, struct events_filter *filter,
                 char wrong[FIELDS_WRONG_MAX])
{
    if (!read_fields(p, fields, filter, wrong)) {
        p->code = 400;
        return false;
    }
    if (filter->when[0] != '\0' && !p->is_operator) {
        p->code = 403;
        snprintf(wrong, FIELDS_WRONG_MAX,
                 "Only operators can use a condition, because it reveals what payloads contain.");
        return false;
    }
    return true;
}

/* A part of a filter as text. */
struct term {
    const char *field, *option; /* the option of the CLI may be NULL */
    const char *value;          /* NULL: the filter lacks this part */
};

static void visit_terms(const struct events_filter *f, void (*visit)(void *self, struct term term),
                        void *self)
{
    char since[EVENTS_TIME_MAX], until[EVENTS_TIME_MAX], when[EVENTS_WHEN_MAX];
    const struct term terms[] = {
        {"endpoint", "endpoint", f->endpoint},
        {"forward", "forward", f->forward},
        {"type", "type", f->type},
        {"state", "state", f->state},
        {"cause", "cause", f->cause},
        {"failed", "failed", f->failed ? "1" : NULL},
        {"since", "since", f->since != 0 ? events_format_time(f->since, since) : NULL},
        {"before", "until", f->until != 0 ? events_format_time(f->until, until) : NULL},
        {"before_id", NULL, f->until_id},
        {"search", "search", f->word},
    };

    for (size_t i = 0; i < ARRAY_LEN(terms); i++) {
        if (terms[i].value != NULL)
            visit(self, terms[i]);
    }
    for (int n = 0; events_filter_when(f, n, when); n++)
        visit(self, (struct term){"when", "when", when});
}

static void add_hidden(void *page, struct term term)
{
    page_hidden(page, term.field, term.value);
}

void filter_add_hidden(struct page *p, const struct events_filter *filter)
{
    visit_terms(filter, add_hidden, p);
}

static void append_option(void *actor, struct term term)
{
    if (term.option != NULL)
        actor_append(actor, term.option, strcmp(term.option, "failed") == 0 ? NULL : term.value);
}

void filter_audit(const struct events_filter *filter, struct actor *actor)
{
    visit_terms(filter, append_option, actor);
}

const char *filter_show_time(int64_t time, char out[FILTER_TIME_MAX])
{
    const time_t seconds = (time_t)(time / EVENTS_SECOND);
    struct tm tm;

    if (localtime_r(&seconds, &tm) == NULL || strftime(out, FILTER_TIME_MAX, "%F %T %Z", &tm) == 0)
        out[0] = '\0';
    return out;
}

void filter_add_period(struct page *p, const char *subject, int64_t since, int64_t until)
{
    char time[FILTER_TIME_MAX];

    if (since == 0 && until == 0)
        return;
    buf_format(&p->html, "<p class=\"soft\">%s", subject);
    if (since != 0) {
        buf_text(&p->html, " since ");
        html_element(&p->html, "b", filter_show_time(since, time));
    }
    if (until != 0) {
        buf_text(&p->html, since != 0 ? " and before " : " before ");
        html_element(&p->html, "b", filter_show_time(until, time));
    }
    buf_text(&p->html, ".</p>\n");
}
