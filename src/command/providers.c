#include "cli/cmd.h"
#include "cli/names.h"
#include "cli/print.h"
#include "common/jsonbuild.h"
#include "common/text.h"
#include "conf/preset.h"
#include "provider/gateway.h"

#include <stdio.h>
#include <string.h>

enum { SHOWN_MAX = 160, LABEL = 12, TEXT_MAX = 4096 };

/* A provider's preset, and the configuration read from the preset. */
struct provider {
    const struct preset *preset;
    struct conf *conf;
    struct buf expects; /* the response and the retries, in words */
};

static const struct conf_endpoint *endpoint(const struct provider *p)
{
    return &p->conf->endpoints[0];
}

static const struct scheme *scheme_shown(const struct provider *p)
{
    return endpoint(p)->policy.scheme;
}

/* Returns whether the provider retries a failed request: "yes", "some", "never", or "?" if
 * unknown. */
static const char *repeats(const struct provider *p)
{
    const struct conf_endpoint *e = endpoint(p);

    if (e->sends_once)
        return e->retry.window == RETRY_NONE ? "never" : "some";
    return e->retry.window == RETRY_UNKNOWN ? "?" : "yes";
}

static void describe(const struct conf_endpoint *e, struct buf *out)
{
    buf_text(out, e->wants_204 ? "204" : "200");
    if (conf_given(e, "patience"))
        buf_format(out, " within %gs", e->provider_timeout_ms / 1000.0);
    buf_text(out, "; ");
    retry_describe(&e->retry, out);
    if (e->sends_once && e->retry.window != RETRY_NONE)
        buf_format(out, "; %s", conf_retry_exception(e));
    if (e->wants_401)
        buf_text(out, "; 401 for an invalid signature");
}

static void describe_defaults(const struct conf_endpoint *e, struct buf *out)
{
    buf_format(out, "mode = %s", conf_mode_name(e->mode));
    buf_text(out, e->policy.tolerance > 0 ? ", tolerance = " : "");
    conf_time_text(e->policy.tolerance, out);
    buf_text(out, e->duplicate_window > 0 ? ", duplicate_window = " : "");
    conf_time_text(e->duplicate_window, out);
    if (conf_uses_default_spool(e))
        buf_text(out, "; events are spooled during a database outage");
    else
        buf_format(out, "; %d during a database outage without a spool", conf_failure_code(e, 503));
}

/* Calls add for each part of a request that the signature does not cover. Anyone who captures a
 * request can change these parts. */
static void add_unsigned(const struct scheme *s, void (*add)(void *to, const char *part), void *to)
{
    const char *type = s->type[0].where;
    char id[SCHEME_PLACE_MAX];

    snprintf(id, sizeof(id), "%.*s", (int)strcspn(s->id[0].where, " "), s->id[0].where);
    if (scheme_sends_secret(s)) {
        add(to, "body");
        return;
    }
    if (s->gateway != NULL ? s->gateway->partly_signed
                           : !scheme_signs(s, "{body}") && !scheme_signs(s, "{form}") &&
                                 s->protocol != PROTOCOL_SNS)
        add(to, "content");
    if (!scheme_signs(s, "{time}"))
        add(to, "time");
    if (strncmp(id, "header:", 7) == 0 && !scheme_signs(s, "{id}"))
        add(to, id);
    if (type != NULL && strncmp(type, "header:", 7) == 0 && strcmp(type, id) != 0)
        add(to, type);
}

static void add_json(void *to, const char *part)
{
    jsonbuild_text(*(struct jsonbuild *)to, NULL, part);
}

static const char *provider_cell(const void *from, int row, int column)
{
    const struct provider *p = (const struct provider *)from + row;

    switch (column) {
    case 0:
        return p->preset->name;
    case 1:
        return scheme_header(scheme_shown(p)) != NULL ? scheme_header(scheme_shown(p))
               : strncmp(scheme_shown(p)->signature, "body:", 5) == 0 ? "body"
                                                                      : scheme_shown(p)->signature;
    case 2:
        return scheme_signs(scheme_shown(p), "{time}") ? "yes" : "no";
    case 3:
        return repeats(p);
    case 4:
        return conf_mode_name(endpoint(p)->mode);
    case 5:
        return preset_evidence_name(p->preset->evidence);
    default:
        return p->expects.data;
    }
}

static const char *const evidence_texts[] = {
    [EVIDENCE_PROGRAM] = "checked against deliveries from the real program",
    [EVIDENCE_SDK] = "checked against the provider's SDK or source code",
    [EVIDENCE_SIGNATURE] = "checked against a signature that the provider published",
    [EVIDENCE_DOCS] = "checked against the provider's documentation",
    [EVIDENCE_THIRD_PARTY] = "unconfirmed: checked only against a third party",
};

