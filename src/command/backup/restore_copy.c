/* Builds the copy, and puts it in the place of the site's database. Each step may be repeated. */
#include "restore.h"

#include "admin/kept.h"
#include "admin/pause.h"
#include "admin/privileges.h"
#include "admin/sinks.h"
#include "cli/migrate.h"
#include "command/backup/restore.sql.h"
#include "command/setup/database.sql.h"
#include "common/clock.h"

#include <stdio.h>
#include <string.h>

enum { POLL_MS = 50, LOCK_MS = 30000 /* deliveries may be waiting behind the renaming */ };

/* Runs a query whose rows are statements, and then those. */
static enum status run_generated(struct db *db, const char *sql, const struct db_params *params)
{
    SCOPED(db_rows) *rows = NULL;

    TRY(db_query(db, sql, params, &rows));
    for (int row = 0; row < db_rows_count(rows); row++)
        TRY(db_script(db, db_value(rows, row, DB_ONLY_COLUMN)));
    return ST_OK;
}

static enum status end_sessions(struct db *db, const char *database, int64_t *count)
{
    return db_count(db, SQL(restore_end_sessions, .name = TEXT(database)), count);
}

/* A new server may lack the dump's locale. The copy then gets what setup would give it. */
static enum status create_database(const struct restoration *r, struct db *db)
{
    const enum status status = db_script(db, r->creation);

    if (status == ST_OK || db_failed_with(db, "42P04"))
        return ST_OK;
    if (!db_failed_with(db, "42809") && !db_failed_with(db, "22023"))
        return status;
    printf("the copy has the server's default locale: %s\n", db_error(db));
    return run_generated(db, SQL(create_database, .name = TEXT(r->record.copy)));
}

/* The session of a killed run may still be committing, so the copy is examined only after that. */
static enum status create_closed(struct restoration *r, struct db *db)
{
    SCOPED(db_rows) *rows = NULL;

    TRY(run_generated(db, SQL(create_role, .name = TEXT(r->site.place.user))));
    TRY(create_database(r, db));
    TRY(run_generated(db, SQL(restore_close, .copy = TEXT(r->record.copy))));
    for (int64_t count = 1; count > 0; clock_jitter(POLL_MS, 2 * POLL_MS, INT64_MAX))
        TRY(end_sessions(db, r->record.copy, &count));
    TRY(db_query(db, SQL(restore_copy_id, .name = TEXT(r->record.copy)), &rows));
    if (db_rows_count(rows) > 0)
        snprintf(r->record.copy_id, sizeof(r->record.copy_id), "%s",
                 db_value(rows, 0, DB_ONLY_COLUMN));
    return ST_OK;
}

enum status restore_create_copy(void *restoration)
{
    struct restoration *r = restoration;
    SCOPED(db) *server = NULL, *copy = NULL;
    int64_t inboxes = 0;
    enum status status = restore_open(r, NULL, &server);

    TRY(restore_db_result(server, status == ST_OK ? create_closed(r, server) : status));
    if (r->record.copy_id[0] == '\0')
        return restore_fail(ST_REFUSED,
                            "the database %s has objects of another role: rename or drop it",
                            r->record.copy);
    status = restore_open(r, r->record.copy, &copy);
    if (status == ST_OK)
        status = db_count(copy, restore_is_loaded_sql, NULL, &inboxes);
    r->is_loaded = inboxes > 0;
    return restore_db_result(copy, status);
}

enum status restore_load_copy(void *restoration)
{
    const struct restoration *r = restoration;
    static const char label[] = "Dumped by pg_dump version: ";
    const char *version = strstr(r->contents, label);
    char major[8] = "0";

    if (version != NULL && sscanf(version + strlen(label), "%7[0-9]", major) != 1)
        return restore_fail(ST_IO, "the dump does not name its version");
    return restore_set_environment(r) ? step_exec("load", major, r->record.copy) : ST_NOMEM;
}

static enum status pause_all(const struct restoration *r, struct db *copy,
                             const struct db_rows *pauses)
{
    enum { IS_ENDPOINT, NAME, NOTE };
    struct pause_result result;

    for (int row = 0; row < db_rows_count(pauses); row++) {
        const char *name = db_value(pauses, row, NAME);
        struct actor actor = r->actor;

        actor.note = db_value(pauses, row, NOTE);
        TRY(db_true(pauses, row, IS_ENDPOINT) ? pause_endpoint(copy, name, &actor, 0, &result)
                                              : sinks_pause(copy, name, &actor, &result.changed));
    }
    return ST_OK;
}

