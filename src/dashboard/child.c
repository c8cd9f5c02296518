#include "child.h"

#include "common/clock.h"
#include "common/log.h"

#include <errno.h>
#include <fcntl.h>
#include <poll.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/wait.h>
#include <unistd.h>

enum { OUTPUT_MAX = 1 << 20 };

void child_add(struct child *child, const char *arg)
{
    if (child->count < CHILD_ARGS_MAX)
        child->args[child->count] = arg;
    child->count++;
}

/* Looks up a variable of the request, and copies it into the environment. */
static const char *export_variable(void *page, const char *name)
{
    const char *value = http_param(((const struct page *)page)->request, name);

    if (value != NULL && value[0] != '\0' && setenv(name, value, 1) != 0)
        _exit(status_exit(ST_NOMEM)); /* the process's own value may name another database */
    return value;
}

/* Exports the user, and every variable that the configuration reads. The dashboard itself loads no
 * secrets, so the configuration is read again with them; the command reports any error. */
static void export_request(struct page *p)
{
    const struct conf_lookup lookup = {export_variable, p, CONF_ALL_SECRETS};
    char error[CONF_ERROR_MAX];
    SCOPED(conf) *conf = NULL;

    setenv("GATEWAY_INTERFACE", "CGI/1.1", 1); /* makes the command trust REMOTE_USER */
    setenv("REMOTE_USER", p->who, 1);
    if (conf_load(p->config, &lookup, &conf, error) == ST_NOMEM)
        _exit(status_exit(ST_NOMEM));
}

/* Runs the command in the child process, with its output going to the descriptor to. Closes all of
 * the parent's files, because the web server would wait for them. */
static void run_in_child(struct page *p, const struct cmd *cmd, struct child *child, int to)
{
    const char *args[CHILD_ARGS_MAX + 4] = {cmd->name};
    int count = 1, null = open("/dev/null", O_RDWR);
    enum status status;

    setsid();
    log_stderr(NULL, NULL);
    export_request(p);
    dup2(null, STDIN_FILENO);
    dup2(to, STDOUT_FILENO);
    dup2(child->machine ? null : to, STDERR_FILENO);
    for (int fd = 3; fd < 1024; fd++)
        close(fd);
    if (p->config != NULL && p->config[0] != '\0') {
        args[count++] = "--config";
        args[count++] = p->config;
    }
    for (int i = 0; i < child->count; i++)
        args[count++] = child->args[i];
    status = cmd_main(cmd, count, (char **)args);
    fflush(stdout);
    _exit(status_exit(status));
}

/* Reads the output until the command ends, or for as long as a browser waits. Returns whether the
 * command ended. */
static bool read_output(struct child *child, int from)
{
    int64_t end = clock_ms() + CHILD_SECONDS * 1000;
    struct pollfd p = {from, POLLIN, 0};
    ssize_t got = 1;
    int ready;
    char *to;

    while (got != 0) {
        ready = poll(&p, 1, clock_left(end));
        to = buf_space(&child->output, 4096);
        if (ready == 0 || to == NULL)
            return false;
        got = ready < 0 ? -1 : read(from, to, 4096);
        if (got > 0)
            buf_grew(&child->output, (size_t)got);
        else if (got < 0 && errno != EINTR)
            return false;
    }
    return true;
}

enum status child_run(struct page *p, const struct cmd *cmd, struct child *child)
{
    int ends[2], status = 0;
    bool ended;
    pid_t pid;

    child->output = BUF(OUTPUT_MAX);
    child->code = CHILD_RUNNING;
    while (waitpid(-1, NULL, WNOHANG) > 0) /* reaps commands that outlasted a page */
        ;
    if (child->count > CHILD_ARGS_MAX || pipe(ends) != 0)
        return ST_INTERNAL;
    pid = fork();
    if (pid == 0)
        run_in_child(p, cmd, child, ends[1]);
    close(ends[1]);
    ended = pid > 0 && read_output(child, ends[0]);
    close(ends[0]);
    if (pid < 0)
        return ST_INTERNAL;
    if (ended && waitpid(pid, &status, 0) == pid)
        child->code = WIFEXITED(status) ? WEXITSTATUS(status) : CHILD_KILLED;
    return ST_OK;
}
