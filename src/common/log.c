/* First where lines go: a function of the caller, syslog, a file, or standard error. Then how they
 * are built. */
#include "common/log.h"

#include "common/fd.h"

#include <fcntl.h>
#include <fnmatch.h>
#include <poll.h>
#include <stdarg.h>
#include <stdbool.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/file.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <sys/un.h>
#include <time.h>
#include <unistd.h>

enum { WHERE_MAX = 1024, FILE_MAX = 16 << 20 };

struct writer {
    void (*write)(void *to, const char *line, size_t len);
    void *to;
};

static struct writer log_writer, stderr_writer;
static char where[WHERE_MAX] = "stderr";

void log_to(void (*write_line)(void *to, const char *line, size_t len), void *to)
{
    log_writer = (struct writer){write_line, to};
}

void log_stderr(void (*write_line)(void *to, const char *line, size_t len), void *to)
{
    stderr_writer = (struct writer){write_line, to};
}

void log_open(const char *name)
{
    where[0] = '\0';
    if (name != NULL)
        strncat(where, name, sizeof(where) - strlen(where) - 1);
}

/* Returns whether fd 2 is the journal's stream, which systemd names by device and inode. */
static bool journal_listens(void)
{
    const char *stream = getenv("JOURNAL_STREAM");
    unsigned long device, inode;
    struct stat st;

    return stream != NULL && sscanf(stream, "%lu:%lu", &device, &inode) == 2 &&
           fstat(STDERR_FILENO, &st) == 0 && st.st_dev == device && st.st_ino == inode;
}

const char *log_mark(int level)
{
    static char mark[4];

    if (!journal_listens())
        return "";
    snprintf(mark, sizeof(mark), "<%d>", level & 7);
    return mark;
}

/* A pipe that polls as writable has room for PIPE_BUF bytes. */
bool log_try_stderr(const char *line)
{
    struct pollfd p = {STDERR_FILENO, POLLOUT, 0};

    return poll(&p, 1, 0) == 1 && (p.revents & POLLOUT) != 0 &&
           write(STDERR_FILENO, line, strlen(line)) >= 0;
}

static void write_stderr(int level, const char *line, size_t len)
{
    char marked[LOG_LINE_MAX + 4];

    if (stderr_writer.write != NULL) {
        stderr_writer.write(stderr_writer.to, line, len);
        return;
    }
    snprintf(marked, sizeof(marked), "%s%.*s", log_mark(level), (int)len, line);
    log_try_stderr(marked);
}

/* Rotates a large file to PATH.1, unless another process has just done it. Returns whether it did.
 */
static bool rotate_if_large(int fd, const char *path)
{
    struct stat st, now;
    char older[WHERE_MAX + 2];
    bool rotated;

    if (fstat(fd, &st) != 0 || st.st_size < FILE_MAX || flock(fd, LOCK_EX | LOCK_NB) != 0)
        return false;
    snprintf(older, sizeof(older), "%s.1", path);
    rotated = stat(path, &now) == 0 && now.st_ino == st.st_ino && now.st_dev == st.st_dev &&
              rename(path, older) == 0;
    flock(fd, LOCK_UN);
    return rotated;
}

void log_rotate_stderr(void)
{
    char path[WHERE_MAX] = "hookonce-worker.log"; /* the usual file, for a host without /proc */
    const char *slash;
    struct stat st;
    ssize_t len;
    int fd;

    if (fstat(STDERR_FILENO, &st) != 0 || !S_ISREG(st.st_mode) || st.st_size < FILE_MAX)
        return;
    len = readlink("/proc/self/fd/2", path, sizeof(path) - 1);
    if (len > 0)
        path[len] = '\0';
    slash = strrchr(path, '/');
    if (fnmatch("hookonce*.log", slash != NULL ? slash + 1 : path, 0) != 0 ||
        !rotate_if_large(STDERR_FILENO, path))
        return;
    fd = open(path, O_WRONLY | O_APPEND | O_CREAT | O_NOFOLLOW | O_NOCTTY, st.st_mode & 0666);
    if (fd >= 0) {
        dup2(fd, STDERR_FILENO);
        close(fd);
    }
}

static bool write_file(const char *line, size_t len)
{
    int fd = open(where, O_WRONLY | O_APPEND | O_CREAT | O_CLOEXEC | O_NOCTTY | O_NONBLOCK, 0640);
    bool written;

    if (fd < 0)
        return false;
    written = write(fd, line, len) == (ssize_t)len;
    rotate_if_large(fd, where);
    close(fd);
    return written;
}