static void print_evidence_counts(const struct provider *providers, int count)
{
    int counts[EVIDENCE_LEVELS] = {0};

    for (int i = 0; i < count; i++)
        counts[providers[i].preset->evidence]++;
    puts("\nThe evidence is for the signature:");
    for (enum preset_evidence level = 0; level < EVIDENCE_LEVELS; level++)
        printf("%3d %-12s %s\n", counts[level], preset_evidence_name(level), evidence_texts[level]);
}

static void print_table(const struct provider *providers, int count)
{
    static const struct text_column columns[] = {
        {.title = "provider"},
        {.title = "signature", .shrinks = 1},
        {.title = "time"},
        {.title = "retries"},
        {.title = "mode"},
        {.title = "evidence"},
        {.title = "expects", .shrinks = 1},
    };
    const struct text_rows rows = {provider_cell, providers, count};

    text_table(stdout, columns, ARRAY_LEN(columns), &rows, text_width(stdout));
    print_evidence_counts(providers, count);
    puts("\ntime: whether the timestamp is signed. For setup, see hookonce providers NAME.\n"
         "For other providers, use provider = hmac: see hookonce providers hmac.");
}

/* Prints a label and a text, wrapped to the terminal's width. */
static void print_text(const char *label, const char *text)
{
    text_paragraph(stdout, label, LABEL, text);
}

/* Prints one unsigned part, and what follows from it. label: of the first line only. */
static void print_unsigned(void *label, const char *part)
{
    const char **next = label;
    char header[SCHEME_PLACE_MAX + 96];
    const char *text = header;

    if (strcmp(part, "body") == 0)
        text = "The entire request, so anyone who captures a delivery can forge others.";
    else if (strcmp(part, "content") == 0)
        text = "All or most of the body, so confirm its contents with the provider's API before "
               "you move money or goods.";
    else if (strcmp(part, "time") == 0)
        text = "The time of sending, so anyone who captures a delivery can send it again.";
    else
        snprintf(header, sizeof(header),
                 "The header %s, which can be changed in a captured delivery.",
                 part + strlen("header:"));
    print_text(*next, text);
    *next = "";
}

static void print_unsigned_parts(const struct provider *p)
{
    const struct scheme *s = scheme_shown(p);
    const char *label = "Not signed:";

    if (p->preset->not_signed != NULL) {
        print_text(label, p->preset->not_signed);
        label = "";
        print_unsigned(&label, "time");
        return;
    }
    add_unsigned(s, print_unsigned, &label);
    if (strncmp(s->id[0].where, "header:", 7) == 0 && !scheme_signs(s, "{id}"))
        print_text(label, "A captured event could come again with a new id, so guard each effect "
                          "with a business key.");
}

static void print_event_time(const struct provider *p)
{
    const struct preset *preset = p->preset;
    char text[TEXT_MAX];

    if (endpoint(p)->event_time == NULL)
        return;
    if (preset->time_source != NULL)
        snprintf(text, sizeof(text), "%s, according to %s", endpoint(p)->event_time,
                 preset->time_source);
    else
        snprintf(text, sizeof(text), "%s (unconfirmed)", endpoint(p)->event_time);
    print_text("Event time:", text);
    if (preset->object_time == NULL)
        return;
    snprintf(text, sizeof(text), "%s, if order is a member of that object", preset->object_time);
    print_text("", text);
}

static void print_related(const struct provider *p)
{
    char text[TEXT_MAX];

    if (endpoint(p)->related == NULL) {
        print_text("Related:", p->preset != NULL && p->preset->order != NULL
                                   ? "Events about the same object of the provider's order"
                                   : "All events, so by default a forward sends one at a time");
        return;
    }
    snprintf(text, sizeof(text), "Events about %s.", p->preset->related_by);
    print_text("Related:", text);
    print_text("", "By default, a forward sends related events one at a time, and may send others "
                   "together. Events are related if they share a value at any of these paths, and "
                   "those without any share one line:");
    print_text("", endpoint(p)->related);
}

/* Prints a label, and a paragraph for each text. texts ends with NULL. */
static void print_texts(const char *label, const char *const *texts)
{
    for (int i = 0; texts[i] != NULL; i++)
        print_text(i == 0 ? label : "", texts[i]);
}

/* Appends a place as the keys id and type take it. */
static void write_place(const struct scheme_place *place, struct buf *out)
{
    if (place->types != NULL)
        buf_format(out, "for %s use ", place->types);
    buf_text(out, place->where);
}

