#include "spool/spool_site.h"

#include "common/digest.h"
#include "conf/site_file.h"
#include "postgres/db_place.h"

#include <inttypes.h>
#include <stdio.h>
#include <string.h>

/* No site's name has a slash. */
#define DATABASE "database/"
#define DEFAULT  "default/"

/* The password and the TLS settings are left out: correcting them often ends an outage. */
static const char *database_name(const struct conf *conf, char room[SPOOL_SITE_MAX])
{
    uint64_t digest;

    if (!db_place_digest(conf->database, &digest))
        return DATABASE;
    snprintf(room, SPOOL_SITE_MAX, DATABASE "%016" PRIx64, digest);
    return room;
}

/* Returns the name that release 2.0.0 gave its files, which lacks the schema. No site's current
 * name equals it, because that is the digest of more lines. */
static const char *former_name(const struct conf *conf, char room[SPOOL_SITE_MAX])
{
    char text[sizeof(struct db_place) + 4];
    struct db_place place;

    if (!db_place_read(conf->database, &place))
        return DATABASE;
    snprintf(text, sizeof(text), "%s\n%s\n%s\n%s", place.host, place.port, place.dbname,
             place.user);
    snprintf(room, SPOOL_SITE_MAX, DATABASE "%016" PRIx64, digest_quick(text));
    return room;
}

const char *spool_site_name(const struct conf *conf, char room[SPOOL_SITE_MAX])
{
    if (conf_spool_may_be_shared(conf))
        return database_name(conf, room);
    return conf->site == NULL && conf->spool.is_default ? DEFAULT : conf->site;
}

bool spool_site_owns(const struct conf *conf, const char *name)
{
    char room[SPOOL_SITE_MAX];

    if (name == NULL)
        return !conf->spool.is_default;
    if (strcmp(name, DEFAULT) == 0)
        return true;
    if (strncmp(name, DATABASE, strlen(DATABASE)) != 0)
        return site_file_belongs_to(conf->source, name);
    return !conf_spool_may_be_shared(conf) || strcmp(name, database_name(conf, room)) == 0 ||
           strcmp(name, former_name(conf, room)) == 0;
}
