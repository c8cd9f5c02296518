/* spool.h: the directory that holds verified requests while the database cannot store them.
 * Replay trusts the files, so the directory must be private to the user, and no link is followed.
 * Knows nothing of a file's content (spool_record.h) or of the database (spool_replay.h).
 * A struct spool owns its descriptors; spool_close must follow spool_open in any case. Functions
 * that return false leave the reason in error. */
#ifndef HOOKONCE_SPOOL_H
#define HOOKONCE_SPOOL_H

#include "common/buf.h"
#include "common/compiler.h"
#include "conf/conf.h"
#include <stdbool.h>
#include <stdint.h>

#define SPOOL_ERROR_MAX  200
#define SPOOL_FILE_MAX   (1 << 30) /* bytes */
#define SPOOL_SMALL_FILE 1024      /* a spool without room for so many bytes is reported as full */

/* Markers: files whose modification time is state that all processes share. */
#define SPOOL_OUTAGE     "outage"   /* the last failure to connect */
#define SPOOL_REPORTED   "reported" /* the database may list the spool as not empty, by this name */
#define SPOOL_EXPOSED    "exposed"  /* a request showed that the spool is below the document root */
#define SPOOL_NO_SPACE   "no-space" /* the latest failure was a full disk of the database */
#define SPOOL_HOLDING    "holding"  /* since when new requests are put behind the waiting files */
#define SPOOL_UNVERIFIED "unverified" /* files came because the database failed verification */
#define SPOOL_OUTAGE_MS  2000         /* how long the database is skipped after such a failure */

enum spool_dir {
    SPOOL_NEW,   /* acknowledged, waiting for replay */
    SPOOL_RETRY, /* failed although the database was writable; mtime is the last attempt */
    SPOOL_BAD,   /* corrupt, or without an endpoint: left to the operator */
    SPOOL_TMP,   /* being written, not acknowledged */
    SPOOL_DIRS
};

enum spool_access {
    SPOOL_INSPECT, /* changes nothing, so the owner may be another user */
    SPOOL_REPLAY,
    SPOOL_WRITE /* creates the directory if its parent exists */
};

struct spool {
    const struct conf_spool *conf;
    int fd, dirs[SPOOL_DIRS]; /* -1: does not exist yet, and counts as empty */
    int64_t waiting;          /* files in new/, as spool_has_room last counted them */
    int error_number;         /* errno behind error; 0: none */
    char error[SPOOL_ERROR_MAX];
};

struct spool_entry {
    enum spool_dir dir;
    char name[256];
    int64_t bytes;
    int64_t idle_ms; /* since the last modification */
};

struct spool_usage {
    int64_t files, bytes; /* waiting for replay */
    int64_t oldest_seconds;
    int64_t failing; /* how many of the files are in retry/ */
    int64_t bad, bad_bytes;
};

/* Returns whether the configuration has a spool that needs watching. The default directory needs
 * none while no endpoint ordinarily uses it, and it does not exist. */
bool spool_in_use(const struct conf *conf) MUST_CHECK;
/* Returns whether a spool has a marker, with one system call. */
bool spool_has_marker(const struct conf_spool *conf, const char *marker) MUST_CHECK;

/* Returns whether the directory above a path is this user's, and on a disk. */
bool spool_may_create(const char *path) MUST_CHECK;

bool spool_open(struct spool *s, const struct conf_spool *conf, enum spool_access how) MUST_CHECK;
void spool_close(struct spool *s);
/* Sets error, with the text of number unless that is 0. Returns false. */
bool spool_fail(struct spool *s, int number, const char *what);
/* Checks that the spool is not below a web server's document root, and remembers the result. */
bool spool_outside(struct spool *s, const char *document_root) MUST_CHECK;
/* Checks the remembered result, for programs that know no document root. */
bool spool_was_outside(struct spool *s) MUST_CHECK;
/* Takes an exclusive flock within wait_ms; closing fd releases it. */
bool spool_lock(int fd, int wait_ms);

/* Calls visit for each entry of a subdirectory, in no order. */
bool spool_scan(struct spool *s, enum spool_dir dir,
                void (*visit)(void *self, const struct spool_entry *entry), void *self);
bool spool_measure(struct spool *s, struct spool_usage *usage) MUST_CHECK;

void spool_mark(const struct spool *s, const char *marker);
/* Sets a marker that holds a text, and reads that text, which is "" if there is none. */
void spool_mark_with(const struct spool *s, const char *marker, const char *text);
void spool_marker_text(const struct spool *s, const char *marker, char *out, size_t room);
void spool_unmark(const struct spool *s, const char *marker);
/* Returns a marker's age in milliseconds; INT64_MAX: it is not set. */
int64_t spool_marker_age(const struct spool *s, const char *marker);

/* Checks that one more file of this size is within the quotas and leaves spool_min_free. */
bool spool_fits(struct spool *s, const struct spool_usage *usage, size_t bytes) MUST_CHECK;
/* The same for the current usage, which is cached. The directory must exist, and be this user's. */
bool spool_has_room(struct spool *s, size_t bytes) MUST_CHECK;
/* Drops the cached usage, after files were removed. */
void spool_forget_usage(const struct spool *s);

/* Adds a file to new/. True means that the file and its directory entry are on disk. */
bool spool_write(struct spool *s, int64_t arrived_us, const struct buf *content) MUST_CHECK;
/* Appends a file to content. ST_REFUSED: not a private regular file. ST_IO, ST_NOMEM. */
enum status spool_read(struct spool *s, const struct spool_entry *entry, struct buf *content);
bool spool_move(struct spool *s, const struct spool_entry *entry, enum spool_dir to) MUST_CHECK;
bool spool_remove(struct spool *s, const struct spool_entry *entry);

#endif
