/* forward_key.h: the key of a forward, and its confirmation. hookonce sends the key in
 * Hookonce-Key. The application stores it in the transaction of the effect, and confirms the commit
 * by echoing it in Hookonce-Applied. A command prints that header as a line of its standard output.
 */
#ifndef HOOKONCE_FORWARD_KEY_H
#define HOOKONCE_FORWARD_KEY_H

#define FORWARD_KEY_LEN 64 /* lowercase hex digits */

enum forward_echo {
    ECHO_NONE,
    ECHO_WRONG, /* not the key that was sent */
    ECHO_KEY,
};

/* Compares the value of Hookonce-Applied with the key. Ignores surrounding white space and letter
 * case. An empty value is ECHO_NONE. */
enum forward_echo forward_key_echo(const char *key, const char *applied);

#endif
