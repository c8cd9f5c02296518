/* routes.h: the pages that only the router calls. Each is in the file named after its URL. */
#ifndef HOOKONCE_DASHBOARD_ROUTES_H
#define HOOKONCE_DASHBOARD_ROUTES_H

#include "page.h"

enum status about_page(struct page *p) MUST_CHECK;
enum status alerts_page(struct page *p) MUST_CHECK;
/* Runs the action that a posted form names, and shows the result. */
enum status do_page(struct page *p) MUST_CHECK;
enum status endpoint_page(struct page *p) MUST_CHECK;
enum status event_page(struct page *p) MUST_CHECK;
/* For an operator's POST: the event's page with its payload. Writes the audit log first. */
enum status event_payload_page(struct page *p) MUST_CHECK;
enum status log_page(struct page *p) MUST_CHECK;
enum status metrics_page(struct page *p) MUST_CHECK;
enum status outbox_page(struct page *p) MUST_CHECK;
enum status reviews_page(struct page *p) MUST_CHECK;
enum status status_json_page(struct page *p) MUST_CHECK;

#endif
