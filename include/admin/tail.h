/* tail.h: reports new events, the changes of unfinished ones, duplicates and error responses, by
 * polling. All state is in the client, so a poll may follow a failed one, on any connection. Memory
 * grows with the unfinished events and those of the last minute. These functions set the session's
 * deadline. */
#ifndef HOOKONCE_ADMIN_TAIL_H
#define HOOKONCE_ADMIN_TAIL_H

#include "admin/export.h"

struct tail;

/* The columns of a group of responses. */
enum { TAIL_AT, TAIL_ENDPOINT, TAIL_STATUS, TAIL_REASON, TAIL_ADDED, TAIL_ERROR, TAIL_TOTALS };

/* An event is a row of an export, without its payload. time is when it arrived, or else when the
 * change was seen. Any function may be NULL. */
struct tail_visitor {
    enum status (*event)(const struct db_rows *rows, int row, const char *time);
    enum status (*duplicates)(const struct db_rows *rows, int row, const char *time, int64_t count);
    /* Rejections, failures, and duplicates of older events. They are known only from the counts
     * that responders write about once a minute, so only the filter's endpoint can select them. */
    enum status (*responses)(const struct db_rows *rows, int row, int64_t count);
    /* Gets every event that has arrived or changed, even if it fails the filter's conditions on its
     * state. is_new: the tail has not seen it before, and it is recent. The first poll passes all
     * the events that the tail begins to watch. */
    enum status (*changed)(void *self, const struct db_rows *rows, int row, bool is_new);
    void *self;
};

/* db and the filter's texts must outlive the tail. Returns NULL without memory. */
struct tail *tail_new(struct db *db, const struct events_filter *filter,
                      const struct tail_visitor *visitor) MUST_CHECK;
void tail_free(struct tail *tail);
SCOPED_POINTER(tail, tail_free);

/* Records the state of the stored events, and reports them if the filter has a start time. */
enum status tail_start(struct tail *tail);
/* Reports what has changed since the last successful call. Reconnects if necessary. */
enum status tail_poll(struct tail *tail);

/* Appends a text that identifies the event in a row. */
void tail_event_key(const struct db_rows *rows, int row, struct buf *key);
/* Returns whether the event with that key was committed after the last poll, so that the next one
 * will report it as new. */
bool tail_is_new(const struct tail *tail, const struct db_rows *rows, int row,
                 const char *key) MUST_CHECK;

#endif
