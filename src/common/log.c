#include "common/log.h"

#include <stdarg.h>
#include <stdio.h>
#include <string.h>
#include <time.h>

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