/* An operator's pause since the dump must outlast the restore's. The notes have its name, and the
 * site's database, if that can be read, has its reason too. */
static enum status repeat_pauses(const struct restoration *r, struct db *copy)
{
    SCOPED(db_rows) *present = NULL, *noted = NULL;
    SCOPED(db) *site = NULL;

    if (r->database_id[0] != '\0' && restore_open(r, r->site.place.dbname, &site) == ST_OK &&
        restore_query(r, site, restore_pauses_sql, NULL, &present) == ST_OK)
        TRY(pause_all(r, copy, present));
    TRY(db_query(copy, SQL(restore_noted_pauses, .notes = TEXT(r->notes)), &noted));
    return pause_all(r, copy, noted);
}

/* The dump's privileges stay as they are, unless the services have had another role since. Under
 * plain CGI, that role gets them only by its membership, which setup can take back. */
static enum status grant_to_new_role(const struct restoration *r, struct db *copy)
{
    const char *role = r->site.place.user;
    SCOPED(db_rows) *membership = NULL;
    bool has_any, is_first;

    TRY(privileges_has_any(copy, role, &has_any));
    if (has_any)
        return ST_OK;
    TRY(db_query(copy, SQL(lent_role, .name = TEXT(role)), &membership));
    return privileges_renew(copy, db_rows_count(membership) > 0 ? "hookonce" : role, &is_first);
}

/* A dump has no statistics. The notes are applied before any worker can run a skipped event. */
static enum status complete(struct restoration *r, struct db *copy)
{
    TRY(grant_to_new_role(r, copy));
    TRY(db_script(copy, "ANALYZE"));
    TRY(kept_apply_notes(copy, r->notes));
    return repeat_pauses(r, copy);
}

enum status restore_prepare_copy(void *restoration)
{
    struct restoration *r = restoration;
    const struct migrate_options options = {.copy = RESTORE_FROM_BACKUP,
                                            .endpoints = r->site.endpoints,
                                            .pauses = true,
                                            .sinks = r->site.sinks};
    SCOPED(db) *copy = NULL;
    const enum status status = restore_open_copy(r, &copy);

    TRY(restore_db_result(copy, status));
    TRY(migrate_tables(copy, &cmd_migrate, options));
    return restore_db_result(copy, complete(r, copy));
}

struct eviction {
    struct db *db;
    const struct restoration *r;
};

/* A renaming keeps new sessions out while it waits for the others to end. So ending those during
 * that wait always succeeds, and needs no ALLOW_CONNECTIONS, which would outlast a kill. */
static bool evict(void *self, int waited_ms UNUSED)
{
    const struct eviction *e = self;
    int64_t count;

    return end_sessions(e->db, e->r->site.place.dbname, &count) == ST_OK &&
           end_sessions(e->db, e->r->record.copy, &count) == ST_OK;
}

/* A database that has replaced the dumped one, as after setup, may never have had its settings. */
static enum status swap(const struct restoration *r, struct db *db)
{
    const struct databases_values databases =
        VALUES(databases, .name = TEXT(r->site.place.dbname), .copy = TEXT(r->record.copy));

    TRY(run_generated(db, SQL(restore_reopen, .copy = TEXT(r->record.copy))));
    if (!r->is_dumped_database && r->properties[0] != '\0')
        TRY(db_script(db, r->properties));
    TRY(run_generated(db, SQL(restore_privileges, .databases = databases)));
    TRY(run_generated(db, SQL(restore_settings, .databases = databases)));
    TRY(run_generated(db, SQL(restore_writable, .copy = TEXT(r->record.copy))));
    return run_generated(
        db, SQL(restore_rename, .databases = databases, .former = TEXT(r->record.former)));
}

enum status restore_swap(void *restoration)
{
    static const struct db_limits limits = {.lock_ms = LOCK_MS};
    const struct restoration *r = restoration;
    SCOPED(db) *db = NULL, *other = NULL;
    struct eviction eviction = {.r = r};
    enum status status = restore_open(r, NULL, &other);

    TRY(restore_db_result(other, status));
    eviction.db = other;
    status = restore_open(r, NULL, &db);
    if (status == ST_OK)
        status = db_begin(db, &limits);
    if (status == ST_OK) {
        db_on_stall(db, evict, &eviction);
        status = db_end(db, swap(r, db));
    }
    return restore_db_result(db, status);
}
