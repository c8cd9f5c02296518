/* route_url.h: the URL that an application's route sees, which sign_url = sink has signed in place
 * of the endpoint's. Owns nothing. */
#ifndef HOOKONCE_ROUTE_URL_H
#define HOOKONCE_ROUTE_URL_H

#include "conf/conf.h"

/* Returns whether a custom header changes the URL that the route sees. */
bool route_url_uses(const struct conf_header *header) MUST_CHECK;

/* Appends the URL that a route reconstructs when url is called with a sink's headers Host and
 * X-Forwarded-Proto. It has no user and no fragment. */
void route_url(const struct conf_sink *sink, const char *url, struct buf *out);

/* Returns the endpoint's sink with sign_url = sink whose route a URL calls, or NULL. The host may
 * differ, as it does in development, if the path tells the route from the endpoint. With any, the
 * URL is known to be a route's, and the first such sink is the fallback. */
const struct conf_sink *route_url_sink(const struct conf_endpoint *endpoint, const char *url,
                                       bool any) MUST_CHECK;

/* Returns the endpoint's HTTP sink for which a route's URL stands: the one with that URL, or else
 * the first with its path, or else the first. NULL: the endpoint has no HTTP sink. */
const struct conf_sink *route_url_nearest_sink(const struct conf_endpoint *endpoint,
                                               const char *url) MUST_CHECK;

#endif
