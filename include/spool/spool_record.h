/* spool_record.h: the content of a spool file: a request's parsed events, exactly as the database
 * would have received them, so with the same keys and without signatures or secrets.
 *
 *   file   "hookonce-spool 1\n" provider endpoint arrival context is_list count event...
 *          [signature_digest late age [rules]] SHA-256
 *   event  id older_id type unreadable account lacks_id lacks_type livemode+1 text raw
 *
 * Only the copy of a stored request has rules: those by which its forwards were queued.
 * A site in HOOKONCE_SITES starts its files with "hookonce-spool 2\n" and its name instead.
 * A number is decimal, followed by a newline. A text is the number of its bytes with their final
 * NUL, then these bytes; 0 stands for NULL. A record points into the content, which must outlive
 * it. */
#ifndef HOOKONCE_SPOOL_RECORD_H
#define HOOKONCE_SPOOL_RECORD_H

#include "inbox/request.h"

struct spool_record {
    const char *site; /* NULL: not named */
    const char *provider, *endpoint, *context;
    int64_t arrived_us;
    bool is_list;
    int count;
    struct buf cursors;            /* where each event begins */
    struct scheme_facts signature; /* only digest, late and age */
    const char *rules;             /* as in struct receipt; NULL: those of today apply */
    const struct scheme *scheme;
};

enum spool_parse {
    RECORD_OK,
    RECORD_CORRUPT,
    RECORD_NEWER, /* a later release's format */
    RECORD_NOMEM
};

/* Writes a request into the empty buffer out. ST_TOO_LARGE, ST_NOMEM, ST_INTERNAL. */
enum status spool_record_format(const struct request *r, const char *site, int64_t arrived_us,
                                struct buf *out);
/* The same for a request that is committed. Each event has its receipt's key as its id. */
enum status spool_record_format_stored(const struct request *r, const char *site,
                                       int64_t arrived_us, struct buf *out);
/* The same for a stored list, without the events for which omits is true. */
enum status spool_record_format_without(const struct spool_record *record, const bool *omits,
                                        struct buf *out);
/* Parses a file. spool_record_release must follow in any case. */
enum spool_parse spool_record_parse(const struct buf *content,
                                    struct spool_record *record) MUST_CHECK;
/* Returns the stored fields of the i-th event, which need no release. */
struct event spool_record_event(const struct spool_record *record, int i);
/* Fills a request whose endpoint is set; record must outlive it. Statuses as of event_restore. */
enum status spool_record_restore(struct spool_record *record, struct request *r);
void spool_record_release(struct spool_record *record);

/* Describes a file without replaying it: copies the endpoint's name, and returns the number of
 * events; "" and 0 for an unreadable file. */
int spool_peek(const struct buf *content, char *endpoint, size_t size);

#endif
