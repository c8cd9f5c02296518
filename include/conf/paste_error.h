/* paste_error.h: detects likely copy-and-paste errors in secrets and API keys. A working value may
 * look like one, so they are only reported and never make loading fail. No message quotes the
 * value. */
#ifndef HOOKONCE_PASTE_ERROR_H
#define HOOKONCE_PASTE_ERROR_H

#include "conf/conf.h"

/* Returns a static phrase to follow "the secret", or NULL if the value looks right. */
const char *paste_error_in_value(const char *value) MUST_CHECK;
/* Returns whether one of the endpoint's secrets, or its api_key, looks like a paste error. If so,
 * writes a message to out. */
bool paste_error_in_endpoint(const struct conf_endpoint *e, char out[CONF_ERROR_MAX]) MUST_CHECK;

#endif
