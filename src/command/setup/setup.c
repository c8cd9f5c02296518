#include "setup.h"

#include "cli/cmd.h"
#include "outbox/sink_pool.h"

#include <pwd.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/wait.h>
#include <unistd.h>

static void print_marked(const char *mark, const char *format, va_list args) PRINTF_LIKE(2, 0);

static void print_marked(const char *mark, const char *format, va_list args)
{
    printf("%-14s", mark);
    vprintf(format, args);
    putchar('\n');
    fflush(stdout);
}

void setup_report(const char *mark, const char *format, ...)
{
    va_list args;

    va_start(args, format);
    print_marked(mark, format, args);
    va_end(args);
}

void setup_created(const struct setup *s, const char *format, ...)
{
    va_list args;

    va_start(args, format);
    print_marked(s->dry ? "would create" : "created", format, args);
    va_end(args);
}

void setup_changed(const struct setup *s, const char *format, ...)
{
    va_list args;

    va_start(args, format);
    print_marked(s->dry ? "would change" : "changed", format, args);
    va_end(args);
}

void setup_kept(const char *format, ...)
{
    va_list args;

    va_start(args, format);
    print_marked("exists", format, args);
    va_end(args);
}

void setup_found(const struct setup *s, const char *format, ...)
{
    va_list args;

    if (s->repeats)
        return;
    va_start(args, format);
    print_marked("exists", format, args);
    va_end(args);
}

void setup_step(int *steps, const char *format, ...)
{
    va_list args;

    if (*steps == 0)
        puts("\nNext steps:");
    printf("%d. ", ++*steps);
    va_start(args, format);
    vprintf(format, args);
    va_end(args);
    putchar('\n');
}

/* GCC's analyzer takes the child's standard streams for leaks. */
#pragma GCC diagnostic push
#if __GNUC__ >= 13
#pragma GCC diagnostic ignored "-Wanalyzer-fd-leak"
#endif
/* After su without a dash, the PATH lacks /usr/sbin. */
static enum status run_into(const char *const *argv, int output, int errors)
{
    char in_sbin[CONF_PATH_MAX];
    pid_t pid = fork();
    int code;

    if (pid == 0) {
        if (dup2(output, STDOUT_FILENO) < 0 || dup2(errors, STDERR_FILENO) < 0)
            _exit(127);
        execvp(argv[0], (char *const *)argv);
        snprintf(in_sbin, sizeof(in_sbin), "/usr/sbin/%s", argv[0]);
        execv(in_sbin, (char *const *)argv);
        _exit(127);
    }
    return pid > 0 && waitpid(pid, &code, 0) == pid && WIFEXITED(code) && WEXITSTATUS(code) == 0
               ? ST_OK
               : ST_REFUSED;
}
#pragma GCC diagnostic pop

enum status setup_run_program(const char *const *argv)
{
    return run_into(argv, STDOUT_FILENO, STDERR_FILENO);
}

/* Prints doctor's output without the checks that have passed, and returns their number. */
static int print_open_checks(FILE *output)
{
    char *line = NULL;
    size_t room = 0;
    int passed = 0;

    rewind(output);
    while (getline(&line, &room, output) > 0) {
        if (strncmp(line, "ok ", strlen("ok ")) == 0)
            passed++;
        else
            fputs(line, stdout);
    }
    free(line);
    return passed;
}

enum status setup_run_doctor(const struct setup *s)
{
    const char *const argv[] = {"/proc/self/exe", "doctor", "--config", s->conf, NULL};
    FILE *output = s->repeats ? tmpfile() : NULL;
    enum status status;
    int passed;

    putchar('\n');
    fflush(stdout);
    if (output == NULL)
        return setup_run_program(argv);
    status = run_into(argv, fileno(output), fileno(output));
    passed = print_open_checks(output);
    fclose(output);
    if (status == ST_OK)
        printf("%-7s %-14s %d checks passed\n", "ok", "doctor", passed);
    return status;
}

/* The user of a further configuration must not share the keys in that home. */
bool setup_is_service_user(const struct setup *s)
{
    return s->root && (!s->named || strcmp(s->user, "hookonce") == 0);
}

enum status setup_user(const struct setup *s)
{
    const char *const argv[] = {"useradd",
                                "--system",
                                "--user-group",
                                "--no-create-home",
                                "--home-dir",
                                setup_is_service_user(s) ? SINK_SERVICE_HOME : "/nonexistent",
                                "--shell",
                                "/usr/sbin/nologin",
                                "--",
                                s->user,
                                NULL};

    if (getpwnam(s->user) != NULL) {
        setup_found(s, "the user %s", s->user);
        return ST_OK;
    }
    if (!s->dry && setup_run_program(argv) != ST_OK)
        return cmd_fail(ST_REFUSED, "could not create the user %s: run useradd --system %s",
                        s->user, s->user);
    setup_created(s, "the user %s", s->user);
    return ST_OK;
}
