/* input.h: reads a file that send is given, which is one request's body or an export. An export is
 * read record by record, so it may be a pipe that never ends. Its records may also be indented or
 * in an array, as jq writes them. Failures are reported on stderr. */
#ifndef HOOKONCE_SEND_INPUT_H
#define HOOKONCE_SEND_INPUT_H

#include "cli/cmd.h"
#include "exported.h"

enum input_kind {
    INPUT_BODY,
    INPUT_EMPTY, /* a body of nothing but white space */
    INPUT_EXPORT,
};

struct input {
    const char *path, *name; /* name: for messages */
    enum input_kind kind;
    struct buf text; /* the whole file, unless it is an export */

    /* Private. */
    int fd;
    bool is_open;
    size_t at; /* in text: what has not been split yet */
    long line;
    struct buf item;
};

/* Reads as much of the file ("-": stdin) as shows its kind. ST_USAGE: it is an export in CSV.
 * ST_IO, ST_NOMEM. input_release must follow in any case. */
enum status input_open(const char *path, struct input *in);
void input_release(struct input *in);

/* Waits for the next item of an export, which is valid until the next call. ST_IO, ST_NOMEM. */
enum status input_next(struct input *in, struct export_item *item);

#endif
