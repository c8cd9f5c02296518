#include "arrivals.h"

#include "common/text.h"
#include "conf/near_miss.h"

#include <inttypes.h>
#include <string.h>

enum { VALUES_SHOWN = 5, COLUMNS_SHOWN = 60 };

static bool is_in_group(const struct db_rows *rows, int row, const char *kind, const char *name)
{
    return strcmp(db_value(rows, row, ARRIVAL_KIND), kind) == 0 &&
           (name == NULL || strcmp(db_value(rows, row, ARRIVAL_NAME), name) == 0);
}

struct arrivals arrivals_of(const struct db_rows *rows, const char *kind, const char *name)
{
    struct arrivals a = {.rows = rows};

    while (a.first < db_rows_count(rows) && !is_in_group(rows, a.first, kind, name))
        a.first++;
    a.end = a.first;
    while (a.end < db_rows_count(rows) && is_in_group(rows, a.end, kind, name))
        a.end++;
    return a;
}

const char *arrivals_value(const struct arrivals *arrivals, int row)
{
    return db_value(arrivals->rows, row, ARRIVAL_VALUE);
}

static bool patterns_match(const struct patterns *patterns, const char *value)
{
    for (int i = 0; i < patterns->count; i++) {
        if (pattern_matches_type(patterns->of[i], value, patterns->ignore_case))
            return true;
    }
    return patterns->count == 0;
}

struct tally arrivals_tally(const struct arrivals *a, const struct patterns *patterns)
{
    struct tally sum = {0};

    for (int row = a->first; row < a->end; row++) {
        const int64_t since = db_number(a->rows, row, ARRIVAL_SINCE),
                      latest = db_number(a->rows, row, ARRIVAL_LATEST);

        if (patterns != NULL && !patterns_match(patterns, arrivals_value(a, row)))
            continue;
        sum.since = sum.count == 0 || since < sum.since ? since : sum.since;
        sum.latest = latest > sum.latest ? latest : sum.latest;
        sum.count += db_number(a->rows, row, ARRIVAL_COUNT);
        sum.real += db_number(a->rows, row, ARRIVAL_REAL);
        sum.handled += db_number(a->rows, row, ARRIVAL_HANDLED);
        sum.ignored += db_number(a->rows, row, ARRIVAL_IGNORED);
    }
    return sum;
}

const char *arrivals_near_miss(const struct arrivals *a, const struct patterns *patterns, int n)
{
    const char *found = NULL;

    for (int row = a->first; row < a->end; row++) {
        const char *value = arrivals_value(a, row);

        if (!near_miss(patterns->of[n], value) || patterns_match(patterns, value))
            continue;
        if (db_number(a->rows, row, ARRIVAL_REAL) > 0)
            return value;
        found = found == NULL ? value : found;
    }
    return found;
}

bool arrivals_lack_separator(const struct arrivals *types, const char *pattern)
{
    for (const char *c = pattern; (c = strpbrk(c, "./: ")) != NULL; c++) {
        int row = types->first;

        while (row < types->end && strchr(arrivals_value(types, row), *c) == NULL)
            row++;
        if (row == types->end)
            return true;
    }
    return false;
}

enum form { FORM_TEXT, FORM_BOOLEAN, FORM_NUMBER, FORM_PATH, FORM_OBJECT };

static enum form form_of(const char *text)
{
    if (strcmp(text, "true") == 0 || strcmp(text, "false") == 0)
        return FORM_BOOLEAN;
    if (text[0] != '\0' && text[strspn(text, "0123456789.-*")] == '\0')
        return FORM_NUMBER;
    if (text[0] == '{')
        return FORM_OBJECT;
    return strchr(text, '/') != NULL ? FORM_PATH : FORM_TEXT;
}

bool arrivals_have_other_form(const struct arrivals *values, const struct patterns *patterns)
{
    const enum form form =
        values->first < values->end ? form_of(arrivals_value(values, values->first)) : FORM_TEXT;

    for (int row = values->first; row < values->end; row++) {
        if (form_of(arrivals_value(values, row)) != form)
            return false;
    }
    for (int i = 0; i < patterns->count; i++) {
        if (form_of(patterns->of[i]) == form)
            return false;
    }
    return form != FORM_TEXT && arrivals_tally(values, patterns).count == 0;
}

static void add_shortened(struct buf *out, int n, const char *text)
{
    char shown[4 * COLUMNS_SHOWN + 4];

    text_clean(shown, sizeof(shown), text, COLUMNS_SHOWN, 0);
    buf_format(out, "%s%s", n > 0 ? ", " : "", shown);
}

static void add_remainder(struct buf *out, int count)
{
    if (count > VALUES_SHOWN)
        buf_format(out, " and %d more", count - VALUES_SHOWN);
}

void arrivals_describe(const struct arrivals *a, struct buf *out)
{
    for (int row = a->first; row < a->end && row < a->first + VALUES_SHOWN; row++) {
        add_shortened(out, row - a->first, arrivals_value(a, row));
        buf_format(out, " (%" PRId64 ")", db_number(a->rows, row, ARRIVAL_COUNT));
    }
    add_remainder(out, a->end - a->first);
}

void patterns_describe(const struct patterns *patterns, struct buf *out)
{
    for (int i = 0; i < patterns->count && i < VALUES_SHOWN; i++)
        add_shortened(out, i, patterns->of[i]);
    add_remainder(out, patterns->count);
}
