/* hookonce: the operator's program, a table of sub-commands. */
#include "admin/schema.h"
#include "cli/as_user.h"
#include "cli/cmd.h"
#include "cli/completion.h"
#include "cli/names.h"
#include "cli/secret_arguments.h"
#include "common/confine.h"
#include "common/log.h"
#include "common/version.h"

#include <errno.h>
#include <locale.h>
#include <poll.h>
#include <signal.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

static const struct cmd cmd_help_row, cmd_completion_row;

/* In the order of help --all and of the manual. */
static const struct cmd *const commands[] = {
    &cmd_serve,    &cmd_setup,       &cmd_migrate,  &cmd_providers,      &cmd_config,
    &cmd_doctor,   &cmd_worker,      &cmd_dispatch, &cmd_status,         &cmd_causes,
    &cmd_alerts,   &cmd_rejected,    &cmd_page,     &cmd_list,           &cmd_find,
    &cmd_tail,     &cmd_export,      &cmd_show,     &cmd_preview,        &cmd_retry,
    &cmd_skip,     &cmd_pause,       &cmd_resume,   &cmd_forward,        &cmd_review,
    &cmd_variants, &cmd_outbox,      &cmd_log,      &cmd_handlers,       &cmd_reconcile,
    &cmd_purge,    &cmd_erase,       &cmd_backup,   &cmd_sign,           &cmd_send,
    &cmd_trigger,  &cmd_check_route, &cmd_selftest, &cmd_completion_row, &cmd_help_row,
};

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

/* Prints no line feed after the summary. */
static void list_command(FILE *to, const struct cmd *cmd, const struct heading *headings)
{
    for (; headings->first != NULL; headings++) {
        if (headings->first == cmd)
            fprintf(to, "\n%s:\n", headings->title);
    }
    fprintf(to, "  %-12s%s", cmd->name, cmd->summary);
}

static void usage(FILE *to)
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

/* Returns the command, or says which command may have been meant. */
static const struct cmd *find_command(const char *name)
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
            usage(stdout);
        return ST_OK;
    }
    requested = find_command(c->args[0]);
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

static void print_version(void)
{
    printf("hookonce " HOOKONCE_VERSION "\nschema version %d\n",
           migrations[migrations_count - 1].version);
#ifdef HOOKONCE_BUNDLED /* defined by make dist */
    fputs(HOOKONCE_BUNDLED, stdout);
#endif
}

/* Returns whether the reader of standard output, such as a pager or head, has exited. That is no
 * failure. */
static bool reader_left(void)
{
    struct pollfd out = {.fd = STDOUT_FILENO, .events = POLLOUT};

    return poll(&out, 1, 0) > 0 && (out.revents & POLLERR) != 0;
}

int main(int argc, char **argv)
{
    const struct cmd *cmd;
    const char *name;
    enum status status;

    disable_core_dumps();
    if (!secret_arguments_hide(argv))
        return status_exit(cmd_fail(ST_NOMEM, "out of memory"));
    log_rotate_stderr();
    signal(SIGPIPE, SIG_IGN);
    /* Not the user's locale: in a Turkish one, I is not the capital of i, and header names would
     * not match. libcurl needs UTF-8 for international host names. */
    setlocale(LC_CTYPE, "C.UTF-8");
    as_user_init(argv);
    name = argc > 1 ? argv[1] : "";
    if (strcmp(name, "--help") == 0 || strcmp(name, "-h") == 0)
        name = "help";
    if (strcmp(name, "--version") == 0 || strcmp(name, "-V") == 0 || strcmp(name, "version") == 0) {
        print_version();
        return status_exit(ST_OK);
    }
    if (name[0] == '\0')
        usage(stderr);
    cmd = name[0] == '\0' ? NULL : find_command(name);
    if (cmd == NULL)
        return status_exit(ST_USAGE);
    status = cmd_main(cmd, argc - 1, argv + 1);
    if ((fflush(stdout) != 0 || ferror(stdout) != 0) && status == ST_OK && !reader_left())
        status = cmd_fail(ST_IO, "standard output: %s", strerror(errno));
    return status_exit(status);
}