/* GCC's analyzer assumes that a new socket can be negative, even after the check. */
#pragma GCC diagnostic push
#if __GNUC__ >= 13
#pragma GCC diagnostic ignored "-Wanalyzer-fd-leak"
#endif
/* Writes without waiting: the C library's syslog() waits while the log's reader is busy. */
static bool write_syslog(int level, const char *line, size_t len)
{
    const struct sockaddr_un log = {AF_UNIX, "/dev/log"};
    static const char name[] = "hookonce: ";
    SCOPED_FD fd = socket(AF_UNIX, SOCK_DGRAM | SOCK_CLOEXEC, 0);
    char text[LOG_LINE_MAX + 64], stamp[32];
    time_t now = time(NULL);
    struct tm tm;
    int text_len;

    if (fd < 0)
        return false;
    if (len > strlen(name) && memcmp(line, name, strlen(name)) == 0) {
        line += strlen(name);
        len -= strlen(name);
    }
    strftime(stamp, sizeof(stamp), "%b %e %T", localtime_r(&now, &tm));
    text_len = snprintf(text, sizeof(text), "<%d>%s hookonce[%ld]: %.*s", LOG_DAEMON | level, stamp,
                        (long)getpid(), (int)len - 1, line); /* without the newline */
    return text_len > 0 && sendto(fd, text, (size_t)text_len, MSG_DONTWAIT | MSG_NOSIGNAL,
                                  (const struct sockaddr *)&log, sizeof(log)) > 0;
}
#pragma GCC diagnostic pop

static void log_write(int level, const char *line, size_t len)
{
    bool written = false;

    if (log_writer.write != NULL) {
        log_writer.write(log_writer.to, line, len);
        return;
    }
    if (where[0] == '\0' && level >= LOG_INFO)
        return;
    if (where[0] == '/')
        written = write_file(line, len);
    else if (strcmp(where, "syslog") == 0)
        written = write_syslog(level, line, len);
    if (!written)
        write_stderr(level, line, len);
}

size_t log_escape(char *to, size_t room, const char *from, size_t len)
{
    static const char hex[] = "0123456789abcdef";
    size_t n = 0;

    for (size_t i = 0; i < len && n + 5 <= room; i++) {
        unsigned char c = (unsigned char)from[i];

        if (c >= 0x20 && c < 0x7f && c != '"' && c != '\\') {
            to[n++] = (char)c;
        } else {
            to[n++] = '\\';
            to[n++] = 'x';
            to[n++] = hex[c >> 4];
            to[n++] = hex[c & 15];
        }
    }
    to[n] = '\0';
    return n;
}

/* Appends what fits of a text. Keeps room for the newline and a NUL. */
static void log_append(struct log_line *line, const char *text, size_t len)
{
    size_t room = LOG_LINE_MAX - 2 - line->len;

    if (len > room)
        len = room;
    memcpy(line->text + line->len, text, len);
    line->len += len;
}

static char site[LOG_VALUE_MAX + 1];

void log_site(const char *name)
{
    site[0] = '\0';
    if (name != NULL)
        strncat(site, name, sizeof(site) - strlen(site) - 1);
}

void log_begin(struct log_line *line)
{
    static char start[64]; /* formatted once a second */
    static time_t second;
    time_t now = time(NULL);
    struct tm tm;

    if (now != second || start[0] == '\0')
        strftime(start, sizeof(start), "hookonce: ts=%Y-%m-%dT%H:%M:%SZ", gmtime_r(&now, &tm));
    second = now;
    line->level = LOG_INFO;
    line->len = 0;
    log_append(line, start, strlen(start));
    if (site[0] != '\0')
        log_text(line, "site", site);
}

void log_add(struct log_line *line, const char *key, const char *format, ...)
{
    char value[256];
    va_list args;

    va_start(args, format);
    vsnprintf(value, sizeof(value), format, args);
    va_end(args);
    log_append(line, " ", 1);
    log_append(line, key, strlen(key));
    log_append(line, "=", 1);
    log_append(line, value, strlen(value));
}

void log_text(struct log_line *line, const char *key, const char *value)
{
    char escaped[LOG_VALUE_MAX * 4 + 5];
    size_t len;

    if (value == NULL)
        return;
    len = strlen(value);
    log_escape(escaped, sizeof(escaped), value, len > LOG_VALUE_MAX ? LOG_VALUE_MAX : len);
    log_append(line, " ", 1);
    log_append(line, key, strlen(key));
    log_append(line, "=\"", 2);
    log_append(line, escaped, strlen(escaped));
    log_append(line, len > LOG_VALUE_MAX ? "...\"" : "\"", len > LOG_VALUE_MAX ? 4 : 1);
}

void log_end(struct log_line *line)
{
    line->text[line->len] = '\n';
    log_write(line->level, line->text, line->len + 1);
}

void log_say(const char *format, ...)
{
    char said[LOG_LINE_MAX / 2], escaped[LOG_LINE_MAX];
    struct log_line line = {.level = LOG_WARNING};
    va_list args;

    va_start(args, format);
    vsnprintf(said, sizeof(said), format, args);
    va_end(args);
    for (char *c = said; *c != '\0'; c++) {
        if (*c == '"')
            *c = '\'';
    }
    log_escape(escaped, sizeof(escaped), said, strlen(said));
    log_append(&line, "hookonce: ", 10);
    log_append(&line, escaped, strlen(escaped));
    log_end(&line);
}