static void print_places(const char *label, const struct scheme_place *places)
{
    SCOPED(buf) text = BUF(TEXT_MAX);

    for (int i = 0; i < SCHEME_PLACES && places[i].where != NULL; i++) {
        if (i > 0)
            buf_text(&text, "; otherwise ");
        write_place(&places[i], &text);
    }
    print_text(label, buf_failed(&text) ? NULL : text.data);
}

static void print_one(const struct provider *p)
{
    SCOPED(buf) section = BUF(TEXT_MAX), defaults = BUF(TEXT_MAX);

    printf("%s\n\n", p->preset->title);
    preset_section(p->preset, &section);
    fputs(buf_failed(&section) ? "" : section.data, stdout);
    putchar('\n');
    print_text("Setup:", p->preset->setup);
    print_text("Expects:", p->expects.data);
    describe_defaults(endpoint(p), &defaults);
    print_text("Defaults:", buf_failed(&defaults) ? NULL : defaults.data);
    print_places("Event id:", scheme_shown(p)->id);
    print_places("Type:", scheme_shown(p)->type);
    print_text("Recurring:", endpoint(p)->recurring);
    print_event_time(p);
    print_text("Order:", p->preset->order);
    print_related(p);
    print_text("Note:", p->preset->note);
    print_texts("Details:", p->preset->details);
    print_text("Forwarding:", p->preset->forward_advice);
    print_unsigned_parts(p);
    print_text("Signature:", evidence_texts[p->preset->evidence]);
    print_texts("Source:", p->preset->sources);
}

/* Adds a text, and releases it. */
static void add_buffer(struct jsonbuild to, const char *name, struct buf *text)
{
    if (buf_failed(text))
        buf_starve(to.out);
    jsonbuild_text(to, name, text->data);
    buf_release(text);
}

static void add_places(struct jsonbuild to, const char *name, const struct scheme_place *of)
{
    struct jsonbuild list = jsonbuild_array(to, name);
    struct buf rule = BUF(TEXT_MAX);

    for (int i = 0; i < SCHEME_PLACES && of[i].where != NULL; i++) {
        write_place(&of[i], &rule);
        add_buffer(list, NULL, &rule);
    }
}

/* Adds null unless seconds is positive. */
static void add_seconds(struct jsonbuild to, const char *name, int seconds)
{
    if (seconds > 0)
        jsonbuild_number(to, name, seconds);
    else
        jsonbuild_text(to, name, NULL);
}

static void add_retries(struct jsonbuild to, const struct conf_endpoint *e)
{
    if (e->retry.window == RETRY_UNKNOWN && !e->sends_once)
        jsonbuild_text(to, "repeats", NULL);
    else
        jsonbuild_bool(to, "repeats", !e->sends_once);
    if (e->retry.window == RETRY_NONE)
        jsonbuild_number(to, "retry_window", 0);
    else
        add_seconds(to, "retry_window", e->retry.window);
    jsonbuild_text(to, "retry_schedule", e->retry.schedule);
    jsonbuild_text(to, "retry_on", e->retry.on);
    jsonbuild_text(to, "retry_signature",
                   e->policy.tolerance > 0 ? retry_signature_name(e->retry.signature) : NULL);
    jsonbuild_bool(to, "retry_suspends", e->retry.suspends);
    jsonbuild_text(to, "mode", conf_mode_name(e->mode));
    add_seconds(to, "tolerance", e->policy.tolerance);
    jsonbuild_number(to, "outage_status", conf_failure_code(e, 503));
    jsonbuild_text(to, "recurring", e->recurring);
    add_places(to, "object", e->own.object);
    jsonbuild_text(to, "event_time", e->event_time);
    add_seconds(to, "duplicate_window", e->duplicate_window);
}

static void add_texts(struct jsonbuild to, const char *name, const char *const *texts)
{
    struct jsonbuild list = jsonbuild_array(to, name);

    for (int i = 0; texts[i] != NULL; i++)
        jsonbuild_text(list, NULL, texts[i]);
}

static void add_evidence(struct jsonbuild to, const struct preset *preset)
{
    jsonbuild_bool(to, "payments", preset->payments);
    jsonbuild_text(to, "evidence", preset_evidence_name(preset->evidence));
    jsonbuild_text(to, "source", preset->sources[0]);
    jsonbuild_text(to, "event_time_source", preset->time_source);
    add_texts(to, "sources", preset->sources);
}

