/* The file has two lines: the times, and the error. Release 1.10.0 wrote only the first two times,
 * and 1.11.0 three. */
#include "admin/backup_state.h"

#include "postgres/db_place.h"

#include <errno.h>
#include <inttypes.h>
#include <stdio.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

static bool parse(FILE *file, struct backup_state *state)
{
    char times[64];

    if (fgets(times, sizeof(times), file) == NULL ||
        sscanf(times, "%12" SCNd64 " %12" SCNd64 " %12" SCNd64 " %12" SCNd64, &state->enabled_at,
               &state->dumped_at, &state->lost_at, &state->unconfirmed_at) < 2 ||
        fgets(state->error, sizeof(state->error), file) == NULL)
        return false;
    state->error[strcspn(state->error, "\n")] = '\0';
    return true;
}

bool backup_state_load(struct backup_state *state)
{
    FILE *file = fopen(BACKUP_STATE, "re");

    *state = (struct backup_state){0};
    if (file == NULL && errno == ENOENT)
        return false;
    if (file == NULL || !parse(file, state))
        *state = (struct backup_state){.is_hidden = file == NULL,
                                       .error = BACKUP_STATE " cannot be read"};
    if (file != NULL)
        fclose(file);
    return true;
}

bool backup_state_save(const struct backup_state *state)
{
    FILE *file = fopen(BACKUP_STATE ".new", "we");
    bool written;

    if (file == NULL)
        return false;
    fprintf(file, "%" PRId64 " %" PRId64 " %" PRId64 " %" PRId64 "\n%s\n", state->enabled_at,
            state->dumped_at, state->lost_at, state->unconfirmed_at, state->error);
    written = fflush(file) == 0 && fsync(fileno(file)) == 0;
    return fclose(file) == 0 && written && rename(BACKUP_STATE ".new", BACKUP_STATE) == 0;
}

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

enum backup_coverage backup_coverage(const struct conf *conf)
{
    const struct conf_lookup lookup = {.need = CONF_NO_SECRETS};
    char error[CONF_ERROR_MAX];
    struct db_place given, dumped;
    SCOPED(conf) *own = NULL;

    if (backup_is_own_file(conf->source))
        return BACKUP_COVERS;
    if (conf_load(BACKUP_CONF, &lookup, &own, error) == ST_OK && read_place(own, &dumped) &&
        read_place(conf, &given))
        return compare_places(&given, &dumped);
    if (conf->site == NULL && strncmp(conf->source, "/etc/hookonce", strlen("/etc/hookonce")) == 0)
        return BACKUP_MAY_COVER; /* a separate role's user may not read BACKUP_CONF */
    return BACKUP_OMITS;
}
