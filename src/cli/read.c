/* Reads whole files for commands. */
#include "cli/cmd.h"

#include "cli/named_files.h"
#include "common/charset.h"
#include "common/pem.h"

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

enum { FILE_MAX = 64 << 20, FILE_STEP = 65536 };

enum status cmd_read(const char *path, struct buf *out)
{
    const int fd = strcmp(path, "-") == 0 ? dup(STDIN_FILENO) : named_file_open(path);
    FILE *file = fd >= 0 ? fdopen(fd, "rb") : NULL;
    enum status status = ST_OK;
    size_t got;
    char *to;

    *out = SECRET_BUF(FILE_MAX + FILE_STEP); /* the last read needs room for a whole step */
    if (file == NULL)
        return cmd_fail(ST_IO, "%s cannot be read: %s", path, strerror(errno));
    do {
        to = buf_space(out, FILE_STEP);
        got = to == NULL ? 0 : fread(to, 1, FILE_STEP, file);
        if (to != NULL)
            buf_grew(out, got);
    } while (got > 0);
    if (ferror(file))
        status = cmd_fail(ST_IO, "%s cannot be read: %s", path, strerror(errno));
    else if (buf_status(out, ST_IO) == ST_NOMEM)
        status = cmd_fail(ST_NOMEM, "%s cannot be read: out of memory", path);
    else if (buf_failed(out) || out->len > FILE_MAX)
        status = cmd_fail(ST_IO, "%s is larger than 64 MiB", path);
    fclose(file);
    return status;
}

static enum status read_converted(const char *path, const char *(*convert)(struct buf *),
                                  struct buf *out)
{
    const char *problem;

    TRY(cmd_read(path, out));
    problem = convert(out);
    if (problem == NULL && out->len > 0 && strlen(out->data) < out->len)
        problem = CHARSET_HAS_NUL;
    if (problem == NULL)
        return ST_OK;
    return cmd_fail(out->starved ? ST_NOMEM : ST_USAGE, "%s: %s",
                    strcmp(path, "-") == 0 ? "standard input" : path, problem);
}

enum status cmd_read_text(const char *path, struct buf *out)
{
    return read_converted(path, charset_plain, out);
}

enum status cmd_read_secret(const char *written, struct buf *out)
{
    const char *variable = conf_env_of(written);
    const char *value = variable != NULL ? getenv(variable) : written;

    *out = SECRET_BUF(FILE_MAX);
    if (conf_file_of(written) != NULL)
        TRY(read_converted(conf_file_of(written), pem_from_file, out));
    else if (value == NULL)
        return cmd_fail(ST_USAGE, "--secret: environment variable %s is not set", variable);
    else
        buf_text(out, value);
    buf_text(out, "");
    return buf_failed(out) ? cmd_fail(ST_NOMEM, "out of memory") : ST_OK;
}
