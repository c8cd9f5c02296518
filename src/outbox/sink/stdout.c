/* The stdout sink: a message is delivered once its whole line is written. Writes only what the
 * reader has room for, so that a full pipe does not block other sinks. */
#include "driver.h"

#include <errno.h>
#include <limits.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

struct line {
    struct buf text;
    size_t written;
};

/* Per process, like standard output itself. */
static const struct line *writing; /* other lines wait for this one */
static bool truncated;             /* an aborted line still lacks its line feed */

static const char *stdout_start(struct sink_attempt *a, const struct sink_message *message)
{
    struct line *line = a->state;

    line->text = BUF(message->len + 1);
    buf_add(&line->text, message->body, message->len);
    buf_text(&line->text, "\n");
    a->wakeup = (struct pollfd){.fd = STDOUT_FILENO, .events = POLLOUT};
    return buf_failed(&line->text) ? status_text(ST_NOMEM) : NULL;
}

/* A writable pipe takes PIPE_BUF bytes without blocking. On failure, errno is set. */
static bool write_chunk(struct line *line)
{
    size_t left = line->text.len - line->written;
    ssize_t count;

    if (truncated) {
        truncated = write(STDOUT_FILENO, "\n", 1) != 1;
        return !truncated;
    }
    count =
        write(STDOUT_FILENO, line->text.data + line->written, left < PIPE_BUF ? left : PIPE_BUF);
    if (count > 0)
        line->written += (size_t)count;
    return count > 0;
}

static bool stdout_advance(struct sink_attempt *a)
{
    struct line *line = a->state;

    if (writing != NULL && writing != line)
        return false;
    writing = line;
    while (line->written < line->text.len) {
        if (poll(&a->wakeup, 1, 0) <= 0)
            return false;
        if (!write_chunk(line)) {
            snprintf(a->result.error, SINK_ERROR_MAX, "standard output: %s", strerror(errno));
            return true;
        }
    }
    writing = NULL;
    a->result.delivered = true;
    return true;
}

static void stdout_release(struct sink_attempt *a)
{
    struct line *line = a->state;

    if (writing == line) {
        truncated = truncated || line->written > 0;
        writing = NULL;
    }
    buf_release(&line->text);
}

const struct sink_driver sink_stdout_driver = {
    .state_size = sizeof(struct line),
    .start = stdout_start,
    .advance = stdout_advance,
    .release = stdout_release,
};
