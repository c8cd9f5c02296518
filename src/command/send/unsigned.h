/* unsigned.h: selftest --unsigned, which asks only whether a request of some size reaches hookonce.
 * It sends the request of provider/url_check.h, so nothing is stored or counted. */
#ifndef HOOKONCE_COMMAND_SEND_UNSIGNED_H
#define HOOKONCE_COMMAND_SEND_UNSIGNED_H

#include "cli/cmd.h"

/* Sends a body of at least so many bytes to the command's URL, or else to an endpoint at base_url,
 * and prints the result. Returns ST_OK if hookonce has responded. */
enum status unsigned_test(const struct command *c, size_t bytes);

#endif
