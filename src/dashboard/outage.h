/* outage.h: tells what happens to new events while the database is unavailable. Owns nothing. */
#ifndef HOOKONCE_DASHBOARD_OUTAGE_H
#define HOOKONCE_DASHBOARD_OUTAGE_H

#include "page.h"

/* Adds a card with a row for each endpoint; nothing without a configuration. */
void outage_card(struct page *p);
/* Writes the whole page for an action that has not run, because there is no database. */
void outage_refuse_action(struct page *p);

#endif
