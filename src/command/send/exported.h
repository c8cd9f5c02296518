/* exported.h: reads an event from a record that hookonce export has written. */
#ifndef HOOKONCE_SEND_EXPORTED_H
#define HOOKONCE_SEND_EXPORTED_H

#include "provider/resign.h"

#define EXPORTED_LABEL_MAX 512

/* A JSON object, which may be damaged, or a line that does not begin like one. */
struct export_item {
    const char *text; /* followed by a NUL; NULL: the file has ended */
    size_t len;
    const char *file; /* its name, for messages */
    long line;
};

struct exported {
    struct stored_event event; /* points into the buffers */
    struct buf provider, endpoint;
    struct buf key;                 /* tells the event from those of other endpoints */
    char label[EXPORTED_LABEL_MAX]; /* its type and id, safe for a terminal */
    struct buf id, type, raw, payload, request;
};

/* Returns whether an object is an export's record, or the beginning of one. */
bool exported_is_record(const struct export_item *item) MUST_CHECK;
/* Returns whether a line is the header of an export in CSV. */
bool exported_is_csv_header(const char *line) MUST_CHECK;

/* Reports failures on stderr. ST_REFUSED: the item is damaged, or its event was purged. ST_USAGE:
 * the export has no payloads. ST_NOMEM. exported_release must follow in any case. */
enum status exported_read(const struct export_item *item, struct exported *e);
void exported_release(struct exported *e);

#endif
