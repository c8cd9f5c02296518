#include "admin/kept.h"

#include "admin/kept.sql.h"
#include "common/clock.h"
#include "common/jsonobject.h"
#include "common/log.h"
#include "outbox/queue_actions.h"
#include "spool/spool_kept.h"

#include <json-c/json_tokener.h>
#include <limits.h>

enum { STEP_MS = 600000, AUDIT_AGAIN_MS = 2000 };

enum status kept_commit(struct db *db, const struct conf *conf)
{
    SCOPED(db_rows) *notes = NULL;

    if (conf == NULL || !spool_kept_prepare(conf))
        return db_end(db, ST_OK);
    TRY(db_end(db, db_query(db, kept_decisions_sql, NULL, &notes)));
    spool_keep_notes(conf, db_value(notes, 0, DB_ONLY_COLUMN));
    return ST_OK;
}

static enum status add_keys(void *array, const struct kept_copy *copy)
{
    for (int i = 0; copy->record != NULL && i < copy->record->count; i++) {
        const struct jsonbuild key = jsonbuild_object(*(struct jsonbuild *)array, NULL);

        jsonbuild_text(key, "provider", copy->record->provider);
        jsonbuild_text(key, "endpoint", copy->record->endpoint);
        jsonbuild_text(key, "event_id", spool_record_event(copy->record, i).id);
    }
    return ST_OK;
}

/* Writes the keys of all events that have a copy, as kept.sql takes them. */
static enum status list_keys(struct db *db, struct spool *kept, const struct conf *conf,
                             struct buf *keys)
{
    struct jsonbuild array = jsonbuild_new_array(keys);

    TRY(spool_kept_each(kept, conf, INT64_MAX, add_keys, &array));
    db_until(db, clock_ms() + STEP_MS);
    return buf_status(keys, ST_NOMEM);
}

struct removal {
    struct db *db;
    const struct conf *conf;
    struct json_object *suspects; /* has a member for each event id that may have to go */
};

/* The note comes first, so that a kill cannot leave the event with neither. */
static enum status decide_event(const struct removal *r, const struct spool_record *record, int i,
                                bool *omits)
{
    const struct event event = spool_record_event(record, i);
    SCOPED(db_rows) *rows = NULL;

    *omits = false;
    if (!json_object_object_get_ex(r->suspects, event.id, NULL))
        return ST_OK;
    db_until(r->db, clock_ms() + STEP_MS);
    TRY(db_query(r->db,
                 SQL(kept_removed_event, .provider = TEXT(record->provider),
                     .endpoint = TEXT(record->endpoint), .event_id = TEXT(event.id),
                     .payload = TEXT(event.text)),
                 &rows));
    *omits = db_rows_count(rows) > 0;
    if (*omits && db_value(rows, 0, DB_ONLY_COLUMN) != NULL)
        spool_keep_notes(r->conf, db_value(rows, 0, DB_ONLY_COLUMN));
    return ST_OK;
}

static enum status remove_events(void *self, const struct kept_copy *copy)
{
    SCOPED(buf) omits = BUF(INT_MAX);
    bool any = false;

    for (int i = 0; copy->record != NULL && i < copy->record->count; i++) {
        bool omitted;

        TRY(decide_event(self, copy->record, i, &omitted));
        buf_add(&omits, &omitted, sizeof(omitted));
        any |= omitted;
    }
    TRY(buf_status(&omits, ST_NOMEM));
    return any ? spool_kept_omit(copy, (const bool *)omits.data) : ST_OK;
}

static enum status note_superseded(struct db *db, const struct conf *conf)
{
    SCOPED(db_rows) *notes = NULL;

    TRY(db_query(db, kept_superseded_sql, NULL, &notes));
    if (db_value(notes, 0, DB_ONLY_COLUMN) != NULL)
        spool_keep_notes(conf, db_value(notes, 0, DB_ONLY_COLUMN));
    return ST_OK;
}

