/* Stores the events since the dump again, from their copies (spool_kept.h), and applies the notes.
 * The copies stay, so all of this may be repeated. */
#include "restore.h"

#include "admin/kept.h"
#include "admin/pause.h"
#include "command/backup/restore.sql.h"
#include "common/clock.h"
#include "common/jsonobject.h"
#include "common/text.h"
#include "inbox/store.h"

#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <json-c/json_tokener.h>
#include <limits.h>
#include <stdio.h>
#include <string.h>
#include <time.h>
#include <unistd.h>

enum {
    SETTLE_MS = 500, /* for a responder to write the copy of what it has committed */
    LOCK_MS = 5000,
    STORE_MS = 30000,
    NOTES_MS = 3600000,
    FAILURES_MAX = 20, /* more copies do not fail by their own fault */
    IDENTITY_MAX = 64,
};

struct replay {
    struct restoration *r;
    const struct conf *conf;
    struct db *db;
    struct spool kept, spool;
    struct store_state store;
    struct json_object *skipped; /* for each endpoint, as in struct request */
    int failures;
};

/* The signature was accepted once, and the dump may have it under the ids before they were keys. */
static enum status store_record(struct replay *p, struct spool_record *record,
                                const struct conf_endpoint *section)
{
    struct conf_endpoint endpoint = *section;
    SCOPED(request) r = {0};

    endpoint.name = record->endpoint; /* includes the tenant, which may have been removed since */
    endpoint.budget_ms = STORE_MS;
    record->signature.digest_len = 0;
    request_init(&r, NULL, NULL);
    r.endpoint = &endpoint;
    r.skipped = json_object_object_get(p->skipped, record->endpoint);
    TRY(spool_record_restore(record, &r));
    jsonbuild_number(request_open_context(&r), "restored_us", record->arrived_us);
    TRY(request_note_arrival(&r, record->arrived_us));
    return store(p->db, &p->store, &r);
}

/* The spool keeps such a copy, and says what to do. The next dump would delete it here. */
static enum status hand_to_spool(struct replay *p, const struct kept_copy *copy)
{
    const char *name = copy->entry->name;

    if (linkat(copy->kept->fd, name, p->spool.dirs[SPOOL_NEW], name, 0) == 0 || errno == EEXIST)
        p->r->results.spooled++;
    else
        p->r->results.stranded++;
    return ST_OK;
}

static enum status store_copy(void *self, const struct kept_copy *copy)
{
    struct replay *p = self;
    struct spool_record *record = copy->record;

    if (record == NULL) {
        restore_note_gap(p->r, "the copy %s is damaged", copy->entry->name);
        return ST_OK;
    }

    const struct conf_endpoint *e = conf_endpoint(p->conf, record->endpoint);

    if (e == NULL || e->wrong != NULL ||
        strcmp(e->policy.scheme->provider, record->provider) != 0) {
        restore_note_gap(p->r, "the endpoint %s is not configured as it was", record->endpoint);
        return hand_to_spool(p, copy);
    }

    const enum status status = store_record(p, record, e);

    if (status == ST_OK || !db_connected(p->db) || ++p->failures > FAILURES_MAX)
        return status;
    restore_note_gap(p->r, "the copy %s could not be stored", copy->entry->name);
    return hand_to_spool(p, copy);
}

static int64_t booted_at(void)
{
    struct timespec up = {0};

    clock_gettime(CLOCK_BOOTTIME, &up);
    return clock_wall() - up.tv_sec;
}

/* The witness has an absolute path, and so is found like a marker. */
static int64_t last_bypassed_at(const struct restoration *r, const struct spool *kept)
{
    char path[KEPT_WITNESS_MAX];
    const int64_t found_at = spool_kept_time(kept, KEPT_BYPASSED, 0);
    const int64_t told_at =
        spool_kept_time(kept, spool_kept_witness(r->site.place.dbname, path), 0);

    return found_at > told_at ? found_at : told_at;
}

static void check_copies(struct restoration *r, const struct spool *kept)
{
    const int64_t since = spool_kept_time(kept, KEPT_SINCE, 0);
    const int64_t bypassed_at = last_bypassed_at(r, kept);
    char time[TEXT_TIME_MAX];

    if (since == 0)
        restore_note_gap(r, "this host has not kept copies of all events since the dump");
    else if (r->dumped_at == 0)
        restore_note_gap(r, "the dump's name is not that of a confirmed one");
    else if (since > r->dumped_at)
        restore_note_gap(r, "the copies are complete only since %s", text_utc(since, time));
    else if (booted_at() > r->dumped_at)
        restore_note_gap(r, "this host has restarted since the dump, which may have lost copies");
    else if (bypassed_at > r->dumped_at - RESTORE_EVIDENCE_SECONDS)
        restore_note_gap(r, "a program that keeps no copies here was noticed at %s",
                         text_utc(bypassed_at, time));
}

static enum status count_results(struct replay *p, const char *notes)
{
    enum { RETURNED, WITHOUT_EFFECT, UNKNOWN_MESSAGES, UNKNOWN_FORWARDS, UNKNOWN_EVENT };
    struct restore_results *results = &p->r->results;
    SCOPED(db_rows) *rows = NULL;

    TRY(db_query(p->db, SQL(restore_results, .notes = TEXT(notes), .since = INT(p->r->dumped_at)),
                 &rows));
    results->are_known = true;
    results->returned = db_number(rows, 0, RETURNED);
    results->without_effect = db_number(rows, 0, WITHOUT_EFFECT);
    results->unknown_messages = db_number(rows, 0, UNKNOWN_MESSAGES);
    results->unknown_forwards = db_number(rows, 0, UNKNOWN_FORWARDS);
    if (db_value(rows, 0, UNKNOWN_EVENT) != NULL)
        restore_note_gap(p->r, "the event %s was forwarded, but has no copy",
                         db_value(rows, 0, UNKNOWN_EVENT));
    return ST_OK;
}

