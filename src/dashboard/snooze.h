/* snooze.h: the form that snoozes alerts, and its action. Both work without the database. */
#ifndef HOOKONCE_DASHBOARD_SNOOZE_H
#define HOOKONCE_DASHBOARD_SNOOZE_H

#include "action.h"
#include "admin/alerts.h"
#include "admin/findings.h"

bool page_has_alerts(const struct page *p) MUST_CHECK;
/* Adds the form that snoozes the alerts with a code. subject NULL: any subject. */
void snooze_form(struct page *p, const char *opener, const char *code, const char *subject);
/* Adds the form for a finding, or a link to its snooze. state NULL: unreadable. */
void snooze_control(struct page *p, const struct alert_state *state, const struct finding *finding);
/* Variant 1 starts a snooze, 0 ends it. */
enum status action_snooze(struct page *p, const struct action *action, const char *value);

#endif
