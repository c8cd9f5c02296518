/* What a restore refuses. A dump's constraints, indexes and triggers run their functions as the
 * role that restores it, so the superuser takes only a dump in which everything belongs to
 * superusers. That is read from the dump's table of contents, before any of it runs. */
#include "restore.h"

#include "command/backup/restore.sql.h"
#include "http/loopback.h"

#include <stdio.h>
#include <string.h>

static bool is_socket(const struct db_place *place)
{
    return place->host[0] == '\0' || place->host[0] == '/';
}

static enum status refuse_hosted(void)
{
    return restore_refuse("the database of " BACKUP_CONF " is not on a server that this host's "
                          "user " BACKUP_ADMIN " administers");
}

enum status restore_find_server(void *restoration)
{
    enum { STARTED, PORT, LISTENS, DATA_DIRECTORY, DATABASE_ID };
    struct restoration *r = restoration;
    const struct db_place *place = &r->site.place;
    const bool has_logged_in = r->site.started[0] != '\0';
    SCOPED(db_rows) *rows = NULL;
    SCOPED(db) *db = NULL;
    bool is_same;

    if (!has_logged_in && !is_socket(place) && !loopback_is_host(place->host) &&
        strcmp(place->host, "::1") != 0)
        return refuse_hosted();
    if (restore_open(r, NULL, &db) != ST_OK)
        return has_logged_in || db == NULL
                   ? refuse_hosted()
                   : restore_refuse("the user " BACKUP_ADMIN " cannot log in: %s. If PostgreSQL "
                                    "has stopped, start it and try again",
                                    db_error(db));
    TRY(restore_db_result(db,
                          db_query(db, SQL(restore_server, .name = TEXT(place->dbname)), &rows)));
    if (has_logged_in)
        is_same = strcmp(r->site.started, db_value(rows, 0, STARTED)) == 0;
    else /* the port may be a pooler's or a tunnel's */
        is_same = (place->port[0] == '\0' || strcmp(place->port, db_value(rows, 0, PORT)) == 0) &&
                  (is_socket(place) || db_true(rows, 0, LISTENS));
    if (!is_same)
        return refuse_hosted();
    snprintf(r->data_directory, sizeof(r->data_directory), "%s", db_value(rows, 0, DATA_DIRECTORY));
    snprintf(r->database_id, sizeof(r->database_id), "%s", db_value(rows, 0, DATABASE_ID));
    return ST_OK;
}

/* The first columns of restore_dump_sql and restore_database_sql. */
enum { OTHER_OWNERS, OTHER_TABLES, VERDICT_COLUMNS };

static enum status refuse_others(const char *what, const struct db_rows *rows)
{
    if (db_value(rows, 0, OTHER_OWNERS) != NULL)
        return restore_refuse("%s is another owner's site, which only that owner may restore: it "
                              "has objects of the role %s",
                              what, db_value(rows, 0, OTHER_OWNERS));
    if (db_value(rows, 0, OTHER_TABLES) != NULL)
        return restore_refuse("%s has an application's tables, which a restore would set back "
                              "too: %s",
                              what, db_value(rows, 0, OTHER_TABLES));
    return ST_OK;
}

static enum status check_dump(struct restoration *r, struct db *db)
{
    enum { SCHEMA = VERDICT_COLUMNS, IS_DUMPED_DATABASE };
    SCOPED(db_rows) *rows = NULL;
    const char *schema;

    TRY(restore_db_result(db, restore_query_objects(db,
                                                    SQL(restore_dump, .contents = TEXT(r->contents),
                                                        .origin = TEXT(r->origin),
                                                        .name = TEXT(r->site.place.dbname)),
                                                    &rows)));
    schema = db_value(rows, 0, SCHEMA);
    if (schema == NULL)
        return restore_fail(ST_REFUSED, "the dump has no inbox. Nothing was changed");
    TRY(refuse_others("the dump", rows));
    if (r->site.schema[0] != '\0' && strcmp(schema, r->site.schema) != 0)
        return restore_fail(ST_REFUSED,
                            "the dump has its inbox in the schema %s, but " BACKUP_CONF " names "
                            "%s. Nothing was changed. Choose another dump, or correct that file",
                            schema, r->site.schema);
    snprintf(r->record.schema, sizeof(r->record.schema), "%s", schema);
    r->is_dumped_database = db_true(rows, 0, IS_DUMPED_DATABASE);
    return ST_OK;
}

/* An application may have moved in since the dump. A database that is too damaged to tell is of no
 * use to one. */
static enum status check_database(const struct restoration *r)
{
    SCOPED(db_rows) *rows = NULL;
    SCOPED(db) *db = NULL;

    if (restore_open(r, r->site.place.dbname, &db) != ST_OK ||
        restore_query_objects(db, SQL(restore_database, .schema = TEXT(r->record.schema)), &rows) !=
            ST_OK)
        return ST_OK;
    return refuse_others("the database", rows);
}

enum status restore_check(void *restoration)
{
    enum { OWNER, FORMER };
    struct restoration *r = restoration;
    SCOPED(db_rows) *rows = NULL;
    SCOPED(db) *db = NULL;
    const enum status status = restore_open(r, NULL, &db);

    TRY(restore_db_result(db, status));
    TRY(check_dump(r, db));
    if (r->database_id[0] == '\0')
        return ST_OK;
    TRY(restore_db_result(
        db, db_query(db, SQL(restore_former_name, .name = TEXT(r->site.place.dbname)), &rows)));
    if (db_value(rows, 0, OWNER) != NULL)
        return restore_refuse("the database is another owner's site, which only that owner may "
                              "restore: it belongs to the role %s",
                              db_value(rows, 0, OWNER));
    snprintf(r->record.former, sizeof(r->record.former), "%s", db_value(rows, 0, FORMER));
    return check_database(r);
}
