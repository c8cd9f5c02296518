/* Parses and prints the value of a key according to its type: durations, sizes, switches, words,
 * strings and secrets. */
#include "common/audience.h"
#include "conf_keys.h"
#include "conf_paths.h"

#include <ctype.h>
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

bool conf_plain_name(const char *name, size_t max_len)
{
    static const char plain[] = "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789-_";

    return name[0] != '\0' && strlen(name) <= max_len && name[strspn(name, plain)] == '\0';
}

/* Returns the milliseconds in a unit, whose name has len bytes and may be plural or upper case; 0
 * if the unit is unknown. "M" is rejected, because it could mean minutes or months. */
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
                 {"mo", 30 * DAY_MS},
                 {"month", 30 * DAY_MS},
                 {"y", 365 * DAY_MS},
                 {"yr", 365 * DAY_MS},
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

bool conf_time_up_to(const char *text, int64_t max_ms, int64_t *ms)
{
    int64_t sum = 0;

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
        if (unit == 0 || value > (max_ms - sum) / unit)
            return false;
        sum += value * unit;
        text += len + strspn(text + len, " ");
    }
    *ms = sum;
    return true;
}

bool conf_time(const char *text, long *ms)
{
    return conf_time_up_to(text, LONGEST_MS, ms);
}

/* Returns the bytes in a unit (K, KB or KiB, likewise M and G); 1 for "", 0 for an unknown unit. */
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

/* Parses on, true or yes, and off, false or no. */
static bool parse_switch(const char *text, bool *out)
{
    bool on = strcasecmp(text, "on") == 0 || strcasecmp(text, "true") == 0 ||
              strcasecmp(text, "yes") == 0;

    if (!on && strcasecmp(text, "off") != 0 && strcasecmp(text, "false") != 0 &&
        strcasecmp(text, "no") != 0)
        return false;
    *out = on;
    return true;
}

size_t conf_quote_len(const char *text)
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

const char *conf_file_of(const char *written)
{
    return written == NULL || strncmp(written, "file:", 5) != 0
               ? NULL
               : written + 5 + strspn(written + 5, " ");
}

const char *conf_env_of(const char *written)
{
    return written == NULL || strncmp(written, "env:", 4) != 0 ? NULL : written + 4;
}

bool conf_is_reference(const char *value)
{
    return conf_env_of(value) != NULL || conf_file_of(value) != NULL;
}

/* Adds a secret. Returns NULL, or what is wrong. */
static const char *add_secret(struct conf_target *t, struct conf_secrets *to, const char *value)
{
    if (strcmp(value, CONF_MASK) == 0)
        return ADVICE("is masked: replace the mask from hookonce config with the secret",
                      "is masked: replace the mask with the secret");
    if (to->count == SECRETS_MAX)
        return "exceeds the limit of eight secrets: remove old ones, or for many accounts, see TENANTS in hookonce.conf(5)";
    if (t->endpoint == NULL ||
        to != &t->endpoint->written) /* that may be a public key: see conf_check */
        t->conf->holds_secret |= !conf_is_reference(value);
    to->of[to->count].line = t->line;
    return conf_set_text(t, &to->of[to->count++].text, value);
}

/* Appends secrets as they are written in the file, with literals masked. Each secret after the
 * first gets a line of its own, which begins with the key. */
static void show_secrets(const struct conf_secrets *secrets, const char *key, struct buf *out)
{
    for (int i = 0; i < secrets->count; i++) {
        const char *text = secrets->of[i].text;

        if (i > 0)
            buf_format(out, "\n%s = ", key);
        buf_text(out, conf_is_reference(text) ? text : CONF_MASK);
    }
}

/* Returns the address of a key's value in the target's section. */
static void *value_address(const struct conf_key *key, const struct conf_target *t)
{
    char *section = key->section == CONF_GLOBAL     ? (char *)t->conf
                    : key->section == CONF_ENDPOINT ? (char *)t->endpoint
                    : key->section == CONF_ALERTS   ? (char *)t->alerts
                                                    : (char *)t->sink;

    return section + key->at;
}

