/* The section [alerts]: its keys, their defaults and its validation. */
#include "common/digest.h"
#include "conf_keys.h"

#include <ctype.h>
#include <inttypes.h>
#include <limits.h>
#include <stdlib.h>
#include <string.h>
#include <strings.h>
#include <unistd.h>

#define IN_ALERTS(field) offsetof(struct conf_alerts, field)

enum { ADDRESS_MAX = 254, SITE_NAME_MAX = 100, LINK_MAX = 300 };

static const char *const channel_keys[] = {[CHANNEL_EMAIL] = "email",
                                           [CHANNEL_WEBHOOK] = "webhook",
                                           [CHANNEL_COMMAND] = "command",
                                           [CHANNEL_HEARTBEAT] = "heartbeat"};

/* Accepts only an address that needs no quoting in a mail header or an SMTP command. */
static const char *check_address(const char *value)
{
    const char *at = strchr(value, '@');
    bool valid = at != NULL && value[0] != '@' && at[1] != '\0' && strlen(value) <= ADDRESS_MAX;

    for (const char *c = value; valid && *c != '\0'; c++)
        valid =
            c == at || (isascii(*c) && isalnum((unsigned char)*c)) || strchr(".-_+='", *c) != NULL;
    return valid ? NULL : "must be one plain address, such as ops@example.com";
}

static const char *check_command(const char *value)
{
    return value[0] != '\0' ? NULL : "must be a shell command";
}

static const char *check_name(const char *value)
{
    return value[0] != '\0' && strlen(value) <= SITE_NAME_MAX ? NULL : "must have 1 to 100 bytes";
}

static const char *check_dashboard(const char *value)
{
    return conf_is_url(value) && strpbrk(value, " \t<>|?#@") == NULL && strlen(value) <= LINK_MAX
               ? NULL
               : "must be a URL without a login or query, such as https://example.com/hooks/";
}

static const char *check_state(const char *value)
{
    char path[CONF_PATH_MAX];

    return conf_absolute_path(value, path)
               ? NULL
               : "must be an absolute path, such as /var/lib/hookonce/alerts or ~/.hookonce.alerts";
}

static const char *set_value(struct conf_target *t, struct conf_alert_value *to, const char *value,
                             bool secret)
{
    if (secret && strcmp(value, CONF_MASK) == 0)
        return "is masked: use the real URL, which hookonce config does not print";
    t->conf->holds_secret = t->conf->holds_secret || (secret && !conf_is_reference(value));
    to->written.line = t->line;
    return conf_set_text(t, &to->written.text, value);
}

static void show_value(const struct conf_alert_value *value, bool secret, struct buf *out)
{
    const char *text = value->written.text;

    if (text != NULL)
        buf_text(out, secret && !conf_is_reference(text) ? CONF_MASK : text);
}

static bool channel_has_url(enum conf_channel_type type)
{
    return type == CHANNEL_WEBHOOK || type == CHANNEL_HEARTBEAT;
}

/* Adds a channel, unless wrong holds the error from validating its value. */
static const char *add_channel(struct conf_target *t, enum conf_channel_type type,
                               const char *value, const char *wrong)
{
    struct conf_alerts *alerts = t->alerts;
    struct conf_channel channel = {.type = type};
    int number = 1;

    if (alerts->count == CONF_CHANNELS_MAX)
        return "exceeds the limit of eight channels: remove one";
    for (int i = 0; i < alerts->count; i++)
        number += alerts->channels[i].type == type;
    snprintf(channel.name, sizeof(channel.name), number == 1 ? "%s" : "%s%d", channel_keys[type],
             number);
    if (wrong == NULL)
        wrong = set_value(t, &channel.target, value, channel_has_url(type));
    if (wrong == NULL)
        alerts->channels[alerts->count++] = channel;
    return wrong;
}

static void show_channels(const struct conf_target *t, enum conf_channel_type type, struct buf *out)
{
    int shown = 0;

    for (int i = 0; i < t->alerts->count; i++) {
        if (t->alerts->channels[i].type != type)
            continue;
        if (shown++ > 0)
            buf_format(out, "\n%s = ", channel_keys[type]);
        show_value(&t->alerts->channels[i].target, channel_has_url(type), out);
    }
}

static const char *set_email(struct conf_target *t, const char *value)
{
    if (strchr(value, '@') != strrchr(value, '@'))
        return "takes one address: repeat the key for each recipient";
    return add_channel(t, CHANNEL_EMAIL, value, check_address(value));
}

static void show_email(const struct conf_target *t, struct buf *out)
{
    show_channels(t, CHANNEL_EMAIL, out);
}