static enum status follow_removals(struct db *db, struct spool *kept, const struct conf *conf,
                                   int64_t before)
{
    SCOPED(buf) keys = {0};
    SCOPED(db_rows) *rows = NULL;

    if (!spool_kept_expire(kept, before))
        return ST_IO;
    TRY(list_keys(db, kept, conf, &keys));
    TRY(db_query(db, SQL(kept_suspects, .keys = TEXT(keys.data)), &rows));
    if (db_value(rows, 0, DB_ONLY_COLUMN) == NULL)
        return ST_OK;

    SCOPED(json_object) *suspects = json_tokener_parse(db_value(rows, 0, DB_ONLY_COLUMN));

    if (suspects == NULL)
        return ST_NOMEM;
    TRY(note_superseded(db, conf));
    return spool_kept_each(kept, conf, INT64_MAX, remove_events,
                           &(struct removal){db, conf, suspects});
}

static enum status count_uncopied(struct db *db, struct spool *kept, const struct conf *conf,
                                  int64_t until_us, int64_t *count)
{
    SCOPED(buf) keys = {0};

    TRY(list_keys(db, kept, conf, &keys));
    return db_count(db,
                    SQL(kept_uncopied, .keys = TEXT(keys.data), .until_us = INT(until_us),
                        .since = INT(spool_kept_time(kept, KEPT_SINCE, clock_wall()))),
                    count);
}

/* A copy follows its COMMIT, so one that is missing gets some time. */
static enum status audit(struct db *db, struct spool *kept, const struct conf *conf,
                         int64_t until_us)
{
    int64_t count = 0;

    TRY(count_uncopied(db, kept, conf, until_us, &count));
    if (count == 0)
        return ST_OK;
    clock_jitter(AUDIT_AGAIN_MS, AUDIT_AGAIN_MS + 1, INT64_MAX);
    TRY(count_uncopied(db, kept, conf, until_us, &count));
    if (count > 0)
        spool_mark(kept, KEPT_BYPASSED);
    return ST_OK;
}

/* A user who cannot open the directory leaves the work to the backup, which does it every hour. */
static enum status with_directory(struct db *db, const struct conf *conf, int64_t time,
                                  enum status (*work)(struct db *, struct spool *,
                                                      const struct conf *, int64_t))
{
    enum status status = ST_OK;
    struct spool kept;

    if (conf == NULL)
        return ST_OK;
    if (spool_kept_open(&kept, conf, SPOOL_REPLAY) && kept.fd >= 0)
        status = work(db, &kept, conf, time);
    if (status == ST_IO)
        log_say("%s: %s", conf->spool.kept, kept.error);
    spool_close(&kept);
    return status;
}

enum status kept_follow_removals(struct db *db, const struct conf *conf, int64_t before)
{
    return with_directory(db, conf, before, follow_removals);
}

enum status kept_audit(struct db *db, const struct conf *conf)
{
    return with_directory(db, conf, clock_wall_us(), audit);
}

/* Takes an operator's actions again, as the commands would. */
static enum status repeat_actions(struct db *db, const char *notes)
{
    enum { SKIPS, SINK, IDS };
    static const struct queue_resend resend = {.rules = ""};
    SCOPED(db_rows) *rows = NULL;

    TRY(db_query(db, SQL(kept_actions, .notes = TEXT(notes)), &rows));
    for (int row = 0; row < db_rows_count(rows); row++) {
        const char *ids = db_value(rows, row, IDS), *sink = db_value(rows, row, SINK);

        TRY(queue_lock(db, ids));
        TRY(db_true(rows, row, SKIPS) ? queue_skip(db, ids, sink)
                                      : queue_retry(db, ids, sink, &resend));
    }
    return ST_OK;
}

static enum status apply_notes(struct db *db, const char *notes)
{
    TRY(db_query(db, SQL(kept_finish_receipts, .notes = TEXT(notes)), NULL));
    TRY(db_query(db, SQL(kept_finish_delivered, .notes = TEXT(notes)), NULL));
    TRY(repeat_actions(db, notes));
    return db_query(db, SQL(kept_set_replays, .notes = TEXT(notes)), NULL);
}

enum status kept_apply_notes(struct db *db, const char *notes)
{
    static const struct db_limits no_limits;

    TRY(db_begin(db, &no_limits));
    return db_end(db, apply_notes(db, notes));
}
