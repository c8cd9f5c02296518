/* rule_text.h: writes the web server's rule that sends the requests for a route's URL to hookonce,
 * for the user to paste. Owns nothing, and edits no file. */
#ifndef HOOKONCE_ADMIN_RULE_TEXT_H
#define HOOKONCE_ADMIN_RULE_TEXT_H

#include "conf/conf.h"

#define RULE_FRONT_FILE "hookonce-front.php"
/* Accompanies every rule for the front. */
#define RULE_FRONT_CAUTION                                                                         \
    "If the web server has a password, an address list or other settings for the route alone, give the front the same."

struct rule_parts;

struct rule_server {
    const char *name;  /* as in setup --server */
    const char *title; /* for people */
    const char *place; /* where the rule goes; follows "Put this rule" */
    void (*write)(const struct rule_parts *parts, struct buf *out);
};

enum { RULE_SERVERS = 3 };
extern const struct rule_server rule_servers[RULE_SERVERS];

/* Appends the rule of a usable endpoint that declares one. target: the path at which the route's
 * host serves the endpoint, such as /cgi-bin/hookonce.fcgi/hookonce/stripe. If a path has a
 * character that a server would take for syntax, appends a comment that says so instead. */
void rule_text(const struct rule_server *server, const struct conf_endpoint *endpoint,
               const char *target, struct buf *out);

#endif
