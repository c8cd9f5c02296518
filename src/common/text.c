#include "common/text.h"

#include "common/jsontext.h"

#include <inttypes.h>
#include <limits.h>
#include <stdbool.h>
#include <stdlib.h>
#include <string.h>
#include <sys/ioctl.h>
#include <time.h>

enum {
    COLUMNS_MAX = 16,
    CELL_MAX = 2048, /* characters */
    NARROWEST = 4,   /* least width of a column that was cut */
    TELLING = 24,    /* characters that an error needs to be recognizable */
    NARROW = 40,     /* no terminal is narrower */
};

const char *text_age(int64_t seconds, char out[TEXT_AGE_MAX])
{
    if (seconds < 60)
        snprintf(out, TEXT_AGE_MAX, "%" PRId64 "s", seconds < 0 ? 0 : seconds);
    else if (seconds < 3600)
        snprintf(out, TEXT_AGE_MAX, "%" PRId64 "m %" PRId64 "s", seconds / 60, seconds % 60);
    else if (seconds < 86400)
        snprintf(out, TEXT_AGE_MAX, "%" PRId64 "h %" PRId64 "m", seconds / 3600, seconds / 60 % 60);
    else
        snprintf(out, TEXT_AGE_MAX, "%" PRId64 "d %" PRId64 "h", seconds / 86400,
                 seconds / 3600 % 24);
    return out;
}

const char *text_utc(int64_t seconds, char out[TEXT_TIME_MAX])
{
    const time_t time = (time_t)seconds;
    struct tm tm;

    if (gmtime_r(&time, &tm) == NULL || strftime(out, TEXT_TIME_MAX, "%FT%TZ", &tm) == 0)
        snprintf(out, TEXT_TIME_MAX, "?");
    return out;
}

const char *text_time(const char *utc, char out[TEXT_TIME_MAX])
{
    struct tm tm = {0};
    time_t time;
    char end;

    if (sscanf(utc, "%4d-%2d-%2dT%2d:%2d:%2d%c", &tm.tm_year, &tm.tm_mon, &tm.tm_mday, &tm.tm_hour,
               &tm.tm_min, &tm.tm_sec, &end) == 7 &&
        end == 'Z') {
        tm.tm_year -= 1900;
        tm.tm_mon--;
        time = timegm(&tm);
        if (localtime_r(&time, &tm) != NULL && strftime(out, TEXT_TIME_MAX, "%F %T", &tm) > 0)
            return out;
    }
    snprintf(out, TEXT_TIME_MAX, "%.*s", TEXT_TIME_MAX - 1, utc);
    return out;
}

/* Returns the next character, 0 for a broken byte; *len is the number of bytes. */
static unsigned long next_char(const char *text, size_t *len)
{
    const unsigned char *s = (const unsigned char *)text;
    unsigned long c;

    *len = jsontext_utf8(text, strnlen(text, 4));
    if (*len == 0) {
        *len = 1;
        return 0;
    }
    c = *len == 1 ? s[0] : s[0] & (0xffu >> (*len + 1));
    for (size_t i = 1; i < *len; i++)
        c = c << 6 | (s[i] & 0x3f);
    return c;
}

/* Returns whether a character controls the terminal (C0, DEL, C1), is invisible, ends a line or
 * turns the direction of writing. */
static bool drives(unsigned long c)
{
    return c < 0x20 || (c >= 0x7f && c < 0xa0) || c == 0x061c || (c >= 0x200b && c <= 0x200f) ||
           (c >= 0x2028 && c <= 0x202e) || (c >= 0x2060 && c <= 0x206f) || c == 0xfeff;
}

static size_t characters(const char *text)
{
    size_t count = 0, len;

    for (; *text != '\0'; text += len, count++)
        (void)next_char(text, &len);
    return count;
}

size_t text_clean(char *to, size_t room, const char *from, size_t columns, int newlines)
{
    bool cut = characters(from) > columns;
    size_t written = 0, at = 0, len;

    for (; *from != '\0' && at + 5 < room && written + cut < columns; from += len, written++) {
        unsigned long c = next_char(from, &len);

        if (drives(c) && !(newlines && c == '\n')) {
            to[at++] = '?';
        } else {
            memcpy(to + at, from, len);
            at += len;
        }
    }
    if (cut && columns > 0 && at + 4 < room) {
        memcpy(to + at, "\xe2\x80\xa6", 3);
        at += 3;
        written++;
    }
    to[at] = '\0';
    return written;
}

static const char *text_cell(const struct text_rows *rows, int row, int column)
{
    const char *text = rows->cell(rows->rows, row, column);

    return text == NULL ? "" : text;
}

/* How a table is laid out: the width of each column, OUT for a column that is left out, BELOW for a
 * column with lines of its own. */
enum { OUT = -1, BELOW = -2 };
struct layout {
    int widths[COLUMNS_MAX];
    int total;
};

static void take_out(struct layout *l, int column, int why)
{
    l->total -= l->widths[column] + 2;
    l->widths[column] = why;
}

/* Makes each column as wide as its widest cell. */
static void measure(const struct text_column *columns, int count, const struct text_rows *rows,
                    struct layout *l)
{
    l->total = 2 * (count - 1);
    for (int c = 0; c < count; c++) {
        l->widths[c] = (int)characters(columns[c].title);
        for (int r = 0; r < rows->count; r++) {
            int n = (int)characters(text_cell(rows, r, c));

            if (n > l->widths[c])
                l->widths[c] = n < CELL_MAX ? n : CELL_MAX;
        }
        l->total += l->widths[c];
    }
}

/* Leaves out spare columns, the last one first, and then gives the last column lines of its own,
 * until the table fits. Of a last column that may move, only TELLING characters must fit. */
