/* hookonce: the operator's program, which runs one of the commands. */
#include "admin/schema.h"
#include "cli/as_user.h"
#include "cli/cmd.h"
#include "cli/secret_arguments.h"
#include "command/commands.h"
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
        commands_print_usage(stderr);
    cmd = name[0] == '\0' ? NULL : commands_find(name);
    if (cmd == NULL)
        return status_exit(ST_USAGE);
    status = cmd_main(cmd, argc - 1, argv + 1);
    if ((fflush(stdout) != 0 || ferror(stdout) != 0) && status == ST_OK && !reader_left())
        status = cmd_fail(ST_IO, "standard output: %s", strerror(errno));
    return status_exit(status);
}
