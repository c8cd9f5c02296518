/* server_errors.h: explains answers of the web server itself, given before hookonce is asked, each
 * with advice in a sentence. */
#ifndef HOOKONCE_COMMAND_SEND_SERVER_ERRORS_H
#define HOOKONCE_COMMAND_SEND_SERVER_ERRORS_H

#include "http/web.h"

/* Returns the meaning; NULL: hookonce answered. is_long: the event had more than 128 KiB, and
 * hookonce has answered a short one. */
const char *server_error_answer(const struct web_response *answer, bool is_long);

/* Returns whether the answer is the file hookonce.fcgi itself, which the web server should have
 * run. */
bool server_error_program(const struct web_response *answer);

#endif
