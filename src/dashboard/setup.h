/* setup.h: /setup, a checklist for hosts without a shell: the configuration, the database, the
 * tables, the URL to give to the provider, and the last rejected request. The page works even if
 * all of them are missing. */
#ifndef HOOKONCE_DASHBOARD_SETUP_H
#define HOOKONCE_DASHBOARD_SETUP_H

#include "action.h"
#include "admin/health.h"
#include "page.h"

enum status setup_page(struct page *p);
/* Adds the checklist. */
void setup_checklist(struct page *p, const struct health *health);
/* Connects to the application behind the forward that the form's field "sink" names. */
enum status action_test_forward(struct page *p, const struct action *action, const char *value);

#endif
