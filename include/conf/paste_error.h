/* paste_error.h: likely pasting mistakes in secrets and API keys. A value that is in use may look
 * like one, so reading a configuration never rejects it for this. No message quotes the value. */
#ifndef HOOKONCE_PASTE_ERROR_H
#define HOOKONCE_PASTE_ERROR_H

#include "conf/conf.h"

/* Returns a static phrase to follow "the secret", or NULL if the value looks right. */
const char *paste_error_in_value(const char *value) MUST_CHECK;
/* Returns whether one of the endpoint's secrets, or its api_key, has a slip; only then writes
 * out. */
bool paste_error_in_endpoint(const struct conf_endpoint *e, char out[CONF_ERROR_MAX]) MUST_CHECK;

#endif