static void fit_columns(const struct text_column *columns, int count, int width, struct layout *l)
{
    int last = count - 1, too_long = 0;

    if (columns[last].own_line && l->widths[last] > TELLING)
        too_long = l->widths[last] - TELLING;
    for (int c = 0; c < count; c++) {
        if (columns[c].stand_in && l->total - too_long - l->widths[c] - 2 <= width)
            take_out(l, c, OUT);
    }
    for (int c = last; c >= 0 && l->total - too_long > width; c--) {
        if (columns[c].spare)
            take_out(l, c, OUT);
    }
    if (columns[last].own_line && l->total - too_long > width)
        take_out(l, last, BELOW);
}

static void yield_room(const struct text_column *columns, int count, int width, struct layout *l)
{
    for (int c = 0; c < count && l->total > width; c++) {
        if (columns[c].yields && l->widths[c] >= 0)
            take_out(l, c, OUT);
    }
}

/* Makes room for a column that must stay whole: beside the others if that is possible, or else
 * below them. A last column that is still in its row gives up the room by being cut. */
static void fit_whole(const struct text_column *columns, int count, int width, struct layout *l)
{
    struct layout beside = *l;
    int whole = 0;

    while (whole < count && !columns[whole].whole)
        whole++;
    if (whole == count || (columns[count - 1].own_line && l->widths[count - 1] >= 0))
        return;
    yield_room(columns, count, width, &beside);
    if (beside.total > width)
        take_out(l, whole, BELOW);
    yield_room(columns, count, width, l);
}

/* Narrows the columns that may shrink, the widest first, until the table fits. */
static void shrink(const struct text_column *columns, int count, int width, struct layout *l)
{
    while (l->total > width) {
        int widest = -1;

        for (int c = 0; c < count; c++) {
            if (columns[c].shrinks && !columns[c].whole && l->widths[c] > NARROWEST &&
                (widest < 0 || l->widths[c] > l->widths[widest]))
                widest = c;
        }
        if (widest < 0)
            return;
        l->widths[widest]--;
        l->total--;
    }
}

static void print_row(FILE *to, const struct text_column *columns, int count,
                      const struct layout *l, const struct text_rows *rows, int row)
{
    char clean[CELL_MAX * 4 + 5];
    int behind = 0; /* blanks before the next cell */

    for (int c = 0; c < count; c++) {
        const char *text = row < 0 ? columns[c].title : text_cell(rows, row, c);
        int n, pad;

        if (l->widths[c] < 0)
            continue;
        n = (int)text_clean(clean, sizeof(clean), text, (size_t)l->widths[c], 0);
        pad = l->widths[c] - n;
        fprintf(to, "%*s%s", behind + (columns[c].right ? pad : 0), "", clean);
        behind = 2 + (columns[c].right ? 0 : pad);
    }
    fputs("\n", to);
}

/* Prints a cell on a line of its own, unless the cell is empty. */
static void print_below(FILE *to, const char *text, int width)
{
    char clean[CELL_MAX * 4 + 5];

    if (text[0] == '\0')
        return;
    text_clean(clean, sizeof(clean), text, width > 8 ? (size_t)width - 4 : 4, 0);
    fprintf(to, "    %s\n", clean);
}

void text_table(FILE *to, const struct text_column *columns, int count,
                const struct text_rows *rows, int width)
{
    struct layout l = {0};

    if (count < 1 || count > COLUMNS_MAX)
        return;
    measure(columns, count, rows, &l);
    fit_columns(columns, count, width, &l);
    fit_whole(columns, count, width, &l);
    shrink(columns, count, width, &l);
    for (int row = -1; row < rows->count; row++) {
        print_row(to, columns, count, &l, rows, row);
        for (int c = 0; row >= 0 && c < count; c++) {
            if (l.widths[c] == BELOW)
                print_below(to, text_cell(rows, row, c), width);
        }
    }
}

int text_width(FILE *stream)
{
    const char *columns = getenv("COLUMNS");
    struct winsize size;

    if (ioctl(fileno(stream), TIOCGWINSZ, &size) == 0 && size.ws_col >= NARROW)
        return size.ws_col;
    return columns != NULL && atoi(columns) >= NARROW ? atoi(columns) : INT_MAX;
}

void text_paragraph(FILE *to, const char *label, int indent, const char *text)
{
    const size_t width = (size_t)(text_width(to) - indent);

    while (text != NULL && *text != '\0') {
        size_t len = strlen(text);

        if (len > width) {
            for (len = width; len > 0 && text[len] != ' ';)
                len--;
            len = len > 0 ? len : strcspn(text, " "); /* such as a long URL */
        }
        fprintf(to, "%-*s%.*s\n", indent, label, (int)len, text);
        label = "";
        text += len + strspn(text + len, " ");
    }
}

bool text_has_word(const char *words, const char *word)
{
    size_t len = strlen(word);

    for (const char *at = words; len > 0 && (at = strstr(at, word)) != NULL; at += len) {
        if ((at == words || at[-1] == ' ') && (at[len] == ' ' || at[len] == '\0'))
            return true;
    }
    return false;
}

const char *text_next_line(const char *text)
{
    text += strcspn(text, "\n");
    return text + (*text == '\n');
}

void text_shell_word(struct buf *line, const char *word)
{
    if (word[0] != '\0' && word[strcspn(word, " \t\n'\"\\$`*?[]{}()<>|&;!~#")] == '\0') {
        buf_text(line, word);
        return;
    }
    buf_text(line, "'");
    for (; *word != '\0'; word++) {
        if (*word == '\'')
            buf_text(line, "'\\''");
        else
            buf_add(line, word, 1);
    }
    buf_text(line, "'");
}
