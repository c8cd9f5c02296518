/* rejected.h: the stored samples of rejected requests. Anyone can send one, so every text is
 * untrusted. */
#ifndef HOOKONCE_ADMIN_REJECTED_H
#define HOOKONCE_ADMIN_REJECTED_H

#include "admin/view.h"

/* NULL and 0 match everything. */
struct rejected_filter {
    const char *endpoint;
    const char *period; /* a tstzrange */
    int64_t limit, offset;
};

/* The columns of rejected_view. */
enum {
    SAMPLE_AT,
    SAMPLE_ENDPOINT, /* NULL: no endpoint has the path */
    SAMPLE_KIND,
    SAMPLE_ADDRESS,
    SAMPLE_FORWARDED_FOR,
    SAMPLE_BYTES,
    SAMPLE_STATUS,
    SAMPLE_REASON,
    SAMPLE_SKEW,
    SAMPLE_URL,
    SAMPLE_HEADERS,
    SAMPLE_OMITTED,
    SAMPLE_HINT
};
extern const struct view rejected_view;

/* Lists samples, newest first. ST_DB_SCHEMA if the role lacks the privilege.
 * The caller frees the rows. */
enum status rejected_list(struct db *db, const struct rejected_filter *filter,
                          struct db_rows **rows);
/* Appends a sample's request line and headers, one per line, without control characters. */
void rejected_request(const struct db_rows *rows, int row, struct buf *out);

#define REJECTED_SKEW_MAX 64
/* Writes "signed 10m 2s before arrival". Returns out; NULL if the request had no timestamp. */
const char *rejected_skew(const struct db_rows *rows, int row, char out[REJECTED_SKEW_MAX]);

#endif
