/* The keys that say how long purge keeps each kind of data. */
#include "conf_keys.h"

#include <strings.h>

enum { DAY = 86400, LEAST_FOR_RECEIPTS = KEEP_RECEIPTS_MIN_DAYS * DAY };

#define A_TIME            "must be a time of at most 1000d, such as 90d"
#define A_TIME_OR_FOREVER "must be forever, or a time of at most 1000d, such as 90d"

const struct conf_key conf_retention_keys[KEEP_KINDS] = {
    [KEEP_PAYLOADS] = {CONF_GLOBAL, "keep_payloads", CONF_RETENTION, IN_CONF(keep[KEEP_PAYLOADS]),
                       "30d", .wrong = A_TIME,
                       .help = "how long purge keeps the payload of a processed event"},
    [KEEP_RECEIPTS] =
        {CONF_GLOBAL, "keep_receipts", CONF_RETENTION, IN_CONF(keep[KEEP_RECEIPTS]), "400d",
         LEAST_FOR_RECEIPTS,
         .wrong =
             "must be a time from 30d to 1000d: without its receipt, a late redelivery is processed as a new event",
         .help = "how long purge keeps the receipt by which a duplicate is recognized"},
    [KEEP_DEAD_LETTERS] = {CONF_GLOBAL, "keep_dead_letters", CONF_RETENTION,
                           IN_CONF(keep[KEEP_DEAD_LETTERS]), "forever", KEEP_FOREVER,
                           .wrong = A_TIME_OR_FOREVER,
                           .help = "how long purge keeps a dead-lettered event"},
    [KEEP_MESSAGES] = {CONF_GLOBAL, "keep_messages", CONF_RETENTION, IN_CONF(keep[KEEP_MESSAGES]),
                       "forever", KEEP_FOREVER, .wrong = A_TIME_OR_FOREVER,
                       .help = "how long purge keeps the payload of a handler's delivered message"},
    [KEEP_REVIEWS] = {CONF_GLOBAL, "keep_reviews", CONF_RETENTION, IN_CONF(keep[KEEP_REVIEWS]),
                      "forever", KEEP_FOREVER, .wrong = A_TIME_OR_FOREVER,
                      .help = "how long purge keeps a resolved review"},
    [KEEP_RESPONSES] = {CONF_GLOBAL, "keep_responses", CONF_RETENTION,
                        IN_CONF(keep[KEEP_RESPONSES]), "60d", .wrong = A_TIME,
                        .help = "how long purge keeps the hourly counts of responses"},
};

bool conf_parse_retention(const struct conf_key *key, const char *value, int *seconds)
{
    long ms;

    if (strcasecmp(value, "forever") == 0)
        *seconds = KEEP_FOREVER;
    else if (conf_time(value, &ms) && ms >= 1000)
        *seconds = (int)(ms / 1000);
    else
        return false;
    return *seconds >= key->min;
}

int conf_retention(const struct conf *conf, enum conf_retained kind)
{
    const struct conf_key *key = &conf_retention_keys[kind];
    int seconds = KEEP_FOREVER;

    if (conf_sets_retention(conf, kind))
        return conf->keep[kind];
    conf_parse_retention(key, key->default_value, &seconds);
    return seconds;
}

static int line_of(const struct conf *conf, enum conf_retained kind)
{
    return conf->lines[conf_key_find(CONF_GLOBAL, conf_retention_keys[kind].name)];
}

bool conf_sets_retention(const struct conf *conf, enum conf_retained kind)
{
    return conf != NULL && line_of(conf, kind) > 0;
}

void conf_check_retention(struct conf_reader *r)
{
    const struct conf *conf = r->target.conf;

    if (conf_retention(conf, KEEP_PAYLOADS) > conf_retention(conf, KEEP_RECEIPTS))
        conf_error(
            r, line_of(conf, KEEP_PAYLOADS),
            "keep_payloads is longer than keep_receipts (%dd), but a payload is part of its receipt: raise keep_receipts too",
            conf_retention(conf, KEEP_RECEIPTS) / DAY);
}
