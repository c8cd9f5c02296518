#include "input.h"

#include "cli/named_files.h"
#include "common/charset.h"
#include "common/jsontext.h"
#include "common/transcode.h"

#include <errno.h>
#include <string.h>
#include <unistd.h>

enum {
    BODY_MAX = 64 << 20,
    RECORD_MAX = 8 * BODY_MAX, /* a record has the body twice, and escaped */
    READ_STEP = 65536
};

static enum status too_large(const struct input *in, const struct buf *b)
{
    if (buf_status(b, ST_IO) == ST_NOMEM)
        return cmd_fail(ST_NOMEM, "%s cannot be read: out of memory", in->name);
    return cmd_fail(ST_IO, "%s is larger than 64 MiB", in->name);
}

/* Appends what the file has at the moment, without waiting for more. Closes it at its end. */
static enum status read_more(struct input *in)
{
    char *to = buf_space(&in->text, READ_STEP);
    ssize_t got;

    if (to == NULL)
        return too_large(in, &in->text);
    do
        got = read(in->fd, to, READ_STEP);
    while (got < 0 && errno == EINTR);
    if (got < 0)
        return cmd_fail(ST_IO, "%s cannot be read: %s", in->name, strerror(errno));
    buf_grew(&in->text, (size_t)got);
    if (got == 0) {
        close(in->fd);
        in->is_open = false;
    }
    return ST_OK;
}

static enum status read_rest(struct input *in)
{
    while (in->is_open && in->text.len <= BODY_MAX)
        TRY(read_more(in));
    return in->text.len > BODY_MAX ? too_large(in, &in->text) : ST_OK;
}

/* Sets *next to the next byte, or EOF. Once the file is known to be an export, what has been split
 * is dropped. */
static enum status peek(struct input *in, int *next)
{
    if (in->at == in->text.len && in->is_open) {
        if (in->kind == INPUT_EXPORT)
            in->at = in->text.len = 0;
        TRY(read_more(in));
    }
    *next = in->at < in->text.len ? (unsigned char)in->text.data[in->at] : EOF;
    return ST_OK;
}

static void advance(struct input *in)
{
    in->line += in->text.data[in->at++] == '\n';
}

/* Skips white space, byte order marks, and the punctuation of an array. */
static enum status skip_separators(struct input *in, int *next)
{
    for (;; advance(in)) {
        TRY(peek(in, next));
        if (*next == EOF || *next == '\0' || strchr(" \t\r\n[,]" JSONTEXT_MARK, *next) == NULL)
            return ST_OK;
    }
}

/* The position within a JSON object. */
struct nesting {
    int depth;
    bool in_string, escaped, line_begins;
};

/* Returns whether an unfinished object cannot go on with a byte, because it was cut off. No string
 * has a line break, and only a new record has a brace in the first column. */
static bool is_cut_before(const struct nesting *n, int byte)
{
    return byte == EOF || (n->in_string && byte == '\n') || (n->line_begins && byte == '{');
}

static void nest(struct nesting *n, int byte)
{
    if (n->escaped)
        n->escaped = false;
    else if (byte == '"')
        n->in_string = !n->in_string;
    else if (n->in_string)
        n->escaped = byte == '\\';
    else
        n->depth += (byte == '{') - (byte == '}');
    n->line_begins = byte == '\n';
}

static void take(struct input *in)
{
    buf_add(&in->item, in->text.data + in->at, 1);
    advance(in);
}

static enum status take_object(struct input *in)
{
    struct nesting n = {0};
    int next = '{';

    while (!is_cut_before(&n, next)) {
        nest(&n, next);
        take(in);
        if (n.depth == 0)
            break;
        TRY(peek(in, &next));
    }
    return ST_OK;
}

static enum status take_line(struct input *in, int next)
{
    while (next != EOF && next != '\n') {
        take(in);
        TRY(peek(in, &next));
    }
    return ST_OK;
}

enum status input_next(struct input *in, struct export_item *item)
{
    int next;

    TRY(skip_separators(in, &next));
    *item = (struct export_item){.file = in->name, .line = in->line};
    if (next == EOF)
        return ST_OK;
    in->item.len = 0;
    TRY(next == '{' ? take_object(in) : take_line(in, next));
    if (buf_failed(&in->item))
        return too_large(in, &in->item);
    item->text = in->item.data;
    item->len = in->item.len;
    return ST_OK;
}

static void rewind_text(struct input *in)
{
    in->at = 0;
    in->line = 1;
}

/* The first object decides. Other lines may precede it, because a login script prints them. */
static enum status find_kind(struct input *in)
{
    struct export_item item;

    do {
        TRY(input_next(in, &item));
        if (item.text != NULL && exported_is_csv_header(item.text))
            return cmd_fail(ST_USAGE,
                            "%s is an export in CSV, which does not keep text exactly: export "
                            "with --payloads, and without --format or a name ending in .csv",
                            in->name);
    } while (item.text != NULL && item.text[0] != '{');
    if (item.text != NULL && exported_is_record(&item))
        in->kind = INPUT_EXPORT;
    rewind_text(in);
    return ST_OK;
}

/* PowerShell saves a command's output in UTF-16. An export is converted, but a body is signed as it
 * is. */
static enum status find_wide_kind(struct input *in)
{
    SCOPED(buf) original = BUF(BODY_MAX);
    struct buf converted;

    TRY(read_rest(in));
    buf_add(&original, in->text.data, in->text.len);
    if (buf_failed(&original))
        return too_large(in, &original);
    if (charset_plain(&in->text) == NULL)
        TRY(find_kind(in));
    if (in->kind != INPUT_EXPORT) {
        converted = in->text;
        in->text = original;
        original = converted;
    }
    return ST_OK;
}

static bool is_wide(const struct buf *text)
{
    size_t mark;
    const char *charset = transcode_mark(text->data, text->len, &mark);

    return charset != NULL && transcode_is_wide(charset);
}

enum status input_open(const char *path, struct input *in)
{
    const bool is_stdin = strcmp(path, "-") == 0;

    *in = (struct input){.path = path,
                         .name = is_stdin ? "standard input" : path,
                         .text = SECRET_BUF(RECORD_MAX),
                         .fd = is_stdin ? dup(STDIN_FILENO) : named_file_open(path),
                         .line = 1,
                         .item = SECRET_BUF(RECORD_MAX)};
    in->is_open = in->fd >= 0;
    if (!in->is_open)
        return cmd_fail(ST_IO, "%s cannot be read: %s", in->name, strerror(errno));
    TRY(read_more(in));
    TRY(is_wide(&in->text) ? find_wide_kind(in) : find_kind(in));
    if (in->kind == INPUT_EXPORT)
        return ST_OK;
    TRY(read_rest(in));
    if (strspn(in->text.data, " \t\r\n") == in->text.len)
        in->kind = INPUT_EMPTY;
    return ST_OK;
}

void input_release(struct input *in)
{
    if (in->is_open)
        close(in->fd);
    buf_release(&in->text);
    buf_release(&in->item);
}
