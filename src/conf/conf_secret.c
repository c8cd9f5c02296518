/* Resolves secrets, and other values that may be a literal, env:NAME or file:PATH. Programs that do
 * not read secrets can still check the files. */
#include "common/audience.h"
#include "common/charset.h"
#include "common/pem.h"
#include "common/user.h"
#include "conf/placeholder.h"
#include "conf_keys.h"
#include "provider/keyset.h"

#include <errno.h>
#include <fcntl.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

enum { READ_STEP = 4096 };

/* Makes a buffer an empty string. */
static void clear(struct buf *text, size_t cap)
{
    buf_reset(text, cap);
    buf_text(text, "");
}

const char *conf_read_text(FILE *file, enum conf_holds holds, size_t max, struct buf *text)
{
    static const char too_long[] = "the file is too long";
    const char *problem;
    char *to;

    setvbuf(file, NULL, _IONBF, 0);              /* keeps a secret out of stdio's buffer */
    *text = SECRET_BUF(2 * max + 2 + READ_STEP); /* UTF-16 has two bytes for each character */
    while (!feof(file) && !ferror(file) && (to = buf_space(text, READ_STEP)) != NULL)
        buf_grew(text, fread(to, 1, READ_STEP, file));
    if (ferror(file))
        problem = strerror(errno);
    else if (buf_failed(text))
        problem = text->starved ? "out of memory" : too_long;
    else
        problem = holds == HOLDS_SECRET ? charset_plain(text) : pem_from_file(text);
    if (problem == NULL && text->len > max)
        problem = too_long;
    else if (problem == NULL && text->len > 0 && strlen(text->data) < text->len)
        problem = holds == HOLDS_PUBLIC
                      ? "the file is neither plain text nor DER: save a text as UTF-8"
                      : CHARSET_HAS_NUL;
    if (problem != NULL || text->data == NULL)
        clear(text, max);
    return problem == NULL && text->data == NULL ? "out of memory" : problem;
}

/* O_NONBLOCK: a FIFO must not stall the process. */
const char *conf_read_file(const char *path, enum conf_holds holds, struct buf *text)
{
    const size_t max = holds == HOLDS_PUBLIC ? KEYSET_MAX : CONF_SECRET_FILE_MAX - 1;
    int fd = open(path, O_RDONLY | O_NONBLOCK | O_NOCTTY | O_CLOEXEC);
    FILE *file = fd < 0 ? NULL : fdopen(fd, "r");
    const char *problem = file == NULL ? strerror(errno) : NULL;
    struct stat st;

    *text = SECRET_BUF(max);
    if (file == NULL) {
        if (fd >= 0)
            close(fd);
        return problem;
    }
    if (fstat(fd, &st) != 0 || !S_ISREG(st.st_mode))
        problem = "not a regular file";
    else if ((problem = conf_read_text(file, holds, max, text)) == NULL)
        problem = conf_file_problem(&st, holds, text->data);
    fclose(file);
    return problem;
}

/* error: the errno of opening the file. */
static void report_unreadable(struct conf_reader *r, const char *what,
                              const struct conf_secret *written, int error)
{
    const char *path = conf_file_of(written->text),
               *fix = "use an absolute path to an existing file";
    char absolute[CONF_PATH_MAX], user[USER_NAME_MAX], advice[CONF_ADVICE_MAX];
    const bool found = conf_absolute_path(path, absolute);
    struct stat st;

    if (found && error == EACCES)
        fix = stat(absolute, &st) == 0 ? conf_mode_advice(r, &st, advice)
                                       : "move it to a directory that this user can enter";
    conf_key_error(r, what, written->line,
                   "%s: the file \"%s\" cannot be read (%s): to make it readable by %s, %s", what,
                   path, found ? strerror(error) : "not an absolute path",
                   conf_reader_user(r, user), fix);
}

