#include "site_output.h"

#include "common/clock.h"
#include "common/digest.h"
#include "common/log.h"
#include "common/text.h"
#include "site_list.h"

#include <stdio.h>
#include <string.h>
#include <sys/mman.h>
#include <unistd.h>

enum { MAPPED_MAX = 32 << 20, REPEAT_MS = 3600000 };

struct site_output {
    size_t mapped, len, line_len;
    bool truncated;
    char error[SITE_LINE_MAX];
    char line[2 * SITE_LINE_MAX]; /* of stderr, incomplete */
    char data[];                  /* stdout */
};

struct site_output *site_output_new(void)
{
    struct site_output *output = mmap(NULL, MAPPED_MAX, PROT_READ | PROT_WRITE,
                                      MAP_PRIVATE | MAP_ANONYMOUS | MAP_NORESERVE, -1, 0);

    if (output == MAP_FAILED)
        return NULL;
    if (madvise(output, MAPPED_MAX, MADV_DONTFORK) != 0) {
        munmap(output, MAPPED_MAX);
        return NULL;
    }
    (void)madvise(output, MAPPED_MAX, MADV_NOHUGEPAGE); /* mostly one page is used */
    output->mapped = MAPPED_MAX;
    return output;
}

void site_output_trim(struct site_output *output)
{
    size_t page = (size_t)sysconf(_SC_PAGESIZE);
    size_t used = ((sizeof(*output) + output->len) / page + 1) * page;

    if (used < output->mapped && munmap((char *)output + used, output->mapped - used) == 0)
        output->mapped = used;
}

void site_output_free(struct site_output *output)
{
    if (output != NULL)
        munmap(output, output->mapped);
}

bool site_output_truncated(const struct site_output *output)
{
    return output->truncated;
}

char *site_stdout(const struct site_entry *site)
{
    static char none[1];

    return site->output != NULL ? site->output->data : none;
}

const char *site_error(const struct site_entry *site)
{
    if (site->output != NULL && site->output->error[0] != '\0')
        return site->output->error;
    return status_text(site->result.status);
}

long site_read_stdout(struct site_entry *site, int fd)
{
    struct site_output *o = site->output;
    size_t room = o->mapped - sizeof(*o) - o->len - 1;
    ssize_t got = read(fd, o->data + o->len, room);

    o->truncated = room == 0;
    if (got > 0)
        o->len += (size_t)got;
    return got;
}

/* A site that stays broken would otherwise log the same error at every turn. */
static bool is_repeated(struct site_schedule *s, const char *text)
{
    uint64_t hash = digest_quick(text);

    if (clock_left(s->logged_until) == 0) {
        s->logged_count = 0;
        s->logged_until = clock_ms() + REPEAT_MS;
    }
    for (unsigned i = 0; i < s->logged_count && i < SITE_LINES_REMEMBERED; i++) {
        if (s->logged[i] == hash)
            return true;
    }
    s->logged[s->logged_count++ % SITE_LINES_REMEMBERED] = hash;
    return false;
}

/* Drops the line if stderr is full, as log.h does: a blocked log must not stop the sites. */
static void write_line(const char *name, int level, const char *text)
{
    char escaped[SITE_LINE_MAX + 1], line[3 * SITE_LINE_MAX];
    int len;

    log_escape(escaped, sizeof(escaped), name, strlen(name));
    len = snprintf(line, sizeof(line), "%shookonce: site=\"%s\" %s\n", log_mark(level), escaped,
                   text);
    if (len > 0)
        log_try_stderr(line);
    explicit_bzero(line, sizeof(line));
}

void site_log(struct site_entry *site, int level, const char *text)
{
    char clean[SITE_LINE_MAX];

    text_clean(clean, sizeof(clean), text, sizeof(clean), 0);
    if (level <= LOG_ERR && site->output != NULL)
        memcpy(site->output->error, clean, strlen(clean) + 1);
    if (!is_repeated(site->schedule, clean))
        write_line(site->name, level, clean);
    explicit_bzero(clean, sizeof(clean));
}

/* Logs a line of the child's stderr. The child prefixes it with its level, as for systemd's
 * journal. */
static void relay(struct site_entry *site, const char *line)
{
    static const char program[] = "hookonce: ";
    int level = LOG_WARNING;

    if (line[0] == '<' && line[1] >= '0' && line[1] <= '7' && line[2] == '>') {
        level = line[1] - '0' < LOG_ERR ? LOG_ERR : line[1] - '0';
        line += 3;
    }
    if (strncmp(line, program, strlen(program)) == 0)
        line += strlen(program);
    site_log(site, level, line);
}

long site_read_stderr(struct site_entry *site, int fd)
{
    struct site_output *o = site->output;
    ssize_t got = read(fd, o->line + o->line_len, sizeof(o->line) - 1 - o->line_len);
    char *next = o->line, *end;

    if (got < 0)
        return got;
    o->line_len += (size_t)got;
    if (o->line_len > 0 && memchr(next, '\n', o->line_len) == NULL &&
        (got == 0 || o->line_len == sizeof(o->line) - 1))
        o->line[o->line_len++] = '\n';
    while ((end = memchr(next, '\n', o->line_len)) != NULL) {
        *end = '\0';
        relay(site, next);
        o->line_len -= (size_t)(end + 1 - next);
        next = end + 1;
    }
    memmove(o->line, next, o->line_len);
    return got;
}
