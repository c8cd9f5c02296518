/* site_connections.h: limits the database connections of a process that serves many sites. A site
 * reserves a place (sites.h) before it uses its session. At the limit, the least recently used site
 * loses its place: its connection passes to the new site if both are schemas of one database with
 * the same login, and is closed otherwise. Owns no memory; no transaction may be open. */
#ifndef HOOKONCE_SITE_CONNECTIONS_H
#define HOOKONCE_SITE_CONNECTIONS_H

#include <stdint.h>

/* libfcgi uses select, so all descriptors must stay below 1024. */
#define SITE_CONNECTIONS_MAX 960

struct site_connections {
    int limit, count;
    uint64_t uses;
    struct site *holders[SITE_CONNECTIONS_MAX];
};

/* Reads the limit from HOOKONCE_CONNECTIONS into a zeroed struct. Logs an invalid value. */
void site_connections_init(struct site_connections *all);

#endif
