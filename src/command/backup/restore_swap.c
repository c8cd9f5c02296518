/* Puts the copy in the place of the site's database. Each step may be repeated. */
#include "restore.h"

#include "command/backup/restore.sql.h"
#include "common/clock.h"

enum { POLL_MS = 10, LOCK_MS = 30000 /* deliveries may be waiting behind the renaming */ };

static const struct db_limits limits = {.lock_ms = LOCK_MS};

/* Runs work in one transaction in the server's own database, and reports a failure. */
static enum status transact(struct restoration *r,
                            enum status (*work)(struct restoration *r, struct db *db))
{
    SCOPED(db) *db = NULL;
    enum status status = restore_open(r, NULL, &db);

    if (status == ST_OK)
        status = db_begin(db, &limits);
    return restore_db_result(db, status == ST_OK ? db_end(db, work(r, db)) : status);
}

/* A database that has replaced the dumped one, as after setup, may never have had its settings. */
static enum status configure(struct restoration *r, struct db *db)
{
    const struct databases_values databases =
        VALUES(databases, .name = TEXT(r->site.place.dbname), .copy = TEXT(r->record.copy));

    TRY(restore_run_generated(db, SQL(restore_reopen, .copy = TEXT(r->record.copy))));
    if (!r->is_dumped_database)
        TRY(restore_try_generated(db, SQL(restore_statements, .script = TEXT(r->properties))));
    TRY(restore_run_generated(db, SQL(restore_privileges, .databases = databases)));
    TRY(restore_try_generated(db, SQL(restore_settings, .databases = databases)));
    return restore_run_generated(db, SQL(restore_writable, .copy = TEXT(r->record.copy)));
}

enum status restore_configure_copy(void *restoration)
{
    return transact(restoration, configure);
}

struct eviction {
    struct db *db;
    const char *database;
};

/* A renaming keeps new sessions out while it waits for the others to end. So ending those during
 * that wait always succeeds, and needs no ALLOW_CONNECTIONS, which would outlast a kill. */
static bool evict(void *self, int waited_ms UNUSED)
{
    const struct eviction *e = self;
    int64_t count;

    return restore_end_sessions(e->db, e->database, &count) == ST_OK;
}

static enum status rename_database(const struct restoration *r, struct db *db, const char *old,
                                   const char *new)
{
    SCOPED(db) *other = NULL;
    enum status status = restore_open(r, NULL, &other);

    TRY(restore_db_result(other, status));
    db_on_stall(db, evict, &(struct eviction){other, old});
    status = restore_run_generated(db, SQL(restore_rename, .old = TEXT(old), .new = TEXT(new)));
    db_on_stall(db, NULL, NULL);
    return status;
}

/* Root ends this process if that fails, and so does root's own end. */
static void await_last_copies(struct restoration *r)
{
    r->turn = TURN_LAST_COPIES;
    while (r->turn == TURN_LAST_COPIES)
        clock_jitter(POLL_MS, 2 * POLL_MS, INT64_MAX);
}

/* The former database takes events until the first renaming, whose lock then keeps every session
 * out until the commit. Should a database have appeared since the check, the second one fails. */
static enum status swap(struct restoration *r, struct db *db)
{
    const bool has_copies = r->stored_until_us != 0;

    TRY(db_script(db, "SET LOCAL idle_in_transaction_session_timeout = 0"));
    if (r->record.former[0] != '\0') {
        TRY(rename_database(r, db, r->site.place.dbname, r->record.former));
        if (has_copies)
            await_last_copies(r);
    }
    if (!has_copies)
        TRY(restore_run_generated(db, SQL(restore_read_only, .copy = TEXT(r->record.copy))));
    return rename_database(r, db, r->record.copy, r->site.place.dbname);
}

enum status restore_swap(void *restoration)
{
    return transact(restoration, swap);
}

static enum status make_writable(struct restoration *r, struct db *db)
{
    return restore_run_generated(db, SQL(restore_writable, .copy = TEXT(r->site.place.dbname)));
}

enum status restore_make_writable(void *restoration)
{
    return transact(restoration, make_writable);
}
