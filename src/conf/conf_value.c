/* Reads the values of a file: texts that live as long as the configuration, names, times, numbers
 * and switches. Keeps the mistakes. */
#include "conf_keys.h"

#include <ctype.h>
#include <stdarg.h>
#include <stdlib.h>
#include <string.h>
#include <strings.h>

#define DAY_MS     86400000L
#define LONGEST_MS (1000 * DAY_MS)

const char *conf_keep(struct conf *conf, const char *text)
{
    const char *kept = conf_text_add(&conf->texts, text);

    if (kept == NULL)
        conf->starved = true;
    return kept;
}

/* Returns where the mistake of an endpoint or a sink is kept; NULL: the target is the whole
 * file. */
static const char **own_wrong(const struct conf_target *t)
{
    if (t->alerts != NULL)
        return &t->alerts->wrong;
    return t->endpoint != NULL ? &t->endpoint->wrong : t->sink != NULL ? &t->sink->wrong : NULL;
}

bool conf_good(const struct conf_reading *r)
{
    const char *const *wrong = own_wrong(&r->target);

    return r->status == ST_OK && (wrong == NULL || *wrong == NULL);
}

void conf_mistake(struct conf_reading *r, int line, const char *format, ...)
{
    const char **wrong = own_wrong(&r->target);
    char where[32] = "", own[CONF_ERROR_MAX] = "", *error = wrong == NULL ? r->error : own;
    va_list args;
    int len;

    if (!conf_good(r))
        return;
    if (line > 0 && r->file != NULL)
        snprintf(where, sizeof(where), ":%d", line);
    len = snprintf(error, CONF_ERROR_MAX, "%s%s: ", r->target.conf->source, where);
    va_start(args, format);
    if (len >= 0 && len < CONF_ERROR_MAX)
        vsnprintf(error + len, (size_t)(CONF_ERROR_MAX - len), format, args);
    va_end(args);
    if (wrong == NULL)
        r->status = ST_CONF;
    else if ((*wrong = conf_keep(r->target.conf, own)) == NULL)
        r->status = ST_NOMEM;
}

bool conf_plain_name(const char *name, size_t most)
{
    static const char plain[] = "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789-_";

    return name[0] != '\0' && strlen(name) <= most && name[strspn(name, plain)] == '\0';
}

/* Returns the milliseconds of a unit of len bytes, singular or plural, in small or capital letters;
 * 0: no unit. M is none: M could be a month. */
static long unit_ms(const char *unit, size_t len)
{
    static const struct {
        const char *unit;
        long ms;
    } units[] = {{"ms", 1},
                 {"msec", 1},
                 {"millisecond", 1},
                 {"s", 1000},
                 {"sec", 1000},
                 {"second", 1000},
                 {"m", 60000},
                 {"min", 60000},
                 {"minute", 60000},
                 {"h", 3600000},
                 {"hr", 3600000},
                 {"hour", 3600000},
                 {"d", DAY_MS},
                 {"day", DAY_MS},
                 {"w", 7 * DAY_MS},
                 {"week", 7 * DAY_MS},
                 {"month", 30 * DAY_MS},
                 {"year", 365 * DAY_MS}};

    if (len == 1 && unit[0] == 'M')
        return 0;
    for (int plural = 0; plural < 2; plural++) {
        for (size_t i = 0; i < ARRAY_LEN(units); i++) {
            if (strlen(units[i].unit) == len && strncasecmp(units[i].unit, unit, len) == 0)
                return units[i].ms;
        }
        if (len < 3 || tolower((unsigned char)unit[len - 1]) != 's')
            return 0;
        len--;
    }
    return 0;
}

bool conf_time(const char *text, long *ms)
{
    long sum = 0;

    if (text[0] == '\0' || strlen(text) > 60)
        return false;
    while (*text != '\0') {
        char *end;
        long value = strtol(text, &end, 10), unit;
        size_t len;

        if (text[0] < '0' || text[0] > '9' || end - text > 11)
            return false;
        text = end + strspn(end, " ");
        len = strcspn(text, " 0123456789");
        unit = unit_ms(text, len);
        if (unit == 0 || value > (LONGEST_MS - sum) / unit)
            return false;
        sum += value * unit;
        text += len + strspn(text + len, " ");
    }
    *ms = sum;
    return true;
}

/* Returns the bytes of a unit: K, KB, KiB, and so for M and G; 1 without a unit; 0: no unit. */
static long unit_bytes(const char *unit)
{
    if (strcasecmp(unit, "k") == 0 || strcasecmp(unit, "kb") == 0 || strcasecmp(unit, "kib") == 0)
        return 1L << 10;
    if (strcasecmp(unit, "m") == 0 || strcasecmp(unit, "mb") == 0 || strcasecmp(unit, "mib") == 0)
        return 1L << 20;
    if (strcasecmp(unit, "g") == 0 || strcasecmp(unit, "gb") == 0 || strcasecmp(unit, "gib") == 0)
        return 1L << 30;
    return unit[0] == '\0';
}

bool conf_number(const char *text, long low, long high, bool units, long *out)
{
    char *end;

    if (text[0] < '0' || text[0] > '9' || strlen(text) > 13)
        return false;
    *out = strtol(text, &end, 10);
    if (units) {
        long unit = unit_bytes(end + strspn(end, " "));

        if (unit == 0 || *out > high / unit)
            return false;
        *out *= unit;
        end += strlen(end);
    }
    return *end == '\0' && *out >= low && *out <= high;
}

bool conf_on_off(const char *text, bool *out)
{
    *out = strcasecmp(text, "on") == 0 || strcasecmp(text, "true") == 0 ||
           strcasecmp(text, "yes") == 0;
    return *out || strcasecmp(text, "off") == 0 || strcasecmp(text, "false") == 0 ||
           strcasecmp(text, "no") == 0;
}

size_t conf_quote(const char *text)
{
    if (text[0] == '"' || text[0] == '\'')
        return 1;
    /* U+2018 to U+201F */
    return strncmp(text, "\xe2\x80", 2) == 0 && (unsigned char)text[2] >= 0x98 &&
                   (unsigned char)text[2] <= 0x9f
               ? 3
               : 0;
}

bool conf_is_url(const char *text)
{
    return strncasecmp(text, "https://", 8) == 0 || strncasecmp(text, "http://", 7) == 0;
}

const char *conf_set_text(struct conf_target *t, const char **to, const char *value)
{
    *to = conf_keep(t->conf, value);
    return *to == NULL ? "cannot be stored: out of memory" : NULL;
}