static const char *set_webhook(struct conf_target *t, const char *value)
{
    return add_channel(t, CHANNEL_WEBHOOK, value, NULL);
}

static void show_webhook(const struct conf_target *t, struct buf *out)
{
    show_channels(t, CHANNEL_WEBHOOK, out);
}

static const char *set_command(struct conf_target *t, const char *value)
{
    return add_channel(t, CHANNEL_COMMAND, value, check_command(value));
}

static void show_command(const struct conf_target *t, struct buf *out)
{
    show_channels(t, CHANNEL_COMMAND, out);
}

static const char *set_heartbeat(struct conf_target *t, const char *value)
{
    return add_channel(t, CHANNEL_HEARTBEAT, value, NULL);
}

static void show_heartbeat(const struct conf_target *t, struct buf *out)
{
    show_channels(t, CHANNEL_HEARTBEAT, out);
}

static const char *set_smtp(struct conf_target *t, const char *value)
{
    return set_value(t, &t->alerts->smtp, value, strchr(value, '@') != NULL);
}

static void show_smtp(const struct conf_target *t, struct buf *out)
{
    const char *text = t->alerts->smtp.written.text;

    show_value(&t->alerts->smtp, text != NULL && strchr(text, '@') != NULL, out);
}

static const struct conf_word severities[] = {{"warning", 0}, {"critical", 1}, {NULL, 0}};

const struct conf_key conf_alert_keys[] = {
    {CONF_ALERTS, "email", .set = set_email, .show = show_email, .repeats = true,
     .help = "address that receives alerts"},
    {CONF_ALERTS, "webhook", .set = set_webhook, .show = show_webhook, .repeats = true,
     .help = "Slack-compatible webhook: a URL, env:NAME or file:PATH"},
    {CONF_ALERTS, "command", .set = set_command, .show = show_command, .repeats = true, .raw = true,
     .hashes = true, .help = "shell command that reads alerts as JSON"},
    {CONF_ALERTS, "heartbeat", .set = set_heartbeat, .show = show_heartbeat,
     .help = "URL to request after each successful run"},
    {CONF_ALERTS, "dashboard", CONF_TEXT, IN_ALERTS(dashboard), .check = check_dashboard,
     .help = "the dashboard's URL, for links"},
    {CONF_ALERTS, "name", CONF_TEXT, IN_ALERTS(name), .check = check_name,
     .help = "the site's name in alerts; by default the host name"},
    {CONF_ALERTS, "from", CONF_TEXT, IN_ALERTS(from), .check = check_address,
     .help = "sender address; required with smtp"},
    {CONF_ALERTS, "sendmail", CONF_TEXT, IN_ALERTS(sendmail), "sendmail -t -i",
     .check = check_command, .raw = true, .hashes = true, .help = "shell command that sends email"},
    {CONF_ALERTS, "smtp", .set = set_smtp, .show = show_smtp,
     .help = "mail server instead of sendmail: smtps://USER:PASSWORD@HOST"},
    {CONF_ALERTS, "severity", CONF_WORD, IN_ALERTS(critical_only), "warning", .words = severities,
     .wrong = "must be warning or critical", .help = "lowest severity that opens an alert"},
    {CONF_ALERTS, "details", CONF_SWITCH, IN_ALERTS(details), "on", .wrong = "must be on or off",
     .help = "include error texts, which may contain personal data"},
    {CONF_ALERTS, "flap_window", CONF_SECONDS, IN_ALERTS(flap_window), "1h", 1, 604800,
     .wrong = "must be a time from 1s to 7d",
     .help = "a finding that returns within this time is flapping"},
    {CONF_ALERTS, "timeout", CONF_TIME, IN_ALERTS(timeout_ms), "15s", 100, 60000,
     .wrong = "must be a time from 100ms to 60s", .help = "time limit for each channel"},
    {CONF_ALERTS, "state", CONF_TEXT, IN_ALERTS(state), .check = check_state,
     .help = "directory for open alerts and snoozes"},
    {CONF_ALERTS, "via_healthz", CONF_SWITCH, IN_ALERTS(via_healthz), "off",
     .wrong = "must be on or off", .help = "send alerts after requests for /healthz"},
};
const size_t conf_alert_count = ARRAY_LEN(conf_alert_keys);

/* Returns whether a URL has a scheme such as http, or its TLS variant such as https. */
static bool has_scheme(const char *url, const char *scheme)
{
    size_t len = strlen(scheme);

    return strncasecmp(url, scheme, len) == 0 &&
           (strncmp(url + len, "://", 3) == 0 || strncasecmp(url + len, "s://", 4) == 0);
}

