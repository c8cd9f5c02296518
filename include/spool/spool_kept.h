/* spool_kept.h: the spool's subdirectory kept/, which has what the latest dump lacks. That is a
 * copy of each stored request, as a spool file, and notes on what has become of the events since.
 * The directory exists while the daily backup is enabled. Nothing in it is flushed, because the
 * database has the same facts. What cannot be written leaves a gap, and changes no response.
 * Times are in seconds since 1970, except where a name says otherwise. conf must not be NULL.
 * Uses no database: see admin/kept.h for that. */
#ifndef HOOKONCE_SPOOL_KEPT_H
#define HOOKONCE_SPOOL_KEPT_H

#include "spool/spool.h"
#include "spool/spool_record.h"

#define BACKUP_CONF      "/etc/hookonce.conf" /* whose database is dumped */
#define BACKUP_STATE_DIR "/var/lib/hookonce-backup"
#define BACKUP_STATE     BACKUP_STATE_DIR "/state" /* exists while the backup is enabled */

/* Markers, as in spool.h. Without the first one, nothing is known to be complete. */
#define KEPT_SINCE    "complete-since" /* nothing is left out from this time on */
#define KEPT_BYPASSED "bypassed"       /* then, the database had an event without a copy */
#define KEPT_RESTORED "restored"       /* names the restored database that awaits backup resume */

/* Writing (spool_kept.c). */

/* Writes the path of a file that root creates for the dumped database, and that every user may
 * touch. A program does that if it has changed a database of that name, and has no kept/. */
#define KEPT_WITNESS_MAX 64
const char *spool_kept_witness(const char *database, char path[KEPT_WITNESS_MAX]);

/* Call this before a change of the database that needs notes. Returns whether they are kept. Like
 * the next two functions, it creates a missing directory, or else touches the witness. */
bool spool_kept_prepare(const struct conf *conf) MUST_CHECK;
/* Call this after the COMMIT, and before the response. */
void spool_keep_request(const struct conf *conf, const struct request *r, int64_t arrived_us);
/* Appends a JSON array of notes, which admin/kept.sql describes. NULL: they were lost. */
void spool_keep_notes(const struct conf *conf, const char *notes);

/* Opens the directory as a spool whose SPOOL_NEW is that directory too. SPOOL_WRITE creates it;
 * otherwise, kept->fd is -1 if it does not exist. spool_close must follow. */
bool spool_kept_open(struct spool *kept, const struct conf *conf, enum spool_access how) MUST_CHECK;
/* Checks that one more copy of this size leaves an outage all the room that the spool may use. */
bool spool_kept_has_room(struct spool *kept, size_t bytes) MUST_CHECK;
/* Returns the time of a marker, or otherwise. */
int64_t spool_kept_time(const struct spool *kept, const char *marker, int64_t otherwise);
/* Records that something has been left out. */
void spool_kept_note_gap(const struct spool *kept);

/* Reading and removing (spool_kept_files.c). Failures leave their reason in the spool's error. */

struct kept_copy {
    struct spool *kept;
    const struct spool_entry *entry;
    struct spool_record *record; /* NULL: the file is damaged */
};

/* Calls visit for each of the site's copies that was written before a time, oldest first, until it
 * fails. Empties the damaged ones. */
enum status spool_kept_each(struct spool *kept, const struct conf *conf, int64_t before_us,
                            enum status (*visit)(void *self, const struct kept_copy *copy),
                            void *self);
/* Removes the events of a copy for which omits is true, and the copy if none is left. */
enum status spool_kept_omit(const struct kept_copy *copy, const bool *omits);
/* Appends the site's notes as a JSON array of {"at_us": TIME, "notes": [...]}. */
enum status spool_kept_read_notes(struct spool *kept, const struct conf *conf, struct buf *out);
/* Deletes what was written before a time. */
bool spool_kept_expire(struct spool *kept, int64_t before) MUST_CHECK;
/* Deletes the directory, which ends the keeping. */
bool spool_kept_remove(struct spool *kept) MUST_CHECK;

#endif
