#include "stats/refusals.h"

#include "common/clock.h"
#include "common/text.h"
#include "shared_file.h"

#include <dirent.h>
#include <stdio.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

enum {
    PATHS_MAX = 64,   /* further paths share one record, which counts for every endpoint */
    FILES_MAX = 1000, /* in the runtime directory, before a missing configuration gets none */
    STRAY_SECONDS = 7 * 86400, /* for which a path that leads nowhere may yet get its endpoint */
};

/* The refusals of one path. The file is a list of these. */
struct refusal {
    uint32_t size; /* of this struct; identifies the format */
    uint8_t is_get, is_counted, is_any_path;
    uint8_t is_stray; /* a correct configuration has had no endpoint for the path */
    char script_name[CONF_PATH_MAX + 1], path_info[CONF_PATH_MAX + 1];
    char error[COUNTS_ERROR_MAX]; /* the latest */
    int64_t count;
    int64_t first, last; /* clock_wall */
};

/* Reads the file up to the first broken record. */
static void load(int fd, struct record_list *refusals)
{
    struct refusal one;

    while (refusals->count <= PATHS_MAX && shared_file_read(fd, &one, sizeof(one)) &&
           one.size == sizeof(one) && one.count > 0) {
        TERMINATE(one.script_name);
        TERMINATE(one.path_info);
        TERMINATE(one.error);
        record_list_append(refusals, &one, sizeof(one));
    }
}

/* Replaces the file's content. A full disk leaves the records that fit. */
static bool save(int fd, const struct record_list *refusals)
{
    const size_t len = (size_t)refusals->count * sizeof(struct refusal);

    return lseek(fd, 0, SEEK_SET) == 0 && shared_file_write(fd, refusals->records, len) &&
           ftruncate(fd, (off_t)len) == 0;
}

static bool covers(const struct refusal *known, const struct refusal *one)
{
    return known->is_any_path ||
           (known->is_get == one->is_get && known->is_counted == one->is_counted &&
            strcmp(known->script_name, one->script_name) == 0 &&
            strcmp(known->path_info, one->path_info) == 0);
}

static void add(struct record_list *refusals, struct refusal *one)
{
    struct refusal *all = refusals->records;

    for (int i = 0; i < refusals->count; i++) {
        if (covers(&all[i], one)) {
            all[i].count++;
            all[i].last = one->last;
            all[i].is_stray = false;
            memcpy(all[i].error, one->error, sizeof(one->error));
            return;
        }
    }
    for (int i = 0; refusals->count >= PATHS_MAX && i < refusals->count; i++) {
        if (all[i].is_stray) {
            all[i] = *one;
            return;
        }
    }
    if (refusals->count >= PATHS_MAX) {
        one->is_any_path = true;
        one->is_get = one->is_counted = false;
    }
    record_list_append(refusals, one, sizeof(*one));
}

/* A web server may derive the configuration's name from the request, so strangers can invent any
 * number of missing ones. */
static bool may_create_file(const char *conf_path)
{
    char path[RUNTIME_DIR_MAX];
    DIR *directory;
    int count = 0;

    if (access(conf_path, F_OK) == 0)
        return true;
    if (!runtime_dir_make(path) || (directory = opendir(path)) == NULL)
        return false;
    while (count < FILES_MAX && readdir(directory) != NULL)
        count++;
    closedir(directory);
    return count < FILES_MAX;
}

static void note_for_file(const char *conf_path, const struct refused_request *request)
{
    SCOPED(record_list) refusals = {0};
    char path[RUNTIME_DIR_MAX];
    struct refusal one;
    int fd;

    if (!shared_file_name("refusals", conf_path, "", path) ||
        (fd = shared_file_open(path, may_create_file(conf_path), LOCK_BRIEFLY)) < 0)
        return;
    memset(&one, 0, sizeof(one)); /* the padding too */
    one.size = sizeof(one);
    one.is_get = request->is_get;
    one.is_counted = request->is_counted;
    one.count = 1;
    one.first = one.last = clock_wall();
    snprintf(one.script_name, sizeof(one.script_name), "%s", request->script_name);
    snprintf(one.path_info, sizeof(one.path_info), "%s", request->path_info);
    text_clean(one.error, sizeof(one.error), request->error, sizeof(one.error), 0);
    load(fd, &refusals);
    add(&refusals, &one);
    (void)save(fd, &refusals);
    close(fd);
}

