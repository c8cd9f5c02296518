/* placeholder.h: detects a value that points elsewhere in a syntax that hookonce does not expand,
 * such as ${VAR}. The text itself is then used, and a secret becomes one that anybody can guess.
 * Such a value may be in use, so it never makes loading fail. No message quotes the value. */
#ifndef HOOKONCE_PLACEHOLDER_H
#define HOOKONCE_PLACEHOLDER_H

#include "conf/conf.h"

/* Returns whether a name ends in "secret", "key", "token" or "password", in any case. */
bool placeholder_ends_like_secret(const char *name, size_t len) MUST_CHECK;
/* Returns whether a text has a variable of a shell or a template. Suits the value of any key. */
bool placeholder_has_variable(const char *text) MUST_CHECK;
/* Also recognizes program code, secret stores and <your secret>. Suits a header's value. */
bool placeholder_in_credential(const char *text) MUST_CHECK;
/* Also recognizes a file's path and a variable's name. Returns a static phrase to follow "the
 * secret", or NULL. */
const char *placeholder_in_secret(const char *text) MUST_CHECK;

/* These return whether one of a section's secrets is a placeholder, and write a message to out.
 * They look into the files and variables that this process can read, even if the configuration was
 * loaded without secrets, and keep nothing. tenant: one of the section's, or NULL for the values
 * that no tenant owns. */
bool placeholder_in_endpoint(const struct conf_endpoint *e, const char *tenant,
                             char out[CONF_ERROR_MAX]) MUST_CHECK;
bool placeholder_in_sink(const struct conf_sink *sink, char out[CONF_ERROR_MAX]) MUST_CHECK;
/* The same for a secret that was never filled in: it has at most white space and quotes. */
bool empty_secret_in_endpoint(const struct conf_endpoint *e, const char *tenant,
                              char out[CONF_ERROR_MAX]) MUST_CHECK;
bool empty_secret_in_sink(const struct conf_sink *sink, char out[CONF_ERROR_MAX]) MUST_CHECK;

#endif
