/* export.h: downloads of the events of a filter or a search. */
#ifndef HOOKONCE_DASHBOARD_EXPORT_H
#define HOOKONCE_DASHBOARD_EXPORT_H

#include "admin/export.h"
#include "page.h"

/* Adds a card with the download buttons. */
void export_card(struct page *p, const struct export_query *query);

/* These stream the response and set p->sent, unless they fail before the first byte. */
enum status export_page(struct page *p);
/* For an operator's POST: includes payloads, and writes the audit log first. */
enum status export_payloads_page(struct page *p);

#endif
