#include "spool/backup_site.h"

#include "common/user.h"
#include "conf/session.h"
#include "postgres/db_place.h"

#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

bool backup_is_own_file(const char *path)
{
    struct stat given, own;

    return stat(path, &given) == 0 && stat(BACKUP_CONF, &own) == 0 && given.st_dev == own.st_dev &&
           given.st_ino == own.st_ino;
}

/* Writes this host and the default port in one way. */
static bool read_place(const struct conf *conf, struct db_place *place)
{
    if (conf->database == NULL || !db_place_read(conf->database, place))
        return false;
    if (place->host[0] == '/' || strcmp(place->host, "localhost") == 0 ||
        strcmp(place->host, "127.0.0.1") == 0 || strcmp(place->host, "::1") == 0)
        place->host[0] = '\0';
    if (strcmp(place->port, "5432") == 0)
        place->port[0] = '\0';
    if (place->user[0] == '\0')
        user_name(place->user);
    return place->dbname[0] != '\0';
}

static enum backup_coverage compare_places(const struct db_place *a, const struct db_place *b)
{
    if (strcmp(a->dbname, b->dbname) != 0)
        return BACKUP_OMITS;
    if (strcmp(a->host, b->host) != 0 || strcmp(a->port, b->port) != 0)
        return BACKUP_MAY_COVER;
    return BACKUP_COVERS;
}

static bool load_own(struct conf **own)
{
    char error[CONF_ERROR_MAX];

    return conf_load(BACKUP_CONF, &(struct conf_lookup){.need = CONF_NO_SECRETS}, own, error) ==
           ST_OK;
}

enum backup_coverage backup_coverage(const struct conf *conf)
{
    struct db_place given, dumped;
    SCOPED(conf) *own = NULL;

    if (backup_is_own_file(conf->source))
        return BACKUP_COVERS;
    if (load_own(&own) && read_place(own, &dumped) && read_place(conf, &given))
        return compare_places(&given, &dumped);
    if (conf->site == NULL && strncmp(conf->source, "/etc/hookonce", strlen("/etc/hookonce")) == 0)
        return BACKUP_MAY_COVER; /* a separate role's user may not read BACKUP_CONF */
    return BACKUP_OMITS;
}

static const char *schema_of(const struct db *db)
{
    return db_schema(db) != NULL ? db_schema(db) : "public";
}

static bool names_same_schema(const struct conf *a, const struct conf *b)
{
    SCOPED(db) *first = conf_session(a, NULL), *second = conf_session(b, NULL);

    if (first == NULL || second == NULL || strcmp(schema_of(first), schema_of(second)) != 0)
        return false;
    return (!db_names_path(first) && !db_names_path(second)) ||
           strcmp(a->database, b->database) == 0;
}

/* Each replays what the other has spooled, so an administrator has said that they have one inbox.
 */
static bool shares_spool(const struct conf *conf, const struct conf *own)
{
    return conf->site == NULL && conf->spool.path != NULL && own->spool.path != NULL &&
           strcmp(conf->spool.path, own->spool.path) == 0;
}

/* A server may have other addresses, and another role may have an inbox of its own. */
static bool has_dumped_inbox(const struct conf *conf)
{
    struct db_place given, dumped;
    SCOPED(conf) *own = NULL;

    if (backup_is_own_file(conf->source))
        return true;
    if (!load_own(&own) || !read_place(own, &dumped) || !read_place(conf, &given) ||
        !names_same_schema(conf, own))
        return false;
    if (compare_places(&given, &dumped) == BACKUP_COVERS && strcmp(given.user, dumped.user) == 0)
        return true;
    return shares_spool(conf, own);
}

bool backup_takes_copies(const struct conf *conf)
{
    if (strcmp(conf->source, BACKUP_CONF) == 0)
        return true;
    if (access(BACKUP_STATE, F_OK) != 0)
        return false;
    if (conf->spool.copies == COPIES_UNDECIDED)
        ((struct conf *)conf)->spool.copies =
            has_dumped_inbox(conf) ? COPIES_TAKEN : COPIES_NOT_TAKEN;
    return conf->spool.copies == COPIES_TAKEN;
}
