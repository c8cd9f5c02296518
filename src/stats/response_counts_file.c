/* The counts of plain CGI processes, which live for one request. */
#include "stats/response_counts.h"

#include "common/buf.h"
#include "common/clock.h"
#include "common/detach.h"
#include "common/digest.h"
#include "common/log.h"
#include "common/runtime_dir.h"
#include "conf/session.h"
#include "stats/failed_events.h"

#include <errno.h>
#include <fcntl.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/file.h>
#include <sys/prctl.h>
#include <sys/stat.h>
#include <unistd.h>

enum { TRIES = 20, TRY_MS = 5, PATH_LEN = RUNTIME_DIR_MAX, PLACE_MAX = 1 << 17 };
enum {
    EACH_SECONDS = COUNTS_EACH_MS / 1000,
    TIMER_LEASE_SECONDS = 10, /* after which a killed timer process is replaced */
    TIMER_LIFE_SECONDS = 600,
    RECORD_SIZES = sizeof(struct response_count) + sizeof(struct failed_event) +
                   sizeof(struct duration_bucket) + sizeof(struct rejection),
};

/* The beginning of the file; the answers follow, then the failed events, the durations and the
 * rejections. */
struct head {
    uint32_t size;   /* RECORD_SIZES; differs in a file of another release */
    uint32_t count;  /* answers in the file */
    int64_t first;   /* clock_wall, when the oldest was added */
    int64_t written; /* clock_wall, when a process last took all answers to the table */
    int64_t alerted; /* clock_wall, when a process last did so because of a problem */
    int64_t timer;   /* clock_wall, when the timer process was last alive; 0: there is none */
    int64_t events;  /* failed events in the file */
    int64_t durations, rejections;
};

/* Writes a digest of the names of database and schema. */
static enum status digest_place(const struct conf *conf, unsigned char digest[DIGEST_MAX])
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

    if (!runtime_dir_make(path) || digest_place(conf, digest) != ST_OK)
        return false;
    len = strlen(path);
    path[len++] = '/';
    for (int i = 0; i < 8; i++)
        len += (size_t)snprintf(path + len, PATH_LEN - len, "%02x", digest[i]);
    return true;
}

/* Returns the file, locked; -1: no file, or locked through all tries, so that a stopped process
 * holds up nobody. */
