/* A plain CGI process lives for one request, and a connection for each rejected request would let
 * strangers load the database. So these processes collect their counts in one file, and take turns
 * to write it to the database. When no further request comes, a timer process writes the problems
 * that are still pending.
 *
 * Processes of different releases may share the file, so its format must not change. */
#include "stats/response_counts.h"

#include "common/buf.h"
#include "common/clock.h"
#include "common/detach.h"
#include "common/digest.h"
#include "common/log.h"
#include "common/runtime_dir.h"
#include "conf/session.h"

#include <fcntl.h>
#include <signal.h>
#include <stdio.h>
#include <string.h>
#include <sys/file.h>
#include <sys/prctl.h>
#include <unistd.h>

enum { LOCK_TRIES = 20, LOCK_TRY_MS = 5, PATH_LEN = RUNTIME_DIR_MAX, PLACE_MAX = 1 << 17 };
enum {
    EACH_SECONDS = COUNTS_EACH_MS / 1000,
    TIMER_LEASE_SECONDS = 10, /* after which a killed timer process is replaced */
    TIMER_LIFE_SECONDS = 600,
    RECORD_SIZES = sizeof(struct response_count) + sizeof(struct failed_event) +
                   sizeof(struct duration_bucket) + sizeof(struct rejection),
};

/* The start of the file. The response counts follow, then the failed events, the durations and the
 * rejections. */
struct header {
    uint32_t size;   /* RECORD_SIZES; identifies the format */
    uint32_t count;  /* response counts in the file */
    int64_t first;   /* clock_wall, when the oldest was added */
    int64_t written; /* clock_wall, of the last routine write to the database */
    int64_t alerted; /* clock_wall, of the last write that a problem caused */
    int64_t timer;   /* clock_wall, when the timer process was last alive; 0: there is none */
    int64_t events;  /* failed events in the file */
    int64_t durations, rejections;
};

/* Writes a digest of the names of database and schema. */
static enum status digest_database(const struct conf *conf, unsigned char digest[DIGEST_MAX])
{
    enum status status = ST_NOMEM;
    struct buf place;

    buf_init_secret(&place, PLACE_MAX); /* the connection string may hold a password */
    buf_text(&place, conf->database);
    if (conf->schema != NULL)
        buf_format(&place, "\n%s", conf->schema);
    if (!buf_failed(&place))
        status = digest_plain(DIGEST_SHA256, place.data, place.len, digest);
    buf_wipe(&place);
    return status;
}

/* Writes the file's path: processes whose counts go into the same table share the file. */
static bool name_file(const struct conf *conf, char path[PATH_LEN])
{
    unsigned char digest[DIGEST_MAX];
    size_t len;

    if (!runtime_dir_make(path) || digest_database(conf, digest) != ST_OK)
        return false;
    len = strlen(path);
    path[len++] = '/';
    for (int i = 0; i < 8; i++)
        len += (size_t)snprintf(path + len, PATH_LEN - len, "%02x", digest[i]);
    return true;
}

/* Opens and locks the file. Returns -1 if there is no file, or if it stays locked: a stopped
 * process must not block the others. */
static int open_locked(const char *path, bool create)
{
    int fd =
        open(path, O_RDWR | O_CLOEXEC | O_NOFOLLOW | O_NONBLOCK | (create ? O_CREAT : 0), 0600);

    for (int i = 0; fd >= 0 && i < LOCK_TRIES; i++) {
        if (flock(fd, LOCK_EX | LOCK_NB) == 0)
            return fd;
        clock_jitter(0, LOCK_TRY_MS, INT64_MAX);
    }
    if (fd >= 0)
        close(fd);
    return -1;
}

#define TERMINATE(text) ((text)[sizeof(text) - 1] = '\0')

static bool read_whole(int fd, void *to, size_t len)
{
    return read(fd, to, len) == (ssize_t)len;
}

static bool write_whole(int fd, const void *from, size_t len)
{
    return len == 0 || write(fd, from, len) == (ssize_t)len;
}

static bool write_list(int fd, const struct record_list *list, size_t record_size)
{
    return write_whole(fd, list->records, (size_t)list->count * record_size);
}

static bool validate(struct response_count *one)
{
    TERMINATE(one->endpoint);
    TERMINATE(one->reason);
    TERMINATE(one->error);
    return one->http >= 100 && one->http <= 599 && one->count > 0;
}

