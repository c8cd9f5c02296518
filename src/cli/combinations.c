/* Warns about options that have no effect in combination with the rest of the command line. */
#include "common/text.h"
#include "options.h"

#include <string.h>

/* Lists are separated by spaces. */
static const struct combination {
    const char *commands;
    const char *ignored;
    const char *with, *without; /* an option that is given, and one that is not; may be NULL */
} combinations[] = {
    {"sign send selftest", "provider", .without = "secret"},
    {"sign send selftest trigger", "endpoint config", .with = "secret", .without = "print"},
    {"send", "endpoint", .with = "sink"},
    {"trigger", "url secret endpoint config", .with = "print"},
    {"retry", "ignored", .with = "processed"},
    {"retry", "config", .with = "database", .without = "ignored"},
};

const char *options_value(const struct command *c, const char *name)
{
    const struct cmd_option *options[CMD_ALL];

    cmd_options(c->cmd, options);
    for (int i = 0; i < CMD_ALL; i++) {
        if (c->value[i] != NULL && strcmp(options[i]->name, name) == 0)
            return c->value[i];
    }
    return NULL;
}

static bool is_given(const struct command *c, const char *name)
{
    return options_value(c, name) != NULL;
}

void cmd_ignored(const struct command *c, const char *names, const char *when)
{
    const struct cmd_option *options[CMD_ALL];

    cmd_options(c->cmd, options);
    for (int i = 0; i < CMD_ALL; i++) {
        if (c->value[i] != NULL && text_has_word(names, options[i]->name))
            (void)cmd_fail(ST_OK, "--%s is ignored %s", options[i]->name, when);
    }
}

void options_warn_combinations(const struct command *c)
{
    char when[64];

    for (size_t i = 0; i < ARRAY_LEN(combinations); i++) {
        const struct combination *rule = &combinations[i];

        if (!text_has_word(rule->commands, c->cmd->name) ||
            (rule->with != NULL && !is_given(c, rule->with)) ||
            (rule->without != NULL && is_given(c, rule->without)))
            continue;
        snprintf(when, sizeof(when), rule->with != NULL ? "with --%s" : "without --%s",
                 rule->with != NULL ? rule->with : rule->without);
        cmd_ignored(c, rule->ignored, when);
    }
    if ((c->cmd->needs & (CMD_CONFIG | CMD_CONF)) == 0 && is_given(c, "database"))
        cmd_ignored(c, "config", "with --database");
}
