/* log.h: one line for each event, "hookonce: key=value key=value". A line is built on the caller's
 * stack and written by one call, under PIPE_BUF bytes, so lines of several processes never mix.
 * Untrusted values are escaped and cut, so that no input can forge a line or control a terminal.
 * Callers never log a payload, a secret or a signature. Lines go to fd 2, a file or syslog
 * (log_open). If the log is not writable, lines are lost; logging never blocks a request. */
#ifndef HOOKONCE_LOG_H
#define HOOKONCE_LOG_H

#include "common/compiler.h"
#include <stdbool.h>
#include <stddef.h>
#include <syslog.h>

#define LOG_LINE_MAX  1024 /* bytes of one line, its newline included */
#define LOG_VALUE_MAX 200  /* bytes of one untrusted value before escaping */

struct log_line {
    int level; /* as in syslog; log_begin sets LOG_INFO */
    char text[LOG_LINE_MAX];
    size_t len;
};

/* Sets where lines go: "syslog", "stderr" or the full path of a file. The file is opened for each
 * line, so that it can be rotated; at 16 MiB it becomes FILE.1. Lines that the file or syslog
 * does not take go to stderr. NULL: stderr, without lines of LOG_INFO. */
void log_open(const char *where);
/* Rotates the file that fd 2 is redirected to in the same way, if it is named hookonce*.log:
 * nothing else rotates the output of a cron job. Files with other names may be shared with other
 * programs. */
void log_rotate_stderr(void);
/* Sets the site that log_begin names; NULL: none. */
void log_site(const char *name);
/* Passes all lines to write, whatever log_open says. NULL: log_open decides again. */
void log_to(void (*write)(void *to, const char *line, size_t len), void *to);
/* Passes lines for fd 2 to write instead. NULL: fd 2 gets the lines again. */
void log_stderr(void (*write)(void *to, const char *line, size_t len), void *to);
/* Returns the priority prefix for a line on fd 2: "<3>" and the like if systemd's journal reads fd
 * 2, else
 * "". */
const char *log_mark(int level);

void log_begin(struct log_line *line);
/* Adds a trusted value, which must need no escaping. */
void log_add(struct log_line *line, const char *key, const char *format, ...) PRINTF_LIKE(3, 4);
/* Adds an untrusted value, escaped and quoted. NULL adds nothing. */
void log_text(struct log_line *line, const char *key, const char *value);
void log_end(struct log_line *line);

/* Logs a sentence outside any request, escaped: "hookonce: SENTENCE". The level is LOG_WARNING. */
void log_say(const char *format, ...) PRINTF_LIKE(1, 2);

/* Escapes quotes, backslashes and all but printable ASCII as \xNN. Writes at most room bytes (at
 * least 1), the final NUL included. Returns the number of bytes before the NUL. */
size_t log_escape(char *to, size_t room, const char *from, size_t len);
/* Writes a line to stderr, or loses it instead of blocking. Returns whether it was written. */
bool log_try_stderr(const char *line);

#endif
