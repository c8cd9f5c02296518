/* reach.h: what a URL reaches, hookonce or an application's route. With the rule of the guide "Keep
 * your route's URL", one URL reaches both: the route gets only forwards and browsers' requests. */
#ifndef HOOKONCE_COMMAND_SEND_REACH_H
#define HOOKONCE_COMMAND_SEND_REACH_H

#include "conf/conf.h"
#include "http/web.h"

#define REACH_GUIDE "the guide \"Keep your route's URL\""
#define REACH_NO_RULE                                                                              \
    "this is a forward's route, and no rule sends its requests to hookonce: see " REACH_GUIDE

/* Returns the forward whose route has this URL, or NULL. The forward itself may call the route at
 * an internal address. */
const struct conf_sink *reach_forward(const struct conf *conf, const char *url) MUST_CHECK;

/* Posts the unsigned request of url_check.h. endpoint: the one to expect; NULL: any. header: a
 * further line, with its line feed, or "". Returns as web_call does. The caller releases
 * response->body. */
enum status reach_check(const char *url, const struct conf_endpoint *endpoint, const char *header,
                        struct web_response *response) MUST_CHECK;

#endif
