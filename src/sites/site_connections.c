#include "site_connections.h"

#include "common/log.h"
#include "sites/sites.h"

#include <stdlib.h>
#include <string.h>
#include <sys/resource.h>

enum { DEFAULT_LIMIT = 8, SPARE_FILES = 1024 - SITE_CONNECTIONS_MAX };

static long configured_limit(void)
{
    const char *text = getenv("HOOKONCE_CONNECTIONS");
    char *end;
    long limit;

    if (text == NULL || text[0] == '\0')
        return DEFAULT_LIMIT;
    limit = strtol(text, &end, 10);
    if (limit >= 1 && end[strspn(end, " \t\r\n")] == '\0')
        return limit;
    log_say("HOOKONCE_CONNECTIONS must be a whole number of at least 1, not \"%.40s\": using %d",
            text, DEFAULT_LIMIT);
    return DEFAULT_LIMIT;
}

void site_connections_init(struct site_connections *all)
{
    long limit = configured_limit();
    struct rlimit files;

    all->limit = limit < SITE_CONNECTIONS_MAX ? (int)limit : SITE_CONNECTIONS_MAX;
    if (all->limit <= DEFAULT_LIMIT || getrlimit(RLIMIT_NOFILE, &files) != 0 ||
        files.rlim_cur >= (rlim_t)all->limit + SPARE_FILES)
        return;
    all->limit = (int)files.rlim_cur - SPARE_FILES;
    if (all->limit < DEFAULT_LIMIT)
        all->limit = DEFAULT_LIMIT;
    log_say("the limit of open files allows only %d of HOOKONCE_CONNECTIONS: raise ulimit -n",
            all->limit);
}

static bool is_connected(const struct site *site)
{
    return site->db != NULL && db_connected(site->db);
}

/* Both sites must set the key `schema`. Otherwise the search_path may come from the connection, and
 * would point to the other site. */
static bool can_take_over(const struct site *site, const struct site *from)
{
    const struct conf *a = site->conf, *b = from->conf;

    return !is_connected(site) && a->schema != NULL && b->schema != NULL &&
           a->prepare == b->prepare && strcmp(a->database, b->database) == 0;
}

/* Returns a holder without a connection, else the least recently used one. */
static struct site **cheapest_place(struct site_connections *all)
{
    struct site **oldest = all->holders;

    for (int i = 0; i < all->count; i++) {
        if (!is_connected(all->holders[i]))
            return &all->holders[i];
        if (all->holders[i]->reserved < (*oldest)->reserved)
            oldest = &all->holders[i];
    }
    return oldest;
}

static void replace_holder(struct site **place, struct site *site)
{
    struct site *old = *place;

    if (is_connected(old) && can_take_over(site, old))
        db_take_connection(site->db, old->db);
    else if (is_connected(old))
        (void)db_close_idle(old->db, 0);
    old->reserved = 0;
    *place = site;
}

void site_reserve_connection(struct site *site)
{
    struct site_connections *all = site->connections;

    if (site->reserved == 0 && all->count < all->limit)
        all->holders[all->count++] = site;
    else if (site->reserved == 0)
        replace_holder(cheapest_place(all), site);
    site->reserved = ++all->uses;
}
