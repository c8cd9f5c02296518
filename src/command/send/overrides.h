/* overrides.h: the option --set PATH=VALUE of trigger and check-route, which puts the user's own
 * values into a sample event. Owns nothing, and reports mistakes on stderr. */
#ifndef HOOKONCE_SEND_OVERRIDES_H
#define HOOKONCE_SEND_OVERRIDES_H

#include "cli/cmd.h"
#include <json-c/json_object.h>

/* The option's row. It is exact, so that --se still means --secret. */
/* clang-format off */
#define OVERRIDES_OPTION                                                                           \
    {"set", "PATH=VALUE", "set a member of the sample; may be repeated", .exact = true,            \
     .repeatable = true}
/* clang-format on */

/* Sets each member, and creates missing objects on the way. ST_USAGE: an override is malformed, or
 * its path leads through a value that has no members. ST_NOMEM. */
enum status overrides_apply(const struct cmd_values *overrides,
                            struct json_object *event) MUST_CHECK;

/* The same for a URL-encoded form, where a path is a field's name. */
enum status overrides_apply_to_form(const struct cmd_values *overrides,
                                    struct buf *form) MUST_CHECK;

#endif
