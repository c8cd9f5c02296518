/* routes.h: the pages that only the router calls. Each is in the file named after its URL. */
#ifndef HOOKONCE_DASHBOARD_ROUTES_H
#define HOOKONCE_DASHBOARD_ROUTES_H

#include "page.h"

enum status about_page(struct page *p);
enum status alerts_page(struct page *p);
/* Runs the action that a posted form names, and shows the result. */
enum status do_page(struct page *p);
enum status endpoint_page(struct page *p);
enum status event_page(struct page *p);
/* For an operator's POST: the event's page with its payload. Writes the audit log first. */
enum status event_payload_page(struct page *p);
enum status log_page(struct page *p);
enum status metrics_page(struct page *p);
enum status outbox_page(struct page *p);
enum status reviews_page(struct page *p);
enum status status_json_page(struct page *p);

#endif
