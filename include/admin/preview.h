/* preview.h: runs an event's handler, reads the rows that it wrote, and rolls back. A pause does
 * not apply. No transaction is open on entry or on return. preview_release must follow each call.
 */
#ifndef HOOKONCE_ADMIN_PREVIEW_H
#define HOOKONCE_ADMIN_PREVIEW_H

#include "conf/conf.h"
#include "inbox/receive.h"

#define PREVIEW_TIMEOUT_MS 5000

/* The columns of written. what: written, deleted or unreadable; row: the row as JSON, or the number
 * deleted. */
enum { WRITTEN_TABLE, WRITTEN_WHAT, WRITTEN_ROW };

enum preview_handler { PREVIEW_NOT_RUN, PREVIEW_RAN, PREVIEW_FAILED };

struct preview {
    enum preview_handler handler; /* not run: a retry would only send forwards */
    enum outcome outcome;         /* if it ran */
    char error[DB_ERROR_MAX];     /* why it failed, or parked the event */
    struct db_rows *written;      /* other than the receipt, by table; may be NULL */
    struct db_rows *forwards;     /* the sinks that would get the event; may be NULL */
    const char *obstacle;         /* after ST_REFUSED; follows "event ID" */
};

/* Previews the arrival of an event that has no receipt. A handler's failure is returned. */
enum status preview_request(struct db *db, const struct receipt *receipt, struct preview *preview);

/* Previews the retry, replay or next attempt of a stored event. conf and endpoint may be NULL. A
 * handler's failure is a result. timeout_ms applies to the handler, and again to reading the rows.
 */
enum status preview_retry(struct db *db, const struct conf *conf, const char *endpoint,
                          const char *event_id, int timeout_ms, struct preview *preview);

/* Returns processed, ignored, parked, failed or unchanged. */
const char *preview_word(const struct preview *preview);
void preview_release(struct preview *preview);

#endif