static int open_locked(const char *path, bool create)
{
    int fd =
        open(path, O_RDWR | O_CLOEXEC | O_NOFOLLOW | O_NONBLOCK | (create ? O_CREAT : 0), 0600);

    for (int i = 0; fd >= 0 && i < TRIES; i++) {
        if (flock(fd, LOCK_EX | LOCK_NB) == 0)
            return fd;
        clock_jitter(0, TRY_MS, INT64_MAX);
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

#define WRITE_LIST(fd, list)                                                                       \
    write_whole(fd, (list)->of, (size_t)(list)->count * sizeof(*(list)->of))

static bool validate(struct response_count *one)
{
    TERMINATE(one->endpoint);
    TERMINATE(one->reason);
    TERMINATE(one->error);
    return one->http >= 100 && one->http <= 599 && one->count > 0;
}

static void load_details(int fd, const struct head *head, struct response_counts *to)
{
    struct duration_bucket bucket;
    struct rejection sample;

    for (int64_t i = 0; i < head->durations; i++) {
        if (!read_whole(fd, &bucket, sizeof(bucket)) || bucket.responses <= 0)
            return;
        TERMINATE(bucket.endpoint);
        durations_add(&to->durations, &bucket);
    }
    for (int64_t i = 0; i < head->rejections; i++) {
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

/* Reads the file up to the first broken record. A file of another release counts as empty. */
static void load(int fd, struct head *head, struct response_counts *to)
{
    struct failed_event event;
    struct response_count one;

    if (!read_whole(fd, head, sizeof(*head)) || head->size != RECORD_SIZES)
        *head = (struct head){.size = RECORD_SIZES};
    for (uint32_t i = 0; i < head->count; i++) {
        if (!read_whole(fd, &one, sizeof(one)) || !validate(&one))
            return;
        response_counts_add(to, &one);
    }
    for (int64_t i = 0; i < head->events; i++) {
        if (!read_whole(fd, &event, sizeof(event)) || !validate(&event.response))
            return;
        TERMINATE(event.id);
        TERMINATE(event.type);
        TERMINATE(event.provider);
        failed_events_append(&to->events, &event);
    }
    load_details(fd, head, to);
}

/* Adds the file's content to a. */
static void merge_file(int fd, struct head *head, struct response_counts *a)
{
    struct failed_events own = a->events;

    a->events = (struct failed_events){0};
    load(fd, head, a);
    for (int i = 0; i < own.count; i++)
        failed_events_add(&a->events, &own.of[i]);
    free(own.of);
    if (head->count == 0)
        head->first = clock_wall();
}

/* On a full disk empties the file: the next process would take a part for the whole. */
static void save(int fd, struct head *head, const struct response_counts *from)
{
    bool whole;

    head->count = (uint32_t)from->count;
    head->events = from->events.count;
    head->durations = from->durations.count;
    head->rejections = from->rejections.count;
    whole = lseek(fd, 0, SEEK_SET) == 0 && write_whole(fd, head, sizeof(*head)) &&
            WRITE_LIST(fd, from) && WRITE_LIST(fd, &from->events) &&
            WRITE_LIST(fd, &from->durations) && WRITE_LIST(fd, &from->rejections);
    (void)!ftruncate(fd, whole ? lseek(fd, 0, SEEK_CUR) : 0);
}

/* A stranger's 404 and test traffic can wait. */
static bool has_problem(const struct response_counts *a)
{
    for (int i = 0; i < a->count; i++) {
        if (a->of[i].http >= 400 && a->of[i].endpoint[0] != '\0' && !a->of[i].test)
            return true;
    }
    return durations_have_slow(&a->durations);
}

/* Also true after the clock was set back. */
static bool elapsed(int64_t since, int seconds)
{
    int64_t now = clock_wall();

    return since > now || since <= now - seconds;
}

/* One process's use of the file. */
struct visit {
    bool flushes; /* writes at once, and leaves the timer alone */
    const struct conf *conf;
    char path[PATH_LEN];
    bool holds_timer; /* this process must start the timer process, or go on being it */
};

/* Returns whether this process must write to the database now, and notes that in the head. */
static bool claim_write(const struct visit *v, struct head *head, const struct response_counts *a,
                        const struct db *db)
{
    bool overdue = elapsed(head->first, EACH_SECONDS);
    bool alert = has_problem(a) && elapsed(head->alerted, EACH_SECONDS);
    bool routine =
        a->count > 0 && elapsed(head->written, EACH_SECONDS) && (db_connected(db) || overdue);

    if (alert || (routine && overdue && has_problem(a)))
        head->alerted = clock_wall();
    if (routine)
        head->written = clock_wall();
    return alert || routine || (a->count > 0 && v->flushes);
}

/* Takes, renews or gives up the lease of the timer process. */
static void claim_timer(struct visit *v, struct head *head, bool needed)
{
    if (v->flushes || (!v->holds_timer && !elapsed(head->timer, TIMER_LEASE_SECONDS)))
        return;
    v->holds_timer = needed;
    head->timer = needed ? clock_wall() : 0;
}

/* Adds the file's counts to a. Returns true when a is due for the database, and empties the file;
 * else, and always without db, stores a there. */
static bool exchange(struct visit *v, struct response_counts *a, const struct db *db)
{
    const struct response_counts none = {0};
    int fd = open_locked(v->path, a->count > 0);
    struct head head;
    bool due;

    if (fd < 0)
        return false;
    merge_file(fd, &head, a);
    due = db != NULL && claim_write(v, &head, a, db);
    claim_timer(v, &head, !due && has_problem(a));
    save(fd, &head, due ? &none : a);
    close(fd);
    return due;
}

static void visit_file(struct visit *v, struct response_counts *a, struct db *db)
{
    if (exchange(v, a, db)) {
        /* hosts ban clients that repeat a rejected login */
        if (db != NULL && !db_denied(db))
            (void)!response_counts_write(a, db, COUNTS_SHARED);
        if (a->count > 0)
            (void)exchange(v, a, NULL);
    }
    response_counts_release(a);
}

static void drop_line(void *to UNUSED, const char *line UNUSED, size_t len UNUSED)
{
}

/* Sleeps for a second, in which TERM ends the process. stop.h would not do: the timer inherits the
 * request to stop from a responder that is ending. */
static void nap(void)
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

        nap();
        visit_file(v, &none, db);
        if (db != NULL && db_denied(db))
            v->holds_timer = false;
        db_free(db);
    }
}

void response_counts_share(struct response_counts *a, const struct conf *conf, struct db *db)
{
    struct visit v = {.conf = conf};

    if (name_file(conf, v.path))
        visit_file(&v, a, db);
    response_counts_release(a);
    if (v.holds_timer)
        (void)!detach_run(run_timer, &v, -1, TIMER_LIFE_SECONDS);
}

void response_counts_flush(const struct conf *conf, struct db *db)
{
    struct visit v = {.flushes = true, .conf = conf};
    struct response_counts none = {0};

    if (conf != NULL && conf->database != NULL && runtime_dir_exists() && name_file(conf, v.path))
        visit_file(&v, &none, db);
}
