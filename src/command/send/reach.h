/* reach.h: what a URL reaches, hookonce or an application's route. With the rule of the guide "Keep
 * your route's URL", one URL reaches both: the route gets only forwards and browsers' requests. */
#ifndef HOOKONCE_COMMAND_SEND_REACH_H
#define HOOKONCE_COMMAND_SEND_REACH_H

#include "admin/rule_check.h"

#define REACH_NO_RULE "this is a forward's route, and no rule sends its requests to hookonce"

/* Returns the forward whose route has this URL, or NULL. The forward itself may call the route at
 * an internal address. */
const struct conf_sink *reach_forward(const struct conf *conf, const char *url) MUST_CHECK;

#endif
