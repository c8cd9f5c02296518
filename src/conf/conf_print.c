/* Prints the settings in effect, in the file's syntax and without secrets. */
#include "conf/known_secrets.h"
#include "conf_keys.h"

#include <string.h>

/* Returns whether a key applies to the target. */
static bool key_applies(const struct conf_key *key, const struct conf_target *t)
{
    const struct scheme *scheme;

    if (key->section == CONF_SINK)
        return t->sink != NULL && (!key->of_forward || t->sink->forwarded != NULL);
    if (key->of_spool)
        return conf_has_spool(t->conf);
    if (key->of == OF_ALL || t->endpoint == NULL)
        return key->of == OF_ALL;
    scheme = t->endpoint->policy.scheme;
    return (key->of == OF_STRIPE && scheme->has_stripe_fields) ||
           (key->of == OF_HMAC && scheme_takes(scheme, key->name));
}

static void print_setting(const struct conf_key *key, enum conf_section section, const char *value,
                          struct buf *out)
{
    buf_format(out, "%s = %s\n", conf_key_name_in(key, section), value);
}

static int line_of(const struct conf_target *t, const struct conf_key *key, size_t n)
{
    return key->section == CONF_SINK ? t->sink->lines[n] : conf_lines_of(t)[n];
}

/* An old secret that has expired is no setting any more, so its line becomes a comment. */
static void print_old_secrets(const struct conf_rotation *rotation, struct buf *out)
{
    for (int n = 0; n < rotation->written.count; n++) {
        const char *text = rotation->written.of[n].text;

        buf_format(out, "%sold_secret = %s\n", rotation->has_ended[n] ? "# expired: " : "",
                   conf_is_reference(text) ? text : CONF_MASK);
    }
}

/* Prints the keys of a section that are set (given), or those that have their default (!given). */
static void print_keys(const struct conf_target *target, enum conf_section section, bool given,
                       const char *title, struct buf *out)
{
    const struct conf_key *key;
    bool any = false;

    for (size_t n = 0; (key = conf_key_at(n)) != NULL; n++) {
        SCOPED(buf) value = BUF(out->cap);

        if (!conf_key_fits(key, section) || !key_applies(key, target) ||
            (line_of(target, key, n) > 0) != given)
            continue;
        if (target->endpoint != NULL && strcmp(key->name, "old_secret") == 0)
            print_old_secrets(&target->endpoint->rotation, out);
        else
            conf_show(key, target, &value);
        if (!buf_failed(&value) && value.len > 0) {
            buf_text(out, any ? "" : title);
            print_setting(key, section, value.data, out);
            any = true;
        }
        out->failed = out->failed || value.failed;
    }
}

static void print_section(const struct conf_target *target, enum conf_section section,
                          struct buf *out)
{
    print_keys(target, section, true, "", out);
    print_keys(target, section, false, "# default:\n", out);
}

/* Returns the sink whose settings are printed with the endpoint, because it has no section. */
static struct conf_sink *implicit_sink(struct conf *conf, const struct conf_endpoint *e)
{
    for (struct conf_sink *sink = conf->sinks; sink < conf->sinks + conf->sink_count; sink++) {
        if (sink->implicit && sink->forwarded == e)
            return sink;
    }
    return NULL;
}

void conf_print(struct conf *conf, struct buf *out)
{
    SCOPED(redactor) secrets = {0};
    struct conf_target target = {.conf = conf, .secrets = &secrets};

    redactor_init(&secrets);
    known_secrets_add_keys(&secrets, conf);
    buf_format(out, "# from %s\n%s", conf->source, conf->notes == NULL ? "" : conf->notes);
    print_section(&target, CONF_GLOBAL, out);
    for (int i = 0; i < conf->count; i++) {
        target.endpoint = &conf->endpoints[i];
        if (target.endpoint->wrong != NULL)
            continue;
        target.sink = implicit_sink(conf, target.endpoint);
        buf_format(out, "\n[endpoint %s]\n", target.endpoint->name);
        print_section(&target, CONF_ENDPOINT, out);
    }
    target.endpoint = NULL;
    for (int i = 0; i < conf->sink_count; i++) {
        target.sink = &conf->sinks[i];
        if (target.sink->wrong != NULL || target.sink->implicit)
            continue;
        buf_format(out, "\n[%s %s]\n", target.sink->kind, target.sink->name);
        print_section(&target, CONF_SINK, out);
    }
    if (conf->alerts.line > 0) {
        target = (struct conf_target){.conf = conf, .alerts = &conf->alerts, .secrets = &secrets};
        buf_text(out, "\n[alerts]\n");
        print_section(&target, CONF_ALERTS, out);
    }
}
