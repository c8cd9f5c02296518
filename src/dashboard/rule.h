/* rule.h: the Setup page's row for the web server's rule of an endpoint, and its button. */
#ifndef HOOKONCE_DASHBOARD_RULE_H
#define HOOKONCE_DASHBOARD_RULE_H

#include "action.h"

/* Adds the row of a usable endpoint that declares a rule. */
void rule_row(struct page *p, const struct conf_endpoint *endpoint, bool has_events);
enum status action_check_rule(struct page *p, const struct action *action, const char *name);

#endif
