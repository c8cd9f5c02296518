/* filter.h: the filter of events as a form's fields. The list of events, its export and its actions
 * all read and repeat it with these functions, so that they select the same events. */
#ifndef HOOKONCE_DASHBOARD_FILTER_H
#define HOOKONCE_DASHBOARD_FILTER_H

#include "admin/events.h"
#include "page.h"

#define FILTER_FIELDS   "endpoint forward type state cause failed search when since before before_id"
#define FILTER_TIME_MAX 64

/* The filter points into fields and p->states. Returns false if a field is invalid, or if
 * the user may not use it. wrong then names it, and p->code is set. */
bool filter_read(struct page *p, struct fields *fields, struct events_filter *filter,
                 char wrong[FIELDS_WRONG_MAX]) MUST_CHECK;
/* Adds the filter to a form. Its times are in UTC there, so that they mean the same later. */
void filter_add_hidden(struct page *p, const struct events_filter *filter);
/* Appends the filter to the actor's command, as the options that select the same events. */
void filter_audit(const struct events_filter *filter, struct actor *actor);

/* Writes a time in the page's zone, with the name of that zone. Returns out. */
const char *filter_show_time(int64_t time, char out[FILTER_TIME_MAX]);
/* Says how typed times were understood: "SUBJECT since ... and before ...". Either may be 0. */
void filter_add_period(struct page *p, const char *subject, int64_t since, int64_t until);

#endif
