/* The table of commands, and the two commands that describe it: help and completion. */
#include "command/commands.h"

#include "cli/completion.h"
#include "cli/names.h"

static const struct cmd cmd_help_row, cmd_completion_row;

const struct cmd *const commands[] = {
    &cmd_serve,    &cmd_setup,    &cmd_migrate,     &cmd_providers, &cmd_config,
    &cmd_doctor,   &cmd_worker,   &cmd_dispatch,    &cmd_status,    &cmd_causes,
    &cmd_alerts,   &cmd_rejected, &cmd_page,        &cmd_list,      &cmd_find,
    &cmd_tail,     &cmd_export,   &cmd_show,        &cmd_preview,   &cmd_retry,
    &cmd_skip,     &cmd_pause,    &cmd_resume,      &cmd_forward,   &cmd_review,
    &cmd_variants, &cmd_outbox,   &cmd_log,         &cmd_handlers,  &cmd_reconcile,
    &cmd_purge,    &cmd_erase,    &cmd_rotate,      &cmd_backup,    &cmd_sign,
    &cmd_send,     &cmd_trigger,  &cmd_check_route, &cmd_selftest,  &cmd_completion_row,
    &cmd_help_row,
};
const size_t commands_count = ARRAY_LEN(commands);

/* The commands of the short help, which must fit a screen of 24 lines. */
static const struct cmd *const main_commands[] = {
    &cmd_serve,  &cmd_trigger, &cmd_check_route, &cmd_setup, &cmd_doctor,
    &cmd_status, &cmd_causes,  &cmd_list,        &cmd_show,  &cmd_retry,
};

/* A heading in a list of commands, and the first command under it. Each table ends with {0}. */
struct heading {
    const struct cmd *first;
    const char *title;
};

static const struct heading main_headings[] = {
    {&cmd_serve, "Try"}, {&cmd_setup, "Install"}, {&cmd_status, "Operate"}, {0}};

static const struct heading all_headings[] = {
    {&cmd_serve, "Installation"},  {&cmd_worker, "Processing"},
    {&cmd_status, "Monitoring"},   {&cmd_list, "Events and messages"},
    {&cmd_log, "Administration"},  {&cmd_sign, "Testing"},
    {&cmd_completion_row, "Help"}, {0},
};

static const char title[] = "hookonce: a transactional webhook inbox on PostgreSQL\n\n"
                            "usage: hookonce COMMAND [OPTIONS]\n";

static const char *heading_above(const struct cmd *cmd, const struct heading *headings)
{
    while (headings->first != NULL && headings->first != cmd)
        headings++;
    return headings->title;
}

const char *commands_heading_above(const struct cmd *cmd)
{
    return heading_above(cmd, all_headings);
}

/* Prints no line feed after the summary. */
static void list_command(FILE *to, const struct cmd *cmd, const struct heading *headings)
{
    const char *heading = heading_above(cmd, headings);

    if (heading != NULL)
        fprintf(to, "\n%s:\n", heading);
    fprintf(to, "  %-12s%s", cmd->name, cmd->summary);
}

void commands_print_usage(FILE *to)
{
    fputs(title, to);
    for (size_t i = 0; i < ARRAY_LEN(main_commands); i++) {
        list_command(to, main_commands[i], main_headings);
        fputc('\n', to);
    }
    fputs("\nSee hookonce COMMAND --help for options, and hookonce help --all for all\n"
          "commands and the guides.\n",
          to);
}

static void list_all_commands(void)
{
    fputs(title, stdout);
    for (size_t i = 0; i < ARRAY_LEN(commands); i++) {
        list_command(stdout, commands[i], all_headings);
        printf(commands[i]->also != NULL ? " (alias: %s)\n" : "\n", commands[i]->also);
    }
    fputs("\nSee hookonce COMMAND --help for options, and man hookonce for the reference.\n"
          "Exit codes: 0 success, 1 failure, 2 usage, 3 configuration, 4 database.\n"
          "The guides are in share/doc/hookonce/guides, under /usr or your installation\n"
          "prefix. README.md there is their index.\n",
          stdout);
}

const struct cmd *commands_find(const char *name)
{
    const struct cmd *near, *cmd = names_find(commands, ARRAY_LEN(commands), name, &near);

    if (cmd == NULL && near != NULL)
        (void)cmd_fail(ST_USAGE, "unknown command %s: did you mean %s?", name, near->name);
    else if (cmd == NULL)
        (void)cmd_fail(ST_USAGE, "unknown command %s: see hookonce help --all", name);
    return cmd;
}

enum { ALL };
static const struct cmd_option help_options[] = {[ALL] = {"all", NULL, "list every command"}, {0}};

static enum status help(struct command *c)
{
    const struct cmd *requested;

    if (c->count == 0) {
        if (c->value[ALL] != NULL)
            list_all_commands();
        else
            commands_print_usage(stdout);
        return ST_OK;
    }
    requested = commands_find(c->args[0]);
    if (requested == NULL)
        return ST_USAGE;
    cmd_help(c->count > 1 ? cmd_find_verb(requested, c->args[1]) : requested);
    return ST_OK;
}

static enum status complete_run(struct command *c UNUSED)
{
    completion_print(commands, ARRAY_LEN(commands));
    return ST_OK;
}

static const struct cmd cmd_completion_row = {
    .name = "completion",
    .summary = "print the bash completion script",
    .text = "The script is installed with hookonce. To load it in the current shell:\n"
            "  source <(hookonce completion)",
    .run = complete_run,
};

static const struct cmd cmd_help_row = {.name = "help",
                                        .args = "[COMMAND]",
                                        .summary = "list the main commands, or describe one",
                                        .options = help_options,
                                        .run = help};
