/* rejected.h: /rejected?endpoint=NAME, the samples of rejected requests. */
#ifndef HOOKONCE_DASHBOARD_REJECTED_H
#define HOOKONCE_DASHBOARD_REJECTED_H

#include "page.h"

enum status rejected_page(struct page *p);
/* Adds a card with an endpoint's latest samples, if it has any that the role may read. */
enum status rejected_recent(struct page *p, const char *endpoint);

#endif
