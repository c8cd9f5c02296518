/* Prints the tables of commands, keys and findings as JSON, for reference.py. */
#include "../../src/conf/conf_keys.h"
#include "admin/findings.h"
#include "command/commands.h"
#include "common/jsonbuild.h"

static void add_option(struct jsonbuild options, const struct cmd_option *o, bool is_common)
{
    struct jsonbuild row = jsonbuild_object(options, NULL), aliases;

    jsonbuild_text(row, "name", cmd_option_name(o));
    jsonbuild_text(row, "argument", o->arg);
    jsonbuild_text(row, "default", o->usual);
    jsonbuild_bool(row, "is_common", is_common);
    if (o->kind == CMD_NUMBER) {
        jsonbuild_number(row, "min", o->low);
        jsonbuild_number(row, "max", o->high);
    }
    aliases = jsonbuild_array(row, "aliases");
    if (o->letter != '\0')
        jsonbuild_bytes(aliases, NULL, &o->letter, 1);
    if (o->also != NULL)
        jsonbuild_text(aliases, NULL, o->also);
    if (o->newer != NULL)
        jsonbuild_text(aliases, NULL, o->name);
}

static void add_form(struct jsonbuild forms, const struct cmd *cmd)
{
    const struct cmd_option *options[CMD_ALL];
    struct jsonbuild row = jsonbuild_object(forms, NULL), list;

    jsonbuild_text(row, "name", cmd->name);
    jsonbuild_text(row, "arguments", cmd->args);
    list = jsonbuild_array(row, "options");
    cmd_options(cmd, options);
    for (int i = 0; i < CMD_ALL; i++) {
        if (options[i] != NULL)
            add_option(list, options[i], i >= CMD_OPTIONS_MAX);
    }
}

static void add_command(struct jsonbuild list, const struct cmd *cmd)
{
    struct jsonbuild row = jsonbuild_object(list, NULL), forms;

    jsonbuild_text(row, "name", cmd->name);
    jsonbuild_text(row, "heading", commands_heading_above(cmd));
    forms = jsonbuild_array(row, "forms");
    add_form(forms, cmd);
    for (int i = 0; cmd_subcommand(cmd, i) != NULL; i++)
        add_form(forms, cmd_subcommand(cmd, i));
}

static void add_key(struct jsonbuild keys, const struct conf_key *key)
{
    static const char *const sections[] = {[CONF_GLOBAL] = "global",
                                           [CONF_ENDPOINT] = "endpoint",
                                           [CONF_SINK] = "sink",
                                           [CONF_ALERTS] = "alerts"};
    static const char *const types[CONF_SECRETS + 1] = {
        [CONF_SWITCH] = "switch",   [CONF_TIME] = "time",
        [CONF_SECONDS] = "seconds", [CONF_RETENTION] = "retention",
        [CONF_NUMBER] = "number",   [CONF_SIZE] = "size",
        [CONF_WORD] = "word"};
    struct jsonbuild row = jsonbuild_object(keys, NULL), words;

    jsonbuild_text(row, "section", sections[key->section]);
    jsonbuild_text(row, "name", key->name);
    jsonbuild_text(row, "type", types[key->type]);
    jsonbuild_text(row, "default",
                   key->default_text != NULL ? key->default_text : key->default_value);
    jsonbuild_text(row, "alias", key->alias);
    jsonbuild_number(row, "min", key->min);
    jsonbuild_number(row, "max", key->max);
    words = jsonbuild_array(row, "words");
    for (const struct conf_word *word = key->words; word != NULL && word->word != NULL; word++) {
        struct jsonbuild pair = jsonbuild_array(words, NULL);

        jsonbuild_text(pair, NULL, word->word);
        jsonbuild_number(pair, NULL, word->value);
    }
}

int main(void)
{
    SCOPED(buf) json = {0};
    struct jsonbuild tables = jsonbuild_new_object(&json), list;

    list = jsonbuild_array(tables, "commands");
    for (size_t i = 0; i < commands_count; i++)
        add_command(list, commands[i]);
    list = jsonbuild_array(tables, "keys");
    for (size_t i = 0; conf_key_at(i) != NULL; i++)
        add_key(list, conf_key_at(i));
    list = jsonbuild_object(tables, "findings");
    for (int i = 0; i < FINDING_CODES; i++)
        jsonbuild_text(list, finding_kinds[i].code, finding_kinds[i].advice);
    return buf_failed(&json) || puts(json.data) == EOF;
}