static bool read_secret_file(struct conf_reader *r, const char *what, enum conf_holds holds,
                             const struct conf_secret *written, size_t max, struct buf *text)
{
    const char *path = conf_file_of(written->text), *problem;
    char absolute[CONF_PATH_MAX], advice[CONF_ADVICE_MAX];
    bool found;
    int error;
    FILE *file;
    struct stat st = {0};

    found = conf_absolute_path(path, absolute);
    file = found ? fopen(absolute, "r") : NULL;
    error = errno;
    /* ~/ depends on the user */
    if (found && file == NULL && (error == EACCES || path[0] == '~'))
        conf_note_inaccessible(r, what);
    if (found)
        conf_track_file(r->target.conf, absolute, file);
    if (file == NULL) {
        report_unreadable(r, what, written, error);
        return false;
    }
    problem = conf_read_text(file, holds, max, text);
    if (problem != NULL)
        conf_key_error(
            r, what, written->line,
            "%s: \"%s\" cannot be used (%s): it must contain only the value, in at most %zu "
            "bytes",
            what, path, problem, max);
    else if ((problem = fstat(fileno(file), &st) != 0
                            ? "world-readable"
                            : conf_mode_problem(&st, holds, text->data)) != NULL)
        conf_key_error(r, what, written->line, "%s: the file \"%s\" is %s: %s", what, path, problem,
                       conf_is_public(holds, text->data)
                           ? ADVICE("chmod 644 it", "set its mode to 644")
                           : conf_mode_advice(r, &st, advice));
    fclose(file);
    return problem == NULL;
}

bool conf_resolve(struct conf_reader *r, const char *what, const struct conf_secret *written,
                  char *text, size_t room)
{
    SCOPED(buf) value = {0};
    bool resolved = conf_resolve_as(r, what, HOLDS_SECRET, written, room - 1, &value);

    snprintf(text, room, "%s", resolved ? value.data : "");
    return resolved;
}

bool conf_resolve_as(struct conf_reader *r, const char *what, enum conf_holds holds,
                     const struct conf_secret *written, size_t max, struct buf *text)
{
    const char *value = written->text, *name = conf_env_of(value);

    *text = SECRET_BUF(max);
    if (conf_file_of(value) != NULL)
        return read_secret_file(r, what, holds, written, max, text);
    if (name != NULL) {
        /* A client can set any HTTP_ variable with a request header, so none may supply a
         * secret. */
        value = strncmp(name, "HTTP_", 5) == 0 ? NULL : conf_variable(r->lookup, name);
        conf_track_variable(r->target.conf, name, value);
        if (value == NULL) {
            conf_note_inaccessible(r, what);
            conf_key_error(
                r, what, written->line,
                "%s: environment variable %s is not set: set it for the web server, or use "
                "file:PATH",
                what, name);
            return false;
        }
    }
    buf_text(text, value);
    r->target.conf->starved |= text->starved;
    if (buf_failed(text))
        conf_key_error(r, what, written->line, "%s is longer than %zu bytes", what, max);
    return !buf_failed(text);
}

/* Returns NULL, or what is wrong with a secret. */
static const char *add_secret(struct conf *conf, struct scheme_policy *policy, const char *text)
{
    const char *wrong = scheme_secret(policy, text);

    conf->starved |= wrong == scheme_starved;
    if (wrong != NULL && placeholder_in_secret(text) != NULL)
        return placeholder_in_secret(text); /* the cause of the wrong format */
    return wrong;
}

void conf_read_secrets(struct conf_reader *r, const char *section_kind, const char *name,
                       const struct conf_secrets *written, struct scheme_policy *policy)
{
    const enum conf_holds holds = conf_secret_holds(policy->scheme);
    const size_t max = holds == HOLDS_PUBLIC ? KEYSET_MAX : SCHEME_SECRET_MAX;

    for (int i = 0; i < written->count && conf_reader_ok(r); i++) {
        const char *wrong = NULL;
        char note[CONF_ERROR_MAX];
        SCOPED(buf) text = {0};

        if (conf_resolve_as(r, "secret", holds, &written->of[i], max, &text))
            wrong = add_secret(r->target.conf, policy, text.data);
        if (wrong != NULL)
            conf_key_error(r, "secret", written->of[i].line, "the secret of %s \"%s\" %s",
                           section_kind, name, wrong);
        if (conf_reader_ok(r) && policy->ignored[0] != '\0') {
            snprintf(note, sizeof(note), "a block is ignored, because the secret of %s \"%s\" %s",
                     section_kind, name, policy->ignored);
            conf_note(r, written->of[i].line, note);
        }
    }
}

