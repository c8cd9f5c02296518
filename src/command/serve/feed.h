/* feed.h: turns the log of serve's parts into one readable line for each request and attempt. It
 * reads the log and not the database, which learns of rejections late and of an outage never. */
#ifndef HOOKONCE_SERVE_FEED_H
#define HOOKONCE_SERVE_FEED_H

#include "common/compiler.h"
#include "common/status.h"

#include <stdbool.h>
#include <stddef.h>

#define FEED_LINE_MAX        4096
#define FEED_POSTGRES_PREFIX "postgres: " /* begins its lines, and is followed by the SQLSTATE */

struct feed {
    int read_fd, write_fd; /* of the pipe to which the parts log */
    char pending[FEED_LINE_MAX];
    size_t len;
    bool skipping; /* the last line was left out, and so are those that continue it */
};

/* Opens the pipe for the life of the process. Reports a failure. */
enum status feed_open(struct feed *feed);
/* Prints the complete lines that the pipe holds now: requests and attempts on standard output, and
 * anything else on standard error. */
void feed_relay(struct feed *feed);

#endif