/* Removes trailing whitespace. Returns false if more follows the URL, as in a list. */
static bool trim_single_url(char *text)
{
    static const char blanks[] = " \t\r\n";
    char *end = text + strcspn(text, blanks);
    bool single = end[strspn(end, blanks)] == '\0';

    *end = '\0';
    for (const char *c = text; single && (c = strpbrk(c, ",;")) != NULL; c++)
        single = !has_scheme(c + 1, "http");
    return single;
}

/* Resolves a URL. A file or variable may be available only to the process that sends alerts, so a
 * failure to read it is recorded with the value and does not make the whole section unusable. */
static void resolve_url(struct conf_reader *r, const char *key, const char *scheme,
                        struct conf_alert_value *value)
{
    char text[SCHEME_SECRET_MAX + 1], error[CONF_ERROR_MAX] = "";
    struct conf *conf = r->target.conf;
    struct conf_reader own = {
        .file = r->file, .target.conf = conf, .lookup = r->lookup, .error = error};

    if (conf_resolve(&own, key, &value->written, text, sizeof(text))) {
        if (!trim_single_url(text))
            conf_error(&own, value->written.line, "%s must be one URL, without spaces", key);
        else if (has_scheme(text, scheme))
            value->text = conf_keep(conf, text);
        else
            conf_error(&own, value->written.line, "%s must begin with %ss:// or %s://", key, scheme,
                       scheme);
    }
    explicit_bzero(text, sizeof(text));
    if (value->text == NULL)
        value->error = conf_keep(conf, error);
    if (conf->alerts.wrong == NULL && !conf_is_reference(value->written.text))
        conf->alerts.wrong = value->error;
}

const char *conf_default_state(struct conf *conf)
{
    char real[PATH_MAX], path[PATH_MAX + sizeof(".alerts")];
    const char *source = conf->source, *dot;

    if (source[0] != '/' && realpath(source, real) != NULL)
        source = real;
    if (strcmp(source, "/etc/hookonce.conf") == 0)
        return "/var/lib/hookonce/alerts";
    dot = strrchr(source, '.');
    if (dot == NULL || strcmp(dot, ".conf") != 0)
        dot = source + strlen(source);
    if (strncmp(source, "/etc/", strlen("/etc/")) == 0)
        snprintf(path, sizeof(path), "/var/lib/hookonce/alerts-%016" PRIx64, digest_quick(source));
    else
        snprintf(path, sizeof(path), "%.*s.alerts", (int)(dot - source), source);
    return conf_keep(conf, path);
}

static void set_defaults(struct conf *conf, struct conf_alerts *alerts)
{
    char path[CONF_PATH_MAX], host[HOST_NAME_MAX + 1] = "";

    if (alerts->name == NULL)
        alerts->name = gethostname(host, sizeof(host)) == 0 ? conf_keep(conf, host) : "localhost";
    if (alerts->state != NULL && conf_absolute_path(alerts->state, path))
        alerts->state = conf_keep(conf, path);
    else
        alerts->state = conf_default_state(conf);
}

static void check_section(struct conf_reader *r, struct conf_alerts *alerts)
{
    r->target.alerts = alerts;
    if (alerts->count == 0)
        conf_error(r, alerts->line, "[alerts] has no channel: add email, webhook or command");
    if (alerts->smtp.written.text != NULL && alerts->from == NULL)
        conf_error(r, alerts->smtp.written.line, "smtp needs a sender: add from = ADDRESS");
    if (alerts->via_healthz && !r->target.conf->healthz)
        conf_error(r, alerts->line, "via_healthz needs healthz = on above the first section");
    r->target.alerts = NULL;
}

void conf_check_alerts(struct conf_reader *r)
{
    struct conf_alerts *alerts = &r->target.conf->alerts;

    if (alerts->line == 0)
        return;
    set_defaults(r->target.conf, alerts);
    for (struct conf_channel *c = alerts->channels; c < alerts->channels + alerts->count; c++) {
        if (channel_has_url(c->type))
            resolve_url(r, c->name, "http", &c->target);
        else
            c->target.text = c->target.written.text;
    }
    if (alerts->smtp.written.text != NULL)
        resolve_url(r, "smtp", "smtp", &alerts->smtp);
    check_section(r, alerts);
}

const char *conf_channel_error(const struct conf_alerts *alerts, const struct conf_channel *channel)
{
    return channel->type == CHANNEL_EMAIL ? alerts->smtp.error : channel->target.error;
}

bool conf_alerts_run_programs(const struct conf_alerts *alerts)
{
    for (int i = 0; i < alerts->count; i++) {
        enum conf_channel_type type = alerts->channels[i].type;

        if (type == CHANNEL_COMMAND || (type == CHANNEL_EMAIL && alerts->smtp.written.text == NULL))
            return true;
    }
    return false;
}