static bool parse_word(const struct conf_word *words, const char *value, int *out)
{
    for (; words->word != NULL; words++) {
        if (strcasecmp(words->word, value) == 0) {
            *out = words->value;
            return true;
        }
    }
    return false;
}

static bool parse_time(const struct conf_key *key, const char *value, int *out)
{
    long ms = 0;

    if (key->min == 0 && strcasecmp(value, "off") == 0) {
        *out = 0;
        return true;
    }
    if (!conf_time(value, &ms) || ms < key->min || ms > key->max)
        return false;
    *out = (int)ms;
    return true;
}

static bool parse_seconds(const struct conf_key *key, const char *value, int *out)
{
    long number;

    if (conf_time(value, &number))
        number = number % 1000 == 0 ? number / 1000 : -1;
    else if (!conf_number(value, key->min, key->max, false, &number))
        return false;
    if (number < key->min || number > key->max)
        return false;
    *out = (int)number;
    return true;
}

static bool parse_number(const struct conf_key *key, const char *value, int *out)
{
    long number;

    if (!conf_number(value, key->min, key->max, false, &number))
        return false;
    *out = (int)number;
    return true;
}

int64_t conf_retention_seconds(const char *text)
{
    int64_t ms;

    if (strcasecmp(text, "forever") == 0)
        return KEEP_FOREVER;
    return conf_time_up_to(text, DAY_MS * 365 * 100, &ms) ? ms / 1000 : 0;
}

void conf_retention_text(int64_t seconds, struct buf *out)
{
    if (seconds == KEEP_FOREVER)
        buf_text(out, "forever");
    else
        conf_time_text_with(seconds, "min", out);
}

/* Finds a number whose unit is a bare m, and returns its digits and their count; NULL: none. */
static const char *find_bare_m(const char *text, int *len)
{
    static const char digits[] = "0123456789";

    for (; *(text += strcspn(text, digits)) != '\0'; text += *len) {
        const char *unit = text + (*len = (int)strspn(text, digits));

        unit += strspn(unit, " ");
        if (tolower((unsigned char)unit[0]) == 'm' && !isalpha((unsigned char)unit[1]))
            return text;
    }
    return NULL;
}

static const char *set_retention(const struct conf_key *key, struct conf_target *t,
                                 const char *value, int64_t *seconds)
{
    char message[160];
    int len = 0;
    const char *number = find_bare_m(value, &len), *kept;

    *seconds = conf_retention_seconds(value);
    if (number == NULL)
        return *seconds > 0 && *seconds >= key->min ? NULL : key->wrong;
    snprintf(message, sizeof(message),
             "has the ambiguous unit m: write %.*s months or %.*s minutes", len, number, len,
             number);
    kept = conf_keep(t->conf, message);
    return kept != NULL ? kept : key->wrong;
}

static bool parse_size(const struct conf_key *key, const char *value, size_t *out)
{
    long bytes;

    if (!conf_number(value, key->min, key->max, true, &bytes))
        return false;
    *out = (size_t)bytes;
    return true;
}