static void add_provider(struct jsonbuild all, const struct provider *p)
{
    struct jsonbuild to = jsonbuild_object(all, NULL), parts;
    struct buf section = BUF(TEXT_MAX);

    jsonbuild_text(to, "provider", p->preset->name);
    jsonbuild_text(to, "title", p->preset->title);
    jsonbuild_text(to, "signature", scheme_shown(p)->signature);
    add_places(to, "id", scheme_shown(p)->id);
    add_places(to, "previous_id", endpoint(p)->own.older_id);
    add_places(to, "type", scheme_shown(p)->type);
    add_retries(to, endpoint(p));
    parts = jsonbuild_array(to, "unsigned");
    add_unsigned(scheme_shown(p), add_json, &parts);
    jsonbuild_text(to, "wants", p->expects.data);
    jsonbuild_text(to, "setup", p->preset->setup);
    jsonbuild_text(to, "note", p->preset->note);
    add_texts(to, "details", p->preset->details);
    jsonbuild_text(to, "order", p->preset->order);
    jsonbuild_text(to, "related", endpoint(p)->related);
    jsonbuild_text(to, "forward_advice", p->preset->forward_advice);
    preset_section(p->preset, &section);
    add_buffer(to, "section", &section);
    add_evidence(to, p->preset);
}

static enum status print_providers_json(const struct provider *providers, int count)
{
    struct buf json = {};
    struct jsonbuild all = jsonbuild_new_array(&json);

    for (int i = 0; i < count; i++)
        add_provider(all, &providers[i]);
    return print_json(&json, JSON_C_TO_STRING_PRETTY);
}

static const char template_head[] =
    "# An endpoint for a provider without a preset. Replace the words in capitals, and enable\n"
    "# the commented keys that apply. See Custom providers in hookonce.conf(5).\n"
    "[endpoint NAME]\n"
    "path = /webhooks/NAME\n"
    "provider = hmac\n"
    "# The provider's name in receipts and handler bindings.\n"
    "sender = NAME\n"
    "secret = file:/etc/hookonce.NAME.secret\n";

/* Prints the template for a custom provider. */
static enum status print_template(bool json)
{
    SCOPED(buf) section = BUF(INT32_MAX);
    struct buf text = {};
    struct jsonbuild provider;

    buf_format(&section, "%s%s", template_head, preset_custom.yours);
    TRY(buf_status(&section, ST_NOMEM));
    if (!json) {
        fputs(section.data, stdout);
        return ST_OK;
    }
    provider = jsonbuild_object(jsonbuild_new_array(&text), NULL);
    jsonbuild_text(provider, "provider", "hmac");
    jsonbuild_text(provider, "section", section.data);
    return print_json(&text, JSON_C_TO_STRING_PLAIN);
}

/* Reads the named provider, or without a name all providers. */
static enum status read_providers(const struct command *c, struct provider *providers, int *count)
{
    const struct preset *preset = c->count == 0 ? preset_at(0) : preset_find(c->args[0]);
    char error[CONF_ERROR_MAX];
    enum status status;

    if (preset == NULL)
        return names_unknown_provider(c->args[0]);
    for (size_t n = 0; preset != NULL && n < SHOWN_MAX; preset = preset_at(++n)) {
        providers[*count].preset = preset;
        status = conf_provider(preset, &providers[(*count)++].conf, error);
        if (status != ST_OK)
            return cmd_fail(status, "%s", error);
        providers[n].expects = BUF(TEXT_MAX);
        describe(endpoint(&providers[n]), &providers[n].expects);
        if (buf_failed(&providers[n].expects))
            return cmd_fail(ST_NOMEM, "out of memory");
        if (c->count > 0)
            break;
    }
    return ST_OK;
}

static enum status print_providers(const struct provider *providers, int count, bool json)
{
    if (json)
        return print_providers_json(providers, count);
    if (count == 1)
        print_one(&providers[0]);
    else
        print_table(providers, count);
    return ST_OK;
}

static enum status providers_list(struct command *c)
{
    struct provider providers[SHOWN_MAX] = {0};
    int count = 0;
    enum status status;

    if (c->count > 0 && preset_same(c->args[0], "hmac"))
        return print_template(c->json);
    status = read_providers(c, providers, &count);
    if (status == ST_OK)
        status = print_providers(providers, count, c->json);
    for (int i = 0; i < count; i++) {
        conf_free(providers[i].conf);
        buf_release(&providers[i].expects);
    }
    return status;
}

static enum status providers_check(struct command *c)
{
    return c->count <= 1
               ? ST_OK
               : cmd_fail(ST_USAGE, "providers takes one name: see hookonce providers --help");
}

const struct cmd cmd_providers = {
    .name = "providers",
    .args = "[NAME]",
    .summary = "list supported providers, or show how to set one up",
    .text = "With NAME, prints a configuration section, the setup steps at the provider, the\n"
            "response it expects, its retries, the defaults that follow from them, where\n"
            "an event's id and type come from, which events are related, what its signature\n"
            "does not cover, and what the signature was checked against. The name hmac\n"
            "prints a commented template for any other provider.",
    .needs = CMD_JSON,
    .check = providers_check,
    .run = providers_list,
};