const char *conf_file_problem(const struct stat *st, enum conf_holds holds, const char *text)
{
    if (S_ISDIR(st->st_mode))
        return strerror(EISDIR);
    if (S_ISREG(st->st_mode) && st->st_size == 0)
        return "the file is empty";
    if (conf_mode_problem(st, holds, text) == NULL)
        return NULL;
    if (conf_is_public(holds, text))
        return "the file is world-writable";
    return conf_has_private_key(text) ? "the file is world-readable, and has a private key"
                                      : "the file is world-readable";
}

/* Returns why a secret file is unusable, or NULL. EACCES is not an error, because the responder may
 * run as another user. */
static const char *file_problem(const char *path, enum conf_holds holds)
{
    char absolute[CONF_PATH_MAX];
    SCOPED(buf) text = {0};
    struct stat st;

    if (!conf_absolute_path(path, absolute))
        return "the path is not absolute";
    if (stat(absolute, &st) != 0)
        return errno == EACCES ? NULL : strerror(errno);
    if (holds == HOLDS_SECRET || !S_ISREG(st.st_mode) || (st.st_mode & S_IROTH) == 0)
        return conf_file_problem(&st, HOLDS_SECRET, "");
    return conf_read_file(absolute, holds, &text); /* its text tells whether it is public */
}

bool conf_secret_file_ok(const char *path, enum conf_holds holds, char error[CONF_ERROR_MAX])
{
    const char *problem = file_problem(path, holds);

    if (problem != NULL)
        snprintf(error, CONF_ERROR_MAX, "secret file %s: %s", path, problem);
    return problem == NULL;
}

static bool file_ok(const char *written, enum conf_holds holds, char error[CONF_ERROR_MAX])
{
    const char *path = conf_file_of(written);

    return path == NULL || conf_secret_file_ok(path, holds, error);
}

static bool names_file(const char *written, const char *real_path)
{
    const char *path = conf_file_of(written);
    char absolute[CONF_PATH_MAX], *real;
    bool same;

    if (path == NULL || !conf_absolute_path(path, absolute))
        return false;
    real = realpath(absolute, NULL);
    same = strcmp(absolute, real_path) == 0 || (real != NULL && strcmp(real, real_path) == 0);
    free(real);
    return same;
}

bool conf_reads_secret(const struct conf_endpoint *e, const char *real_path)
{
    for (int i = 0; i < e->written.count; i++) {
        if (names_file(e->written.of[i].text, real_path))
            return true;
    }
    return false;
}

static bool files_ok(const struct conf_secrets *written, enum conf_holds holds,
                     char error[CONF_ERROR_MAX])
{
    for (int i = 0; i < written->count; i++) {
        if (!file_ok(written->of[i].text, holds, error))
            return false;
    }
    return true;
}

bool conf_is_per_tenant(const struct conf_secrets *written)
{
    return written->count > 0 && strstr(written->of[0].text, CONF_TENANT_PART) != NULL;
}

static bool key_file_ok(const char *path, char error[CONF_ERROR_MAX])
{
    const char *problem = path == NULL ? NULL : file_problem(path, HOLDS_PUBLIC);

    if (problem != NULL)
        snprintf(error, CONF_ERROR_MAX, "public_keys file %s: %s", path, problem);
    return problem == NULL;
}

bool conf_endpoint_files_ok(const struct conf_endpoint *e, char error[CONF_ERROR_MAX])
{
    if (!key_file_ok(conf_file_of(e->own.jwt.source), error))
        return false;
    if (e->has_tenants) /* tenant_survey checks the tenants' own files */
        return conf_is_per_tenant(&e->written_token) ||
               files_ok(&e->written_token, HOLDS_SECRET, error);
    return files_ok(&e->written, conf_secret_holds(e->policy.scheme), error) &&
           files_ok(&e->rotation.written, conf_secret_holds(e->policy.scheme), error) &&
           files_ok(&e->written_key, HOLDS_SECRET, error) &&
           files_ok(&e->written_token, HOLDS_SECRET, error);
}

bool conf_sink_files_ok(const struct conf_sink *sink, char error[CONF_ERROR_MAX])
{
    for (int i = 0; i < sink->header_count; i++) {
        if (!file_ok(sink->headers[i].written.text, HOLDS_SECRET, error))
            return false;
    }
    if (conf_sink_has_application_secret(sink) &&
        !files_ok(&sink->conf->written_application, HOLDS_SECRET, error))
        return false;
    return files_ok(&sink->written, HOLDS_SECRET, error) &&
           file_ok(sink->url.text, HOLDS_SECRET, error);
}
