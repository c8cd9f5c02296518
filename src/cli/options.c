/* A command's table of options: their help and their values. */
#include "options.h"

#include "cli/moment.h"
#include "cli/names.h"
#include "common/clock.h"

#include <ctype.h>
#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

/* The common options. A command's CMD_ flags decide which ones it has. In struct command, their
 * values follow those of the command's own options. */
enum { SINCE, UNTIL, CONFIG, DATABASE, LIMIT, PAGE, JSON, YES, DRY_RUN, COMMON };
_Static_assert(COMMON <= CMD_COMMON_MAX, "struct command has no place for them");
static const struct {
    unsigned needs; /* a command with any of these flags has the option */
    struct cmd_option option;
} common[COMMON] = {
    [SINCE] = {CMD_PERIOD,
               {"since", "TIME", "start time: 2h, 30d, yesterday, 2026-12-01, 17:05", CMD_MOMENT}},
    [UNTIL] = {CMD_PERIOD, {"until", "TIME", "end time (exclusive)", CMD_MOMENT}},
    [CONFIG] = {CMD_CONFIG | CMD_CONF | CMD_URL | CMD_DB,
                {"config", "FILE", "configuration file to read", .harmless = true}},
    [DATABASE] = {CMD_URL,
                  {"database", "URL", "connection string (default: from the configuration)",
                   .harmless = true}},
    [LIMIT] = {CMD_PAGES,
               {"limit", "N", "rows per page", CMD_NUMBER, "50", 1, 10000, .letter = 'n'}},
    [PAGE] = {CMD_PAGES, {"page", "N", "page number", CMD_NUMBER, "1", 1, 100000}},
    [JSON] = {CMD_JSON, {"json", NULL, "print a JSON array", .harmless = true}},
    [YES] = {CMD_YES,
             {"yes", NULL, "do not ask for confirmation", .letter = 'y', .harmless = true}},
    [DRY_RUN] = {CMD_DRY, {"dry-run", NULL, "show what would change, and change nothing"}},
};

void cmd_options(const struct cmd *cmd, const struct cmd_option *options[CMD_ALL])
{
    for (int i = 0; i < CMD_ALL; i++)
        options[i] = NULL;
    for (int i = 0; cmd->options != NULL && cmd->options[i].name != NULL; i++)
        options[i] = &cmd->options[i];
    for (int i = 0; i < COMMON; i++) {
        if ((common[i].needs & cmd->needs) != 0)
            options[CMD_OPTIONS_MAX + i] = &common[i].option;
    }
}

const struct cmd *cmd_subcommand(const struct cmd *cmd, int n)
{
    return cmd->subcommands == NULL ? NULL : cmd->subcommands[n];
}

const char *cmd_verb(const struct cmd *subcommand)
{
    return subcommand->name + strcspn(subcommand->name, " ") + 1;
}

const struct cmd *cmd_find_verb(const struct cmd *cmd, const char *verb)
{
    const struct cmd *sub;

    for (int i = 0; (sub = cmd_subcommand(cmd, i)) != NULL; i++) {
        if (strcmp(cmd_verb(sub), verb) == 0 || names_is_alias(sub, verb))
            return sub;
    }
    return cmd;
}

bool cmd_is_action(const struct cmd *cmd)
{
    return (cmd->needs & (CMD_ACTION | CMD_DRY)) != 0;
}

bool cmd_may_ignore(const struct cmd *cmd, const struct cmd_option *o)
{
    return o->harmless || !cmd_is_action(cmd);
}

const char *cmd_option_name(const struct cmd_option *o)
{
    return o->newer != NULL ? o->newer : o->name;
}

static void explain_option(const struct cmd_option *o)
{
    char left[64];

    snprintf(left, sizeof(left), "--%s%s%s", cmd_option_name(o), o->arg != NULL ? " " : "",
             o->arg != NULL ? o->arg : "");
    printf("  %-20s %s", left, o->help);
    printf(o->usual != NULL ? " (default: %s)\n" : "\n", o->usual);
    if (o->letter != '\0')
        printf("%25salias: -%c\n", "", o->letter);
    if (o->also != NULL)
        printf("%25salias: --%s\n", "", o->also);
    if (o->newer != NULL)
        printf("%25salias: --%s\n", "", o->name);
}

static void explain_states(const char *known)
{
    char labels[STATES_MAX];

    states_labels(known, labels);
    for (const char *at = labels; *at != '\0'; at += strspn(at, ", ")) {
        int len = (int)strcspn(at, ",");

        printf("%25s%.*s\n", "", len, at);
        at += len;
    }
}

