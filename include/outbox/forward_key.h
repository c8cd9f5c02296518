/* forward_key.h: the key of a forward, its signature and its confirmation
 * (src/sdk/protocol.md). hookonce sends the key in Hookonce-Key. The application stores
 * it in the transaction of the effect, and confirms the commit by echoing it in Hookonce-Applied. A
 * command prints that header as a line of its standard output. */
#ifndef HOOKONCE_FORWARD_KEY_H
#define HOOKONCE_FORWARD_KEY_H

#include "conf/conf.h"

#define FORWARD_KEY_LEN 64 /* lowercase hex digits */

/* Returns the secrets that sign keys: the sink's or else the endpoint's, without public keys and
 * identifiers, and then the application's, if they apply to the sink. sink may be NULL. The result
 * borrows its texts, and must not be released. */
struct secrets forward_key_secrets(const struct conf_sink *sink,
                                   const struct scheme_policy *endpoint) MUST_CHECK;

/* Appends the line of Hookonce-Signature, unless there is no secret. rollback: also appends the
 * Hookonce-Trial that makes the application roll back. ST_NOMEM, ST_INTERNAL. */
enum status forward_key_sign(const char *key, const struct secrets *secrets, bool rollback,
                             struct digest_part body, struct buf *lines);

enum forward_echo {
    ECHO_NONE,
    ECHO_WRONG, /* not the key that was sent */
    ECHO_KEY,
};

/* Compares the value of Hookonce-Applied with the key. Ignores surrounding white space and letter
 * case. An empty value is ECHO_NONE. */
enum forward_echo forward_key_echo(const char *key, const char *applied);

#endif
