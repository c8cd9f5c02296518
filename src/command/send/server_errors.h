/* server_errors.h: explains responses that came from the web server instead of hookonce, and says
 * how to fix the cause. An explanation lasts until the next one is asked for. */
#ifndef HOOKONCE_COMMAND_SEND_SERVER_ERRORS_H
#define HOOKONCE_COMMAND_SEND_SERVER_ERRORS_H

#include "http/web.h"

/* How a request differs from one to which hookonce has responded. */
enum peculiarity {
    PECULIAR_NOTHING,
    PECULIAR_SIZE, /* it is larger than 128 KiB */
    PECULIAR_TEXT  /* it has text that firewalls often reject */
};

/* Returns the explanation; NULL if the response is from hookonce. */
const char *server_error_explain(const struct web_response *response, enum peculiarity peculiarity);

/* Likewise for the request of rule_check_post, which hookonce never accepts. */
const char *server_error_of_check(const struct web_response *response);

/* Returns a second explanation, for a response that a site may give to a path that it does not
 * know; otherwise NULL. */
const char *server_error_routing_advice(const struct web_response *response);

/* Returns whether the web server sent the file hookonce.fcgi instead of running it. */
bool server_error_program(const struct web_response *response);

#endif