void cmd_help(const struct cmd *cmd)
{
    const struct cmd_option *options[CMD_ALL];
    bool any = false, is_subcommand = strchr(cmd->name, ' ') != NULL;

    cmd_options(cmd, options);
    for (int i = 0; i < CMD_ALL; i++)
        any = any || options[i] != NULL;
    printf("usage: hookonce %s%s%s%s\n\n%c%s.\n", cmd->name, any ? " [OPTIONS]" : "",
           cmd->args != NULL && cmd->args[0] != '\0' ? " " : "", cmd->args != NULL ? cmd->args : "",
           toupper((unsigned char)cmd->summary[0]), cmd->summary + 1);
    if (cmd->text != NULL)
        printf("%s\n", cmd->text);
    if (cmd->also != NULL)
        printf("Alias: %s\n", cmd->also);
    if (any)
        puts("");
    for (int i = 0; i < CMD_ALL; i++) {
        if (options[i] != NULL)
            explain_option(options[i]);
        if (options[i] != NULL && options[i]->kind == CMD_WORD && !is_subcommand)
            explain_states(options[i]->words);
    }
    for (int i = 0; cmd_subcommand(cmd, i) != NULL; i++) {
        puts("");
        cmd_help(cmd_subcommand(cmd, i));
    }
}

/* Reads words, separated by commas or spaces, into c->words, separated by spaces. */
static enum status read_words(struct command *c, const struct cmd_option *o, const char **text)
{
    const char *unknown = states_parse(o->words, *text, c->words);
    char labels[STATES_MAX];

    states_labels(o->words, labels);
    if (unknown != NULL)
        return cmd_fail(ST_USAGE, "unknown %s %.*s: use one or more of %s", o->name,
                        (int)strcspn(unknown, ", "), unknown, labels);
    if (c->words[0] == '\0')
        return cmd_fail(ST_USAGE, "--%s needs one or more of %s", o->name, labels);
    *text = c->words;
    return ST_OK;
}

static enum status read_moment(struct command *c, const struct cmd_option *o, const char *text,
                               int64_t *seconds)
{
    int64_t time;
    const char *wrong = moment_parse(text, clock_wall(), &time);

    if (wrong != NULL)
        return cmd_fail(ST_USAGE, "--%s %s", cmd_option_name(o), wrong);
    *seconds = time / EVENTS_SECOND;
    if (o == &common[SINCE].option)
        c->since_us = time;
    if (o == &common[UNTIL].option)
        c->until_us = time;
    return ST_OK;
}

/* Reads an option's text, or the default, by the option's kind. */
static enum status read_value(struct command *c, const struct cmd_option *o, const char **value,
                              int64_t *number)
{
    const char *text = *value != NULL ? *value : o->usual;
    char option[64];
    long read = 0;
    enum status status = ST_OK;

    snprintf(option, sizeof(option), "--%s", cmd_option_name(o));
    if (text == NULL)
        return ST_OK;
    if (o->kind == CMD_WORD) {
        *value = text;
        return read_words(c, o, value);
    }
    if (o->kind == CMD_MOMENT)
        return read_moment(c, o, text, number);
    if (o->kind == CMD_NUMBER)
        status = cmd_number(text, option, o->low, o->high, &read);
    else if ((o->kind == CMD_TIME || o->kind == CMD_SECONDS) && !conf_time(text, &read))
        status = cmd_fail(
            ST_USAGE,
            "%s needs a time such as 200ms, 50s, 5m, 3h or 30d, and of at most " CONF_TIME_LIMIT,
            option);
    if (o->kind == CMD_SECONDS)
        read = read <= 1000 ? 1 : (read + 999) / 1000;
    *number = read;
    return status;
}

/* Sets the period from --since and --until. */
static enum status read_period(struct command *c, const char *since, const char *until)
{
    const int64_t *number = c->number + CMD_OPTIONS_MAX;
    char from[EVENTS_TIME_MAX], to[EVENTS_TIME_MAX];

    c->since = number[SINCE];
    c->until = number[UNTIL];
    snprintf(c->period_text, sizeof(c->period_text), "[%s,%s)",
             events_format_time(c->since_us, from), events_format_time(c->until_us, to));
    c->period = c->since != 0 || c->until != 0 ? c->period_text : NULL;
    if (since != NULL && until != NULL && c->until_us < c->since_us)
        return cmd_fail(ST_USAGE, "--until %s is before --since %s", until, since);
    return ST_OK;
}

enum status options_read(struct command *c, const struct cmd_option *const *options)
{
    const char *const *value = c->value + CMD_OPTIONS_MAX;
    const int64_t *number = c->number + CMD_OPTIONS_MAX;

    for (int i = 0; i < CMD_ALL; i++) {
        if (options[i] != NULL)
            TRY(read_value(c, options[i], &c->value[i], &c->number[i]));
    }
    c->config = value[CONFIG];
    c->url = value[DATABASE];
    c->limit = (int)number[LIMIT];
    c->offset = (int)(number[LIMIT] * (number[PAGE] - 1));
    c->json = value[JSON] != NULL;
    c->yes = value[YES] != NULL;
    c->dry_run = value[DRY_RUN] != NULL;
    return read_period(c, value[SINCE], value[UNTIL]);
}

enum status cmd_number(const char *text, const char *option, long low, long high, long *out)
{
    char *end;
    long value;

    if (text == NULL)
        return ST_OK;
    errno = 0;
    value = strtol(text, &end, 10);
    if (text[0] < '0' || text[0] > '9' || *end != '\0' || errno != 0 || value < low || value > high)
        return cmd_fail(ST_USAGE, "%s needs an integer from %ld to %ld", option, low, high);
    *out = value;
    return ST_OK;
}