static void load_details(int fd, const struct header *header, struct response_counts *to)
{
    struct duration_bucket bucket;
    struct rejection sample;

    for (int64_t i = 0; i < header->durations; i++) {
        if (!read_whole(fd, &bucket, sizeof(bucket)) || bucket.responses <= 0)
            return;
        TERMINATE(bucket.endpoint);
        durations_add(&to->durations, &bucket);
    }
    for (int64_t i = 0; i < header->rejections; i++) {
        if (!read_whole(fd, &sample, sizeof(sample)) || sample.kind >= REJECTION_KINDS)
            return;
        TERMINATE(sample.endpoint);
        TERMINATE(sample.reason);
        TERMINATE(sample.hint);
        TERMINATE(sample.address);
        TERMINATE(sample.request.json);
        rejections_add(&to->rejections, &sample);
    }
}

/* Reads the file up to the first broken record. A file in another format counts as empty. */
static void load(int fd, struct header *header, struct response_counts *to)
{
    struct failed_event event;
    struct response_count one;

    if (!read_whole(fd, header, sizeof(*header)) || header->size != RECORD_SIZES)
        *header = (struct header){.size = RECORD_SIZES};
    for (uint32_t i = 0; i < header->count; i++) {
        if (!read_whole(fd, &one, sizeof(one)) || !validate(&one))
            return;
        response_counts_add(to, &one);
    }
    for (int64_t i = 0; i < header->events; i++) {
        if (!read_whole(fd, &event, sizeof(event)) || !validate(&event.response))
            return;
        TERMINATE(event.id);
        TERMINATE(event.type);
        TERMINATE(event.provider);
        record_list_append(&to->failed_events, &event, sizeof(event));
    }
    load_details(fd, header, to);
}

/* Adds the file's content to counts. The file's failed events are loaded first: they are known to
 * be distinct, so only this process's few events need a search. */
static void merge_file(int fd, struct header *header, struct response_counts *counts)
{
    struct record_list own = counts->failed_events;
    const struct failed_event *own_events = own.records;

    counts->failed_events = (struct record_list){0};
    load(fd, header, counts);
    for (int i = 0; i < own.count; i++)
        failed_events_add(&counts->failed_events, &own_events[i]);
    record_list_release(&own);
    if (header->count == 0)
        header->first = clock_wall();
}

/* Replaces the file's content. On a full disk the file is emptied, because the next process could
 * not tell that it is incomplete. Returns whether it is complete. */
static bool save(int fd, struct header *header, const struct response_counts *from)
{
    bool whole;

    header->count = (uint32_t)from->responses.count;
    header->events = from->failed_events.count;
    header->durations = from->durations.count;
    header->rejections = from->rejections.count;
    whole = lseek(fd, 0, SEEK_SET) == 0 && write_whole(fd, header, sizeof(*header)) &&
            write_list(fd, &from->responses, sizeof(struct response_count)) &&
            write_list(fd, &from->failed_events, sizeof(struct failed_event)) &&
            write_list(fd, &from->durations, sizeof(struct duration_bucket)) &&
            write_list(fd, &from->rejections, sizeof(struct rejection));
    return ftruncate(fd, whole ? lseek(fd, 0, SEEK_CUR) : 0) == 0 && whole;
}

/* Returns whether the counts show something that a health check should see soon: a rejected, failed
 * or slow request. A stranger's 404 and test traffic can wait. */
static bool has_problem(const struct response_counts *counts)
{
    const struct response_count *responses = counts->responses.records;
    const struct duration_bucket *buckets = counts->durations.records;

    for (int i = 0; i < counts->responses.count; i++) {
        if (responses[i].http >= 400 && responses[i].endpoint[0] != '\0' && !responses[i].test)
            return true;
    }
    for (int i = 0; i < counts->durations.count; i++) {
        if (buckets[i].slow > 0)
            return true;
    }
    return false;
}

/* Returns whether so many seconds have passed, or the clock was set back. */
static bool elapsed(int64_t since, int seconds)
{
    int64_t now = clock_wall();

    return since > now || since <= now - seconds;
}

/* One process's use of the file. */
struct visit {
    bool by_command; /* a command writes at once and starts no timer process */
    const struct conf *conf;
    char path[PATH_LEN];
    bool holds_timer; /* this process must start the timer process, or is the timer process */
};