static enum status read_identity(struct db *db, char identity[IDENTITY_MAX])
{
    SCOPED(db_rows) *rows = NULL;

    TRY(db_query(db, "SELECT hookonce_identity('outbox')", NULL, &rows));
    snprintf(identity, IDENTITY_MAX, "%s", db_value(rows, 0, DB_ONLY_COLUMN));
    return ST_OK;
}

/* Whatever the former database has committed gets some time to have its copy. Later copies are of
 * events that the restored database has taken, and may be unfinished. */
static enum status store_copies(struct replay *p, const char *notes)
{
    const int64_t before_us = clock_wall_us() + SETTLE_MS * INT64_C(1000);
    SCOPED(db_rows) *rows = NULL;

    TRY(db_query(p->db, SQL(restore_skipped, .notes = TEXT(notes)), &rows));

    SCOPED(json_object) *skipped = json_tokener_parse(db_value(rows, 0, DB_ONLY_COLUMN));

    if (skipped == NULL)
        return ST_NOMEM;
    p->skipped = skipped;
    clock_jitter(2 * SETTLE_MS, 2 * SETTLE_MS + 1, INT64_MAX);
    return spool_kept_each(&p->kept, p->conf, before_us, store_copy, p);
}

/* Ends the dump's pauses that an operator has ended since. A sink's lasts until backup resume. */
static enum status end_pauses(struct replay *p, const char *notes)
{
    SCOPED(db_rows) *endpoints = NULL;

    TRY(db_query(p->db,
                 SQL(restore_ended_pauses, .notes = TEXT(notes), .since = INT(p->r->dumped_at)),
                 &endpoints));
    for (int row = 0; row < db_rows_count(endpoints); row++) {
        struct actor actor = p->r->actor;
        struct resume_result result;

        TRY(resume_endpoint(p->db, p->conf, db_value(endpoints, row, DB_ONLY_COLUMN), &actor,
                            INT64_MAX, &result));
    }
    db_until(p->db, clock_ms() + NOTES_MS);
    return ST_OK;
}

static enum status replay(struct replay *p)
{
    SCOPED(buf) notes = BUF(INT_MAX);
    char identity[IDENTITY_MAX];

    db_until(p->db, clock_ms() + NOTES_MS);
    TRY(read_identity(p->db, identity));
    spool_mark_with(&p->kept, KEPT_RESTORED, identity);
    TRY(spool_kept_read_notes(&p->kept, p->conf, &notes));
    TRY(end_pauses(p, notes.data));
    TRY(store_copies(p, notes.data));
    db_until(p->db, clock_ms() + NOTES_MS);
    TRY(kept_apply_notes(p->db, notes.data));
    check_copies(p->r, &p->kept);
    return count_results(p, notes.data);
}

/* The spool's lock keeps the events of the outage behind the earlier ones. */
enum status restore_replay(struct restoration *r, const struct conf *conf, struct db *db)
{
    struct replay p = {r, conf, db, .spool = {.fd = -1, .dirs = {-1, -1, -1, -1}}};
    enum status status = spool_kept_open(&p.kept, conf, SPOOL_REPLAY) ? ST_OK : ST_IO;

    if (conf->spool.path != NULL && spool_open(&p.spool, &conf->spool, SPOOL_REPLAY))
        spool_lock(p.spool.fd, LOCK_MS);
    if (status == ST_OK)
        status = replay(&p);
    if (status == ST_IO)
        (void)restore_fail(status, "%s: %s\n", conf->spool.kept, p.kept.error);
    spool_close(&p.spool);
    spool_close(&p.kept);
    return status;
}

enum status restore_print_notes(const struct conf *conf)
{
    SCOPED(buf) notes = BUF(INT_MAX);
    struct spool kept;
    enum status status = ST_IO;

    if (spool_kept_open(&kept, conf, SPOOL_REPLAY))
        status = spool_kept_read_notes(&kept, conf, &notes);
    if (status == ST_OK)
        fputs(notes.data, stdout);
    else
        (void)restore_fail(status, "%s: %s", conf->spool.kept,
                           status == ST_IO ? kept.error : status_text(status));
    spool_close(&kept);
    return status;
}

static enum status apply_if_restored(struct spool *kept, const struct conf *conf, struct db *db)
{
    char restored[IDENTITY_MAX], identity[IDENTITY_MAX];
    SCOPED(buf) notes = BUF(INT_MAX);

    spool_marker_text(kept, KEPT_RESTORED, restored, sizeof(restored));
    if (restored[0] == '\0')
        return ST_OK;
    TRY(read_identity(db, identity));
    if (strcmp(restored, identity) != 0)
        return ST_OK;
    TRY(spool_kept_read_notes(kept, conf, &notes));
    TRY(kept_apply_notes(db, notes.data));
    spool_unmark(kept, KEPT_RESTORED);
    return ST_OK;
}

enum status restore_apply_notes(const struct conf *conf, struct db *db)
{
    struct spool kept;
    enum status status = ST_OK;

    if (spool_kept_open(&kept, conf, SPOOL_REPLAY))
        status = apply_if_restored(&kept, conf, db);
    spool_close(&kept);
    return status == ST_IO ? backup_fail(status, "%s: %s", conf->spool.kept, kept.error) : status;
}
