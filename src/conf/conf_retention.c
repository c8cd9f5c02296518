/* The keep_* keys, which say how long purge keeps each kind of data. */
#include "conf_keys.h"

#include <ctype.h>
#include <inttypes.h>
#include <string.h>
#include <strings.h>

#define DAY     INT64_C(86400)
#define LONGEST (100 * 365 * DAY)
#define A_TIME  "must be forever, or a time of at most 100 years, such as 90d, 6 months or 2 years"

const struct conf_key conf_retention_keys[KEEP_KINDS] = {
    [KEEP_PAYLOADS] = {CONF_GLOBAL, "keep_payloads", CONF_RETENTION, IN_CONF(keep[KEEP_PAYLOADS]),
                       "30d", .job = JOB_PURGE, .wrong = A_TIME,
                       .help = "how long purge keeps the payload of a processed event"},
    [KEEP_RECEIPTS] =
        {CONF_GLOBAL, "keep_receipts", CONF_RETENTION, IN_CONF(keep[KEEP_RECEIPTS]), "400d",
         .min = KEEP_RECEIPTS_MIN_DAYS * DAY, .job = JOB_PURGE,
         .wrong =
             "must be a time from 30d to 100 years, or forever: without its receipt, a late redelivery is processed as a new event",
         .help = "how long purge keeps the receipt by which a duplicate is recognized"},
    [KEEP_DEAD_LETTERS] = {CONF_GLOBAL, "keep_dead_letters", CONF_RETENTION,
                           IN_CONF(keep[KEEP_DEAD_LETTERS]), "forever", .job = JOB_PURGE,
                           .wrong = A_TIME, .help = "how long purge keeps a dead-lettered event"},
    [KEEP_MESSAGES] = {CONF_GLOBAL, "keep_messages", CONF_RETENTION, IN_CONF(keep[KEEP_MESSAGES]),
                       "forever", .job = JOB_PURGE, .wrong = A_TIME,
                       .help = "how long purge keeps the payload of a handler's delivered message"},
    [KEEP_REVIEWS] = {CONF_GLOBAL, "keep_reviews", CONF_RETENTION, IN_CONF(keep[KEEP_REVIEWS]),
                      "forever", .job = JOB_PURGE, .wrong = A_TIME,
                      .help = "how long purge keeps a resolved review"},
    [KEEP_RESPONSES] = {CONF_GLOBAL, "keep_responses", CONF_RETENTION,
                        IN_CONF(keep[KEEP_RESPONSES]), "60d", .job = JOB_PURGE, .wrong = A_TIME,
                        .help = "how long purge keeps the hourly counts of responses"},
};

int64_t conf_retention_seconds(const char *text)
{
    int64_t ms;

    if (strcasecmp(text, "forever") == 0)
        return KEEP_FOREVER;
    return conf_time_up_to(text, LONGEST * 1000, &ms) ? ms / 1000 : 0;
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

const char *conf_set_retention(const struct conf_key *key, struct conf_target *t, const char *value,
                               int64_t *seconds)
{
    char message[160];
    int len;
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

int64_t conf_retention(const struct conf *conf, enum conf_retained kind)
{
    return conf != NULL && conf->keep[kind] > 0
               ? conf->keep[kind]
               : conf_retention_seconds(conf_retention_keys[kind].default_value);
}

static int line_of(const struct conf *conf, enum conf_retained kind)
{
    return conf->lines[conf_key_find(CONF_GLOBAL, conf_retention_keys[kind].name)];
}

bool conf_sets_retention(const struct conf *conf, enum conf_retained kind)
{
    return conf != NULL && line_of(conf, kind) > 0;
}

bool conf_sets_any_retention(const struct conf *conf)
{
    for (enum conf_retained kind = 0; kind < KEEP_KINDS; kind++) {
        if (conf_sets_retention(conf, kind))
            return true;
    }
    return false;
}

void conf_suspect_retention(struct conf_reader *r, const char *line)
{
    if (strncasecmp(line, "keep", strlen("keep")) != 0)
        return;
    r->target.job = JOB_PURGE;
    conf_error(r, r->target.line,
               "this line may be meant as a retention: correct it; a key such as keep_payloads "
               "belongs above the first section");
    r->target.job = JOB_RECEIVE;
}

void conf_check_retention(struct conf_reader *r)
{
    struct conf *conf = r->target.conf;
    int64_t *keep = conf->keep;

    r->target = (struct conf_target){.conf = conf, .job = JOB_PURGE};
    if (keep[KEEP_PAYLOADS] > keep[KEEP_RECEIPTS] && !conf_sets_retention(conf, KEEP_RECEIPTS))
        keep[KEEP_RECEIPTS] = keep[KEEP_PAYLOADS];
    if (keep[KEEP_PAYLOADS] > keep[KEEP_RECEIPTS])
        conf_error(r, line_of(conf, KEEP_PAYLOADS),
                   "keep_payloads is longer than keep_receipts (%" PRId64 "d), but a payload is "
                   "part of its receipt: raise keep_receipts too",
                   keep[KEEP_RECEIPTS] / DAY);
    r->target.job = JOB_RECEIVE;
    /* A file that is unusable as a whole may not say all that it is meant to keep. */
    if (r->status == ST_CONF && conf->errors[JOB_PURGE] == NULL && conf_sets_any_retention(conf))
        conf->errors[JOB_PURGE] = conf_keep(conf, r->error);
    for (int kind = 0; conf->errors[JOB_PURGE] != NULL && kind < KEEP_KINDS; kind++)
        keep[kind] = KEEP_FOREVER;
}