const char *conf_set(const struct conf_key *key, struct conf_target *t, const char *value)
{
    void *at = value_address(key, t);
    const char *wrong = conf_check_paths(key, value);

    if (wrong != NULL)
        return wrong;
    if (conf_is_url(value) && strstr(value, REDACT_MASK) != NULL)
        return "is masked: replace " REDACT_MASK
               " with that part of the real URL, or write a real * as %2A";
    switch (key->type) {
    case CONF_SWITCH:
        return parse_switch(value, at) ? NULL : key->wrong;
    case CONF_TIME:
        return parse_time(key, value, at) ? NULL : key->wrong;
    case CONF_SECONDS:
        return parse_seconds(key, value, at) ? NULL : key->wrong;
    case CONF_RETENTION:
        return set_retention(key, t, value, at);
    case CONF_NUMBER:
        if (key->words != NULL && parse_word(key->words, value, at))
            return NULL;
        return parse_number(key, value, at) ? NULL : key->wrong;
    case CONF_SIZE:
        return parse_size(key, value, at) ? NULL : key->wrong;
    case CONF_WORD:
        return parse_word(key->words, value, at) ? NULL : key->wrong;
    case CONF_TEXT:
        wrong = key->check == NULL ? NULL : key->check(value);
        return wrong != NULL ? wrong : conf_set_text(t, at, value);
    case CONF_SECRETS:
        return add_secret(t, at, value);
    default:
        return key->set(t, value);
    }
}

const char *conf_word_of(const struct conf_word *words, int value)
{
    while (words->word != NULL && words->value != value)
        words++;
    return words->word == NULL ? "" : words->word;
}

void conf_show_masked(const struct conf_target *t, const char *text, struct buf *out)
{
    char shown[REDACT_TEXT_MAX];

    buf_text(out, conf_is_url(text) ? redact_url(t->secrets, text, shown) : text);
}

/* Appends a string, in quotes if it would otherwise be parsed differently. */
static void show_text(const struct conf_key *key, const struct conf_target *t, const char *text,
                      struct buf *out)
{
    const char *mark = "";

    if (text == NULL)
        return;
    if (!key->raw &&
        (conf_quote_len(text) > 0 || strstr(text, " #") != NULL || strstr(text, " ;") != NULL))
        mark = strchr(text, '"') == NULL ? "\"" : "'";
    buf_text(out, mark);
    conf_show_masked(t, text, out);
    buf_text(out, mark);
}

void conf_time_text_with(int64_t seconds, const char *minute, struct buf *out)
{
    const struct {
        const char *name;
        int seconds;
    } units[] = {{"d", 86400}, {"h", 3600}, {minute, 60}, {"s", 1}};

    for (size_t i = 0; i < ARRAY_LEN(units); i++) {
        int count = (int)(seconds / units[i].seconds);

        seconds %= units[i].seconds;
        if (count > 0)
            buf_format(out, "%d%s%s", count, units[i].name, seconds > 0 ? " " : "");
    }
}

void conf_time_text(int seconds, struct buf *out)
{
    conf_time_text_with(seconds, "m", out);
}

void conf_show(const struct conf_key *key, const struct conf_target *t, struct buf *out)
{
    const void *at = value_address(key, t);

    switch (key->type) {
    case CONF_SWITCH:
        buf_text(out, *(const bool *)at ? "on" : "off");
        break;
    case CONF_TIME:
        if (*(const int *)at == 0)
            buf_text(out, "off");
        else
            buf_format(out, "%dms", *(const int *)at);
        break;
    case CONF_SECONDS:
    case CONF_NUMBER:
        if (key->show != NULL)
            key->show(t, out);
        else if (*(const int *)at > 0)
            buf_format(out, "%d", *(const int *)at);
        break;
    case CONF_RETENTION:
        conf_retention_text(*(const int64_t *)at, out);
        break;
    case CONF_SIZE:
        buf_format(out, "%zu", *(const size_t *)at);
        break;
    case CONF_WORD:
        buf_text(out, conf_word_of(key->words, *(const int *)at));
        break;
    case CONF_TEXT:
        show_text(key, t, *(const char *const *)at, out);
        break;
    case CONF_SECRETS:
        show_secrets(at, conf_key_name_in(key, t->endpoint != NULL ? CONF_ENDPOINT : key->section),
                     out);
        break;
    default:
        key->show(t, out);
    }
}

const char *conf_key_name_in(const struct conf_key *key, enum conf_section section)
{
    return key->section != section && key->alias != NULL ? key->alias : key->name;
}
