/* How long purge keeps each kind of data: the values of the keep_* keys. */
#include "conf_keys.h"

enum { DAY = 86400 };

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

bool conf_sets_any_retention(const struct conf *conf)
{
    for (enum conf_retained kind = 0; kind < KEEP_KINDS; kind++) {
        if (conf_sets_retention(conf, kind))
            return true;
    }
    return false;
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
