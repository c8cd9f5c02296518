/* A tail says which events are new or have changed, and an ordinary export then reads those that
 * match. So the tail alone deals with the order of commits, and the export alone with filters. */
#include "admin/export_follow.h"

#include "admin/tail.h"
#include "common/clock.h"
#include "common/jsonobject.h"

#include <json-c/json_object_iterator.h>
#include <stdlib.h>
#include <string.h>

struct export_follower {
    struct db *db;
    struct export_query query;
    const struct export_output *output;
    struct tail *tail;
    bool started;
    struct buf pending; /* whole records, which are written between transactions if they fit */

    /* The keys of the events that are still to be written if they match. The value says whether the
     * event is unfinished, and so may match later. */
    struct json_object *unwritten;
    /* Those of them that have arrived or changed since the last complete scan. */
    struct buf changed_ids;
    int64_t changed_since, changed_until;

    /* The stored events are read up to an outage, and then again from the last second of them. */
    int64_t stored_since;          /* 0: all have been read */
    struct json_object *in_second; /* the keys of that second's events that were read */
};

static enum status put(struct json_object *map, const char *key, bool value)
{
    struct json_object *object = json_object_new_boolean(value);

    if (map != NULL && object != NULL && json_object_object_add(map, key, object) == 0)
        return ST_OK;
    json_object_put(object);
    return ST_NOMEM;
}

static bool has(struct json_object *map, const char *key)
{
    return json_object_object_get(map, key) != NULL;
}

/* Returns the start of the second in which an event was received, in microseconds. */
static int64_t received_second(const struct db_rows *rows, int row)
{
    const char *received = db_value(rows, row, EXPORT_RECEIVED);
    int64_t seconds;

    if (received == NULL || !clock_read(received, strlen(received), &seconds))
        return 0;
    return seconds * EVENTS_SECOND;
}

static enum status note_change(void *self, const struct db_rows *rows, int row, bool is_new)
{
    struct export_follower *f = self;
    const int64_t second = received_second(rows, row);
    SCOPED(buf) key = BUF(INT32_MAX);
    bool wanted;

    tail_event_key(rows, row, &key);
    TRY(buf_status(&key, ST_NOMEM));
    wanted = f->started ? is_new || has(f->unwritten, key.data) : f->stored_since != 0;
    if (!wanted)
        return ST_OK;
    if (f->changed_ids.len == 0 || second < f->changed_since)
        f->changed_since = second;
    if (second >= f->changed_until)
        f->changed_until = second + EVENTS_SECOND;
    buf_format(&f->changed_ids, "%s%s", f->changed_ids.len > 0 ? "\n" : "",
               db_value(rows, row, EXPORT_EVENT));
    TRY(buf_status(&f->changed_ids, ST_NOMEM));
    return put(f->unwritten, key.data, db_value(rows, row, EXPORT_PROCESSED) == NULL);
}

struct export_follower *export_follower_new(struct db *db, const struct export_query *query,
                                            const struct export_output *output)
{
    const struct events_filter watched = {.endpoint = query->filter.endpoint,
                                          .type = query->filter.type,
                                          .since = query->filter.since,
                                          .until = query->filter.until};
    struct export_follower *f = malloc(sizeof(*f));

    if (f == NULL)
        return NULL;
    *f = (struct export_follower){
        .db = db,
        .query = *query,
        .output = output,
        .tail = tail_new(db, &watched, &(struct tail_visitor){.changed = note_change, .self = f}),
        .pending = BUF(INT32_MAX),
        .unwritten = json_object_new_object(),
        .changed_ids = BUF(INT32_MAX),
        .stored_since = query->filter.since,
        .in_second = json_object_new_object()};
    if (f->tail != NULL && f->unwritten != NULL && f->in_second != NULL)
        return f;
    export_follower_free(f);
    return NULL;
}

void export_follower_free(struct export_follower *f)
{
    if (f == NULL)
        return;
    tail_free(f->tail);
    buf_release(&f->pending);
    json_object_put(f->unwritten);
    buf_release(&f->changed_ids);
    json_object_put(f->in_second);
    free(f);
}

static enum status flush(void *self)
{
    struct export_follower *f = self;

    TRY(buf_status(&f->pending, ST_NOMEM));
    if (f->pending.len > 0 && !f->output->write(f->output->self, f->pending.data, f->pending.len))
        return ST_IO;
    f->pending.len = 0;
    return ST_OK;
}

static enum status add_record(struct export_follower *f, const struct db_rows *rows, int row,
                              const char *key)
{
    f->output->format->record(rows, row, f->query.payloads, &f->pending);
    json_object_object_del(f->unwritten, key);
    return f->pending.len > EXPORT_BUFFER_BYTES ? flush(f) : ST_OK;
}

/* An event that was committed after the tail's first poll is left to the next one. */
static enum status add_stored(void *self, const struct db_rows *rows, int row)
{
    struct export_follower *f = self;
    const int64_t second = received_second(rows, row);
    SCOPED(buf) key = BUF(INT32_MAX);

    tail_event_key(rows, row, &key);
    TRY(buf_status(&key, ST_NOMEM));
    if (tail_is_new(f->tail, rows, row, key.data) || has(f->in_second, key.data))
        return ST_OK;
    if (second > f->stored_since) {
        f->stored_since = second;
        json_object_put(f->in_second);
        f->in_second = json_object_new_object();
    }
    TRY(put(f->in_second, key.data, true));
    return add_record(f, rows, row, key.data);
}

static enum status add_changed(void *self, const struct db_rows *rows, int row)
{
    struct export_follower *f = self;
    SCOPED(buf) key = BUF(INT32_MAX);

    tail_event_key(rows, row, &key);
    TRY(buf_status(&key, ST_NOMEM));
    return has(f->unwritten, key.data) ? add_record(f, rows, row, key.data) : ST_OK;
}

static enum status write_stored(struct export_follower *f)
{
    struct export_query query = f->query;

    query.filter.since = f->stored_since;
    TRY(export_scan(f->db, &query, &(struct export_visitor){add_stored, flush, f}));
    f->stored_since = 0;
    return ST_OK;
}

static void forget_finished(struct json_object *unwritten)
{
    struct json_object_iterator at = json_object_iter_begin(unwritten);
    const struct json_object_iterator end = json_object_iter_end(unwritten);

    while (!json_object_iter_equal(&at, &end)) {
        const char *key = json_object_iter_peek_name(&at);
        const bool unfinished = json_object_get_boolean(json_object_iter_peek_value(&at));

        json_object_iter_next(&at);
        if (!unfinished)
            json_object_object_del(unwritten, key);
    }
}

static enum status write_changed(struct export_follower *f)
{
    struct export_query query = f->query;

    query.filter.ids = f->changed_ids.data;
    query.filter.since = f->changed_since;
    query.filter.until = f->changed_until;
    TRY(export_scan(f->db, &query, &(struct export_visitor){add_changed, flush, f}));
    forget_finished(f->unwritten);
    f->changed_ids.len = 0;
    f->changed_until = 0;
    return ST_OK;
}

enum status export_follower_start(struct export_follower *f)
{
    TRY(tail_poll(f->tail));
    f->started = true;
    f->query.fields = f->output->format->has_fields;
    if (f->output->format->header != NULL)
        f->output->format->header(f->query.payloads, &f->pending);
    return flush(f);
}

enum status export_follower_poll(struct export_follower *f)
{
    TRY(flush(f)); /* what was read before an outage */
    if (f->stored_since != 0)
        TRY(write_stored(f));
    TRY(tail_poll(f->tail));
    return f->changed_ids.len > 0 ? write_changed(f) : ST_OK;
}
