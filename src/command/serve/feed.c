#define _GNU_SOURCE /* pipe2 */
#include "feed.h"

#include "cli/activity.h"
#include "cli/cmd.h"
#include "cli/ids.h"
#include "common/encode.h"
#include "common/text.h"

#include <errno.h>
#include <fcntl.h>
#include <stdlib.h>
#include <string.h>
#include <sys/ioctl.h>
#include <unistd.h>

#define PROGRAM_PREFIX "hookonce: "
#define FASTCGI_PREFIX "FastCGI-stderr:"

enum { FIELDS_MAX = 32 };

/* A line of log.h. The texts point into the line. */
struct entry {
    struct {
        const char *key, *value;
    } fields[FIELDS_MAX];
    int count;
};

/* The fields that follow a line's columns, in this order, and the words before each. */
static const struct {
    const char *key, *label;
} details[] = {
    {"attempt", "attempt "},
    {"failed", ""},
    {"error", ""},
    {"database", ""},
    {"configuration", ""},
    {"api", ""},
    {"parked", ""},
    {"hint", ""},
    {"token", ""},
    {"stdout", ""},
    {"says", ""},
    {"method", "method "},
    {"path", "path "},
    {"signed_for", "signed for "},
    {"skew", "clock skew "},
    {"review", "needs review: "},
    {"asked", "challenge "},
    {"elements", "events: "},
    {"duplicates", "duplicates: "},
    {"spooled", "spooled for "},
    {"unsaid", "rejections not shown: "},
};

static bool starts_with(const char *text, const char *prefix)
{
    return strncmp(text, prefix, strlen(prefix)) == 0;
}

/* Reverses log_escape, in place. */
static void unescape(char *text)
{
    char *to = text;

    for (const char *from = text; *from != '\0'; from++) {
        int high = starts_with(from, "\\x") ? encode_hex_digit(from[2], false) : -1;
        int low = high >= 0 ? encode_hex_digit(from[3], false) : -1;

        *to++ = (char)(low >= 0 ? high * 16 + low : *from);
        from += low >= 0 ? 3 : 0;
    }
    *to = '\0';
}

static void parse(char *line, struct entry *entry)
{
    while (line != NULL && entry->count < FIELDS_MAX) {
        char *key = strsep(&line, "="), *value;
        bool quoted = line != NULL && line[0] == '"';

        if (line == NULL)
            return;
        line += quoted;
        value = strsep(&line, quoted ? "\"" : " ");
        unescape(value);
        entry->fields[entry->count].key = key + strspn(key, " ");
        entry->fields[entry->count++].value = value;
    }
}

static const char *field(const struct entry *entry, const char *key)
{
    for (int i = 0; i < entry->count; i++) {
        if (strcmp(entry->fields[i].key, key) == 0)
            return entry->fields[i].value;
    }
    return NULL;
}

static const char *result_of(const struct entry *entry)
{
    const char *outcome = field(entry, "outcome");

    if (field(entry, "rests") != NULL || (outcome != NULL && strcmp(outcome, "rests") == 0))
        return "dead-lettered";
    if (outcome != NULL)
        return outcome;
    return field(entry, "failed") != NULL ? "failed" : "output";
}

/* Returns a line's event, or the aggregate of a handler's message. */
static const char *subject_of(const struct entry *entry, char room[FEED_LINE_MAX])
{
    const char *aggregate = field(entry, "aggregate");

    if (aggregate == NULL)
        return field(entry, "event");
    return ids_event_of_forward(field(entry, "message"), room, FEED_LINE_MAX) ? room : aggregate;
}

static void print_entry(const struct entry *entry)
{
    const char *time = field(entry, "ts"), *code = field(entry, "status");
    const char *where = field(entry, field(entry, "sink") != NULL ? "sink" : "endpoint");
    char room[FEED_LINE_MAX];
    const char *subject = subject_of(entry, room);

    if (code != NULL && field(entry, "reason") != NULL) {
        activity_error(time, where, (int)strtol(code, NULL, 10), field(entry, "reason"));
        activity_detail("", field(entry, "type"));
        activity_detail("", subject);
    } else {
        activity_event(time, result_of(entry), where, field(entry, "type"), subject);
    }
    for (size_t i = 0; i < ARRAY_LEN(details); i++)
        activity_detail(details[i].label, field(entry, details[i].key));
    putchar('\n');
    fflush(stdout);
}

/* lighttpd begins its lines with a time and "(FILE.LINE) ". Returns what follows; NULL for a line
 * of another program. */
static char *lighttpd_message(char *line)
{
    int len = 0;

    line += strspn(line, "0123456789-:. ");
    sscanf(line, "(%*[^)]) %n", &len);
    return len > 0 ? line + len : NULL;
}

/* PostgreSQL logs a FATAL error for each session that its shutdown ends (57P01), that comes while
 * it starts or stops (57P03), or whose client has gone (08006). None is a fault of the server. */
static bool is_ended_session(const char *line)
{
    return starts_with(line, FEED_POSTGRES_PREFIX "57P01 ") ||
           starts_with(line, FEED_POSTGRES_PREFIX "57P03 ") ||
           starts_with(line, FEED_POSTGRES_PREFIX "08006 ");
}

static void print_line(char *line)
{
    char *message = lighttpd_message(line), clean[FEED_LINE_MAX];
    struct entry entry = {0};

    if (message != NULL && starts_with(message, FASTCGI_PREFIX)) {
        line = message + strlen(FASTCGI_PREFIX);
        line += strspn(line, " ");
    } else if (message != NULL &&
               (starts_with(message, "server st") || starts_with(message, "[note]"))) {
        return; /* it has started or stopped, and has no setting to keep that to itself */
    }
    if (starts_with(line, PROGRAM_PREFIX "ts=")) {
        parse(line + strlen(PROGRAM_PREFIX), &entry);
        print_entry(&entry);
    } else if (line[0] != '\0') {
        text_clean(clean, sizeof(clean), line, sizeof(clean), 0);
        fprintf(stderr, "%s\n", clean);
    }
}

enum status feed_open(struct feed *feed)
{
    int ends[2];

    if (pipe2(ends, O_CLOEXEC) != 0)
        return cmd_fail(ST_IO, "cannot create a pipe: %s", strerror(errno));
    feed->read_fd = ends[0];
    feed->write_fd = ends[1];
    return ST_OK;
}

/* The end of a line that is too long is dropped. */
static void take_byte(struct feed *feed, char byte)
{
    if (byte == '\n') {
        feed->pending[feed->len] = '\0';
        feed->len = 0;
        feed->skipping =
            is_ended_session(feed->pending) || (feed->skipping && feed->pending[0] == '\t');
        if (!feed->skipping)
            print_line(feed->pending);
    } else if (feed->len < sizeof(feed->pending) - 1) {
        feed->pending[feed->len++] = byte;
    }
}

void feed_relay(struct feed *feed)
{
    char bytes[FEED_LINE_MAX];
    int left = 0;
    ssize_t got;

    (void)ioctl(feed->read_fd, FIONREAD, &left);
    for (; left > 0 && (got = read(feed->read_fd, bytes, sizeof(bytes))) > 0; left -= (int)got) {
        for (ssize_t i = 0; i < got; i++)
            take_byte(feed, bytes[i]);
    }
}
