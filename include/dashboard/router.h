/* router.h: handles a request to the dashboard: finds the page, the user and the user's
 * permissions. */
#ifndef HOOKONCE_DASHBOARD_ROUTER_H
#define HOOKONCE_DASHBOARD_ROUTER_H

#include "http/http.h"

/* Writes the complete response to one request. self is not used. */
void router_handle(void *self, struct http_request *request, struct http_reply *reply);

#endif
