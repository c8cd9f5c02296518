/* serve.h: one run of hookonce serve. main.c prepares it from the options, and serve.c says which
 * parts it has and when they start. */
#ifndef HOOKONCE_SERVE_H
#define HOOKONCE_SERVE_H

#include "cli/serving.h"
#include "database.h"
#include "endpoint.h"
#include "logins.h"
#include "parts.h"
#include "web_server.h"

struct serve {
    struct endpoints endpoints; /* of --provider */
    struct state state;
    struct serving serving;
    struct web_server web;
    struct logins logins;
    bool is_private; /* the database is, and so runs as a part */
    struct database database;
    struct parts parts;
    struct conf *conf;
    char hookonce[CONF_PATH_MAX], responder[CONF_PATH_MAX], dashboard[CONF_PATH_MAX];
    struct process purge; /* without argv: there is none */
    char purge_options[CONF_PATH_MAX];
    bool raw_log;
    const struct part *migration, *purging, *dispatcher, *alerts; /* NULL: not added yet */
};

/* Starts the parts, and returns when the port is open. ST_REFUSED: parts_step returned false. */
enum status serve_start(struct serve *s);
/* Returns when serve must stop. */
void serve_supervise(struct serve *s);

#endif