/* Returns whether this process must write to the database now, and notes that in the header. */
static bool claim_write(const struct visit *v, struct header *header,
                        const struct response_counts *counts, const struct db *db)
{
    bool overdue = elapsed(header->first, EACH_SECONDS);
    bool alert = has_problem(counts) && elapsed(header->alerted, EACH_SECONDS);
    bool routine = counts->responses.count > 0 && elapsed(header->written, EACH_SECONDS) &&
                   (db_connected(db) || overdue);

    if (alert || (routine && overdue && has_problem(counts)))
        header->alerted = clock_wall();
    if (routine)
        header->written = clock_wall();
    return alert || routine || counts->urgent || (counts->responses.count > 0 && v->by_command);
}

/* Takes, renews or gives up the lease of the timer process. */
static void claim_timer(struct visit *v, struct header *header, bool needed)
{
    if (v->by_command || (!v->holds_timer && !elapsed(header->timer, TIMER_LEASE_SECONDS)))
        return;
    v->holds_timer = needed;
    header->timer = needed ? clock_wall() : 0;
}

/* Merges the file into counts. If it is this process's turn to write to the database, empties the
 * file and returns true. Otherwise, and always without db, saves the merged counts in the file. */
static bool sync_file(struct visit *v, struct response_counts *counts, const struct db *db)
{
    const struct response_counts none = {0};
    int fd = open_locked(v->path, counts->responses.count > 0);
    struct header header;
    bool due;

    if (fd < 0)
        return false;
    merge_file(fd, &header, counts);
    due = db != NULL && claim_write(v, &header, counts, db);
    claim_timer(v, &header, !due && has_problem(counts));
    save(fd, &header, due ? &none : counts);
    close(fd);
    return due;
}

static void write_to_database(const struct visit *v, struct response_counts *counts, struct db *db)
{
    if (db_denied(db)) /* hosts ban clients that repeat a rejected login */
        return;
    if (v->by_command)
        response_counts_write_if_allowed(counts, v->conf, db);
    else
        (void)response_counts_write(counts, v->conf, db, COUNTS_SHARED);
}

/* Leaves counts empty: they end up in the database or in the file. The file is not locked while the
 * database is written, so what that write leaves over is merged into the file again. */
static void visit_file(struct visit *v, struct response_counts *counts, struct db *db)
{
    if (sync_file(v, counts, db)) {
        write_to_database(v, counts, db);
        if (counts->responses.count > 0)
            (void)sync_file(v, counts, NULL);
    }
    response_counts_release(counts);
}

static void drop_line(void *to UNUSED, const char *line UNUSED, size_t len UNUSED)
{
}

/* Sleeps for a second, in which TERM ends the process. stop.h would not do: the timer inherits the
 * request to stop from a responder that is ending. */
static void sleep_a_second(void)
{
    sigset_t term;

    sigemptyset(&term);
    sigaddset(&term, SIGTERM);
    signal(SIGTERM, SIG_DFL);
    sigprocmask(SIG_UNBLOCK, &term, NULL);
    sleep(1);
    sigprocmask(SIG_BLOCK, &term, NULL);
}

/* The timer process: ends when no problem is pending, the login fails, or the file is gone. */
static void run_timer(void *visit)
{
    struct visit *v = visit;

    prctl(PR_SET_NAME, "hookonce-timer");
    log_to(drop_line, NULL); /* the log's descriptors are closed */
    while (v->holds_timer && access(v->path, R_OK | W_OK) == 0) {
        struct db *db = conf_session(v->conf, NULL);
        struct response_counts none = {0};

        sleep_a_second();
        visit_file(v, &none, db);
        if (db != NULL && db_denied(db))
            v->holds_timer = false;
        db_free(db);
    }
}

void response_counts_share(struct response_counts *counts, const struct conf *conf, struct db *db)
{
    struct visit v = {.conf = conf};

    if (name_file(conf, v.path))
        visit_file(&v, counts, db);
    response_counts_release(counts);
    if (v.holds_timer)
        detach_run(run_timer, &v, -1, TIMER_LIFE_SECONDS);
}

void response_counts_flush(const struct conf *conf, struct db *db)
{
    struct visit v = {.by_command = true, .conf = conf};
    struct response_counts none = {0};

    if (conf != NULL && conf->database != NULL && runtime_dir_exists() && name_file(conf, v.path))
        visit_file(&v, &none, db);
}
