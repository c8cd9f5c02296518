/* server_errors.h: explains responses that came from the web server instead of hookonce, and says
 * how to fix the cause. */
#ifndef HOOKONCE_COMMAND_SEND_SERVER_ERRORS_H
#define HOOKONCE_COMMAND_SEND_SERVER_ERRORS_H

#include "http/web.h"

/* Returns the explanation; NULL if the response is from hookonce. is_long: the event was larger
 * than 128 KiB, and hookonce has responded to a short one. */
const char *server_error_explain(const struct web_response *response, bool is_long);

/* Returns whether the web server sent the file hookonce.fcgi instead of running it. */
bool server_error_program(const struct web_response *response);

#endif
