/* events.h: /events lists receipts, newest first, filtered by the URL's query. A large table is
 * scanned backwards in time ranges, until the page is full or 0.3 seconds have passed. */
#ifndef HOOKONCE_EVENTS_H
#define HOOKONCE_EVENTS_H

#include "admin/events.h"
#include "page.h"

enum status events_page(struct page *p);
/* Adds the newest receipts as a card. endpoint NULL: all. */
enum status events_recent(struct page *p, const char *endpoint);

#endif