void refusals_note(const char *conf_path, const struct refused_request *request)
{
    char path[CONF_PATH_MAX];

    if (conf_path[0] != '\0') {
        note_for_file(conf_path, request);
        return;
    }
    for (int n = 0; n < CONF_DEFAULT_PATHS; n++) { /* the file may come back in either place */
        if (conf_default_path(n, path))
            note_for_file(path, request);
    }
}

/* Returns whether the provider can be expected to send the events again. Its retries get rarer, so
 * the second half of their window may have none. */
static bool will_be_retried(const struct conf_endpoint *e, const struct refusal *refusal)
{
    return !conf_may_never_retry(e) && retry_follows(&e->retry, status_http(ST_CONF)) &&
           clock_wall() - refusal->first < e->retry.window / 2;
}

static void count_for_endpoint(const struct conf_endpoint *e, const struct refusal *refusal,
                               struct response_counts *counts)
{
    struct response_count response;

    if (refusal->is_get && !scheme_may_take_query(e->policy.scheme))
        return;
    memset(&response, 0, sizeof(response)); /* the padding too: the struct goes into a file */
    snprintf(response.endpoint, sizeof(response.endpoint), "%s", e->name);
    snprintf(response.reason, sizeof(response.reason), "%s", status_word(ST_CONF));
    memcpy(response.error, refusal->error, sizeof(response.error));
    response.http = status_http(ST_CONF);
    response.count = refusal->is_any_path ? 1 : refusal->count; /* most were a scanner's */
    response.first = refusal->first;
    response.last = refusal->last;
    if (!refusal->is_counted)
        response_counts_add(counts, &response);
    if (!will_be_retried(e, refusal))
        failed_events_add_unknown(&counts->failed_events, e, FAILED_UNVERIFIED_ID, &response);
}

/* Returns false if the refusal must wait for a correction, which may be that of a path. */
static bool count_refusal(const struct conf *conf, struct refusal *refusal,
                          struct response_counts *counts)
{
    char path[CONF_PATH_MAX + 1];
    const struct conf_endpoint *e;

    if (refusal->is_any_path) {
        for (int i = 0; conf_can_receive(conf) && i < conf->count; i++)
            count_for_endpoint(&conf->endpoints[i], refusal, counts);
        return conf_can_receive(conf);
    }
    e = conf_route_request(conf, refusal->script_name, refusal->path_info, path);
    refusal->is_stray = e == NULL && conf_can_receive(conf);
    if (e == NULL)
        return clock_wall() - refusal->last > STRAY_SECONDS;
    if (e->wrong == NULL)
        count_for_endpoint(e, refusal, counts);
    return e->wrong == NULL;
}

bool refusals_exist(const struct conf *conf)
{
    char path[RUNTIME_DIR_MAX];
    struct stat st;

    return shared_file_name("refusals", conf->source, "", path) && stat(path, &st) == 0 &&
           st.st_size > 0;
}

void refusals_collect(const struct conf *conf, struct response_counts *counts)
{
    SCOPED(record_list) refusals = {0}, waiting = {0};
    char path[RUNTIME_DIR_MAX];
    int fd;

    if (conf->errors[JOB_RECEIVE] != NULL || conf->count == 0 ||
        !shared_file_name("refusals", conf->source, "", path) ||
        (fd = shared_file_open(path, false, LOCK_BRIEFLY)) < 0)
        return;
    load(fd, &refusals);
    for (int i = 0; i < refusals.count; i++) {
        struct refusal *refusal = (struct refusal *)refusals.records + i;

        if (!count_refusal(conf, refusal, counts))
            record_list_append(&waiting, refusal, sizeof(*refusal));
    }
    counts->urgent |= waiting.count < refusals.count;
    if (refusals.count > 0)
        (void)save(fd, &waiting);
    close(fd);
}
