/* The exec sink: runs a command with the message as input. Exit status 0 means delivered.
 * Three processes take part, and this file has a section for each:
 *
 *   dispatcher -> watchdog -> shell
 *
 * The watchdog reads the command's output and enforces its limits, whatever happens to the
 * dispatcher. The two share a struct exec_run in memory, and a socket that carries no data: each
 * learns from its closing that the other has finished or died. */
#define _GNU_SOURCE /* memfd_create, pipe2, F_SETSIG */
#include "common/clock.h"
#include "common/detach.h"
#include "common/log.h"
#include "common/stop.h"
#include "common/user.h"
#include "conf/known_secrets.h"
#include "conf/sink_advice.h"
#include "driver.h"
#include "headers.h"

#include <ctype.h>
#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <poll.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <strings.h>
#include <sys/mman.h>
#include <sys/prctl.h>
#include <sys/signalfd.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <sys/wait.h>
#include <unistd.h>

/* More of a line is kept than is shown, so that a secret at the cut is still recognized. */
enum { EXEC_LINE_MAX = 512, EXEC_SHOWN_MAX = 201, EXEC_HEAD_LINES = 50, EXEC_TAIL_LINES = 20 };

/* The first and last non-empty lines of a stream, truncated. */
struct exec_output {
    _Atomic long count; /* of all lines; head may be read up to here while the command runs */
    char head[EXEC_HEAD_LINES][EXEC_LINE_MAX];
    char tail[EXEC_TAIL_LINES][EXEC_LINE_MAX]; /* line n is at n % EXEC_TAIL_LINES */
};

enum exec_end {
    EXEC_RUNNING,     /* final only if the watchdog was killed */
    EXEC_NOT_STARTED, /* code is an errno */
    EXEC_EXITED,      /* code is a wait status */
    EXEC_TIMED_OUT,
    EXEC_LEASE_LOST, /* expired, cancelled, or the dispatcher died */
};

struct exec_run {
    /* Written by the dispatcher. */
    char home[CONF_PATH_MAX];
    _Atomic int64_t lease_until;

    /* Written by the watchdog. */
    enum exec_end end;
    int code;
    enum forward_echo echo;
    struct exec_output out, err;
};

/* The shell. Event data reaches the command only through standard input and the environment, never
 * through the command line. */

enum { VARIABLE_NAME_MAX = 256, VALUE_MAX = 16384, CANNOT_EXECUTE = 126 };

static _Noreturn void exit_with_error(const char *what)
{
    perror(what);
    _exit(CANNOT_EXECUTE);
}

/* Truncates the value, because execve rejects a very long one. NULL sets nothing. */
static void set_variable(const char *name, const char *value, int len)
{
    char text[VALUE_MAX + 1];

    if (value == NULL)
        return;
    snprintf(text, sizeof(text), "%.*s", len, value);
    if (setenv(name, text, 0) != 0)
        exit_with_error("setenv");
}

/* Names the variable as CGI does. HTTP clients would use HTTP_PROXY as their proxy (httpoxy). */
static void set_header(const struct sink_header *h)
{
    char name[VARIABLE_NAME_MAX];

    snprintf(name, sizeof(name), "HTTP_%.*s", h->name_len, h->name);
    for (char *at = name; *at != '\0'; at++)
        *at = (char)(isalnum((unsigned char)*at) ? toupper((unsigned char)*at) : '_');
    if (strcmp(name, "HTTP_PROXY") != 0)
        set_variable(name, h->value, h->value_len);
    if (strcmp(name, "HTTP_CONTENT_TYPE") == 0)
        set_variable("CONTENT_TYPE", h->value, h->value_len);
}

static void set_message(const struct sink_message *m)
{
    const char *const variables[][2] = {
        {"HOOKONCE_ID", m->id},
        {"HOOKONCE_EVENT_TYPE", m->event_type},
        {"HOOKONCE_AGGREGATE_TYPE", m->aggregate_type},
        {"HOOKONCE_AGGREGATE_ID", m->aggregate_id},
        {"HOOKONCE_TOKEN", m->token},
        {"HOOKONCE_EVENT_ID", m->event_id},
        {"HOOKONCE_KEY", m->key},
        {"HOOKONCE_TENANT", m->tenant},
        {"QUERY_STRING", m->query != NULL && m->query[0] != '\0' ? m->query : NULL},
    };
    struct sink_header h;

    for (size_t i = 0; i < ARRAY_LEN(variables); i++)
        set_variable(variables[i][0], variables[i][1], VALUE_MAX);
    for (const char *lines = m->headers; sink_headers_next(&lines, &h);) {
        if (!sink_header_is_reserved(&h))
            set_header(&h);
    }
}

static void reset_environment(const char *home)
{
    clearenv();
    set_variable("PATH", "/usr/local/bin:/usr/bin:/bin:/usr/sbin:/sbin", VALUE_MAX);
    set_variable("HOME", home, VALUE_MAX);
}

/* Turns a forked process into /bin/sh, with default signal handling, a clean environment, and
 * streams as descriptors 0 to 2. message supplies variables, and may be NULL. */
static _Noreturn void exec_shell(const char *command, const char *home,
                                 const struct sink_message *message, const int streams[3])
{
    static int own[3]; /* static, or gcc 14's analyzer reports a leak */

    for (int fd = 0; fd < 3; fd++) {
        own[fd] = dup2(streams[fd], fd);
        if (own[fd] < 0)
            exit_with_error("dup2");
    }
    reset_environment(home);
    if (message != NULL)
        set_message(message);
    stop_reset_signals();
    execl("/bin/sh", "sh", "-c", command, (char *)NULL);
    exit_with_error("/bin/sh");
}

/* The watchdog. Unless the command succeeds, its whole process group is gone before the watchdog
 * exits, so that nothing of a failed attempt runs beside the retry. */

enum {
    LEASE_MARGIN_MS = 100, /* to kill the command before another dispatcher can claim its message */
    READS_MAX = 17, /* reads in a row: enough for a full pipe, but endless output cannot block */
    FDS_MAX = 8192, /* without /proc, the descriptors up to this one are closed */
};

struct stream {
    int fd; /* -1 after end of file */
    struct exec_output *output;
    char line[EXEC_LINE_MAX];
    size_t len;
    const char *key; /* of a forward, if this stream can confirm it; else NULL */
    enum forward_echo echo;
};

struct watchdog {
    struct exec_run *run;
    int dispatcher_fd, sigchld_fd;
    int kill_switch[2];
    int shell_fds[3];
    struct stream out, err;
    pid_t shell; /* also the process group */
    int64_t deadline;
};

/* Closes the dispatcher's connections, and its sockets to other watchdogs. */
static void close_inherited(int keep_fd)
{
    DIR *dir = opendir("/proc/self/fd");
    const struct dirent *entry;
    long last = FDS_MAX;

    if (dir != NULL) {
        while ((entry = readdir(dir)) != NULL) /* in ascending order */
            last = strtol(entry->d_name, NULL, 10);
        closedir(dir);
    }
    for (int fd = 3; fd <= last; fd++) {
        if (fd != keep_fd)
            close(fd);
    }
}

/* Leaves the dispatcher's session, so that signals meant for the dispatcher do not arrive here. */
static bool isolate(struct watchdog *w, int socket_fd)
{
    sigset_t set;

    sigfillset(&set);
    sigprocmask(SIG_SETMASK, &set, NULL);
    signal(SIGCHLD, SIG_DFL);
    setsid();
    prctl(PR_SET_NAME, "sink-watchdog");
    prctl(PR_SET_CHILD_SUBREAPER, 1L); /* to wait for the shell's children too */
    w->dispatcher_fd = fcntl(socket_fd, F_DUPFD_CLOEXEC, 3);
    if (w->dispatcher_fd < 0)
        return false;
    close_inherited(w->dispatcher_fd);
    detach_streams();
    sigemptyset(&set);
    sigaddset(&set, SIGCHLD);
    w->sigchld_fd = signalfd(-1, &set, SFD_CLOEXEC | SFD_NONBLOCK);
    return w->sigchld_fd >= 0;
}

/* Makes the command's standard input. A forward's body is passed unchanged; any other message gets
 * a final line feed. */
static bool open_input(const struct sink_message *m, int *fd)
{
    *fd = memfd_create("message", MFD_CLOEXEC);
    return *fd >= 0 && write(*fd, m->body, m->len) == (ssize_t)m->len &&
           (m->event_id != NULL || write(*fd, "\n", 1) == 1) && lseek(*fd, 0, SEEK_SET) == 0;
}

static bool open_stream(struct stream *s, int *write_fd)
{
    int ends[2];

    if (pipe2(ends, O_CLOEXEC) != 0)
        return false;
    s->fd = ends[0];
    *write_fd = ends[1];
    return fcntl(s->fd, F_SETFL, O_NONBLOCK) == 0;
}

/* If the watchdog itself is killed, the command must not run on unsupervised. The watchdog holds
 * both ends of a pipe, and whichever closes first raises the I/O signal of the other. This sets
 * that signal to SIGKILL for a process group, or with 0 disarms it. */
static void set_kill_switch(const struct watchdog *w, pid_t group)
{
    for (int i = 0; i < 2; i++) {
        fcntl(w->kill_switch[i], F_SETOWN, -group);
        fcntl(w->kill_switch[i], F_SETSIG, SIGKILL);
        fcntl(w->kill_switch[i], F_SETFL, group != 0 ? O_ASYNC : 0);
    }
}

static bool start_shell(struct watchdog *w, const char *command, const struct sink_message *m)
{
    if (!open_input(m, &w->shell_fds[0]) || !open_stream(&w->out, &w->shell_fds[1]) ||
        !open_stream(&w->err, &w->shell_fds[2]) || pipe2(w->kill_switch, O_CLOEXEC) != 0)
        return false;
    w->shell = fork();
    if (w->shell < 0)
        return false;
    setpgid(w->shell, w->shell); /* in both processes: either may run first */
    if (w->shell == 0) {
        set_kill_switch(w, getpid());
        exec_shell(command, w->run->home, m, w->shell_fds);
    }
    for (int i = 0; i < 3; i++)
        close(w->shell_fds[i]);
    return true;
}

static void look_for_echo(struct stream *s)
{
    static const char name[] = "Hookonce-Applied:";

    if (s->key != NULL && s->echo != ECHO_KEY && strncasecmp(s->line, name, strlen(name)) == 0)
        s->echo = forward_key_echo(s->key, s->line + strlen(name));
}

static void end_line(struct stream *s)
{
    long n = s->output->count;

    if (s->len == 0)
        return;
    s->line[s->len] = '\0';
    look_for_echo(s);
    if (n < EXEC_HEAD_LINES)
        memcpy(s->output->head[n], s->line, s->len + 1);
    memcpy(s->output->tail[n % EXEC_TAIL_LINES], s->line, s->len + 1);
    s->output->count = n + 1;
    s->len = 0;
}

static void read_stream(struct stream *s)
{
    char data[4096];
    ssize_t got = 1;

    for (int reads = 0; s->fd >= 0 && got > 0 && reads < READS_MAX; reads++) {
        got = read(s->fd, data, sizeof(data));
        for (ssize_t i = 0; i < got; i++) {
            if (data[i] == '\n' || data[i] == '\r')
                end_line(s);
            else if (data[i] != '\0' && s->len + 1 < sizeof(s->line))
                s->line[s->len++] = data[i];
        }
    }
    if (got == 0) {
        close(s->fd);
        s->fd = -1;
    }
}

/* Reaps the shell and adopted orphans. Returns whether the shell has exited. */
static bool reap(const struct watchdog *w)
{
    struct signalfd_siginfo info;
    pid_t pid;

    while (read(w->sigchld_fd, &info, sizeof(info)) > 0)
        continue;
    do
        pid = waitpid(-1, &w->run->code, WNOHANG);
    while (pid > 0 && pid != w->shell);
    return pid == w->shell;
}

static int lease_left(const struct exec_run *run)
{
    int64_t until = run->lease_until;

    return clock_left(until == 0 ? INT64_MAX : until - LEASE_MARGIN_MS);
}

static enum exec_end wait_for_event(struct watchdog *w)
{
    struct pollfd fds[] = {{w->dispatcher_fd, POLLIN, 0},
                           {w->sigchld_fd, POLLIN, 0},
                           {w->out.fd, POLLIN, 0},
                           {w->err.fd, POLLIN, 0}};
    int timeout = clock_left(w->deadline), lease = lease_left(w->run);

    poll(fds, ARRAY_LEN(fds), timeout < lease ? timeout : lease);
    read_stream(&w->out);
    read_stream(&w->err);
    if (reap(w))
        return EXEC_EXITED;
    if (fds[0].revents != 0 || lease_left(w->run) == 0)
        return EXEC_LEASE_LOST;
    return clock_left(w->deadline) == 0 ? EXEC_TIMED_OUT : EXEC_RUNNING;
}

static void kill_group(pid_t group)
{
    kill(-group, SIGKILL);
    while (waitpid(-group, NULL, 0) > 0)
        continue;
}

/* Reads the last output. If a background job still has the pipe, cat takes over and discards the
 * rest: without a reader, the job would die of SIGPIPE. */
static void finish_stream(struct stream *s)
{
    read_stream(s);
    end_line(s);
    if (s->fd >= 0 && fcntl(s->fd, F_SETFL, 0) == 0 && fork() == 0)
        exec_shell("exec cat", "/", NULL, (const int[]){s->fd, STDOUT_FILENO, STDERR_FILENO});
}

static enum exec_end supervise_shell(struct watchdog *w)
{
    enum exec_end end;

    do
        end = wait_for_event(w);
    while (end == EXEC_RUNNING);
    if (end != EXEC_EXITED || w->run->code != 0)
        kill_group(w->shell);
    set_kill_switch(w, 0);
    finish_stream(&w->out);
    finish_stream(&w->err);
    w->run->echo = w->out.echo;
    return end;
}

/* Turns a forked process into the watchdog. */
static _Noreturn void exec_watchdog(const struct conf_sink *sink,
                                    const struct sink_message *message, struct exec_run *run,
                                    int socket_fd)
{
    struct watchdog w = {.run = run,
                         .out.output = &run->out,
                         .out.key = message->key,
                         .err.output = &run->err,
                         .deadline = clock_ms() + sink->timeout_ms};

    if (lease_left(run) == 0) {
        run->end = EXEC_LEASE_LOST;
    } else if (isolate(&w, socket_fd) && start_shell(&w, sink->command, message)) {
        run->end = supervise_shell(&w);
    } else {
        run->code = errno;
        run->end = EXEC_NOT_STARTED;
    }
    _exit(0);
}

/* The dispatcher: the driver that the sink pool calls. */

enum { CANCEL_MS = 2000 /* to wait for processes that SIGKILL does not end at once */ };

struct exec_attempt {
    struct exec_run *run;
    pid_t watchdog;
    long logged; /* lines of standard error that were logged */
    char id[LOG_LINE_MAX];
    struct redactor secrets;
};

/* Cron jobs and system users have / or a missing directory to say that there is no home. */
static bool is_home(const char *path)
{
    return path != NULL && strcmp(path, "/") != 0 && access(path, X_OK) == 0;
}

/* Build tools fail without a home, and an upgrade cannot give one to an existing user, because
 * usermod refuses while the services run. So the service's home is the last resort. */
static const char *choose_home(void)
{
    const char *inherited = getenv("HOME");

    if (is_home(inherited))
        return inherited;
    if (is_home(user_home()))
        return user_home();
    if (access(SINK_SERVICE_HOME, W_OK) == 0 || mkdir(SINK_SERVICE_HOME, 0700) == 0)
        return SINK_SERVICE_HOME;
    return inherited != NULL ? inherited : "/";
}

static const char *exec_start(struct sink_attempt *a, const struct sink_message *message)
{
    struct exec_attempt *e = a->state;
    void *shared =
        mmap(NULL, sizeof(*e->run), PROT_READ | PROT_WRITE, MAP_SHARED | MAP_ANONYMOUS, -1, 0);
    const char *error;
    int ends[2];

    if (shared == MAP_FAILED)
        return strerror(errno);
    redactor_init(&e->secrets);
    known_secrets_add_sink(&e->secrets, a->sink, message->tenant, a->secrets);
    redactor_add_headers(&e->secrets, message->headers);
    redactor_add_query(&e->secrets, message->query);
    known_secrets_add_listed(&e->secrets, a->sink, message->headers, message->query);
    e->run = shared;
    snprintf(e->run->home, sizeof(e->run->home), "%s", choose_home());
    e->run->lease_until = message->lease_until;
    snprintf(e->id, sizeof(e->id), "%s", message->id);
    if (socketpair(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC, 0, ends) != 0)
        return strerror(errno);
    a->wakeup = (struct pollfd){.fd = ends[0], .events = POLLIN};
    e->watchdog = fork();
    if (e->watchdog == 0)
        exec_watchdog(a->sink, message, e->run, ends[1]);
    error = e->watchdog < 0 ? strerror(errno) : NULL;
    close(ends[1]);
    return error;
}

static const char *quote_line(const struct exec_attempt *e, const char *line,
                              char shown[EXEC_SHOWN_MAX])
{
    redact(&e->secrets, line, strlen(line) == EXEC_LINE_MAX - 1, shown, EXEC_SHOWN_MAX);
    return shown;
}

static void log_output(const struct sink_attempt *a, int level, const char *key, const char *text)
{
    const struct exec_attempt *e = a->state;
    char shown[EXEC_SHOWN_MAX];
    struct log_line line;

    log_begin(&line);
    line.level = level;
    log_add(&line, "sink", "%s", a->sink->name);
    log_text(&line, "message", e->id);
    log_text(&line, key, quote_line(e, text, shown));
    log_end(&line);
}

/* Logs the last lines of a stream, except those that are logged already. */
static void log_tail(const struct sink_attempt *a, const char *key,
                     const struct exec_output *output, long logged)
{
    long first = output->count - EXEC_TAIL_LINES;

    for (long n = first > logged ? first : logged; n < output->count; n++)
        log_output(a, LOG_WARNING, key, output->tail[n % EXEC_TAIL_LINES]);
}

static void describe_end(const struct exec_run *run, int timeout_ms, char *error)
{
    if (run->end == EXEC_NOT_STARTED)
        snprintf(error, SINK_ERROR_MAX, "cannot start: %s", strerror(run->code));
    else if (run->end == EXEC_TIMED_OUT)
        snprintf(error, SINK_ERROR_MAX, "timed out after %d ms", timeout_ms);
    else if (run->end == EXEC_LEASE_LOST)
        snprintf(error, SINK_ERROR_MAX, "killed because its lease was not renewed in time");
    else if (run->end == EXEC_RUNNING)
        snprintf(error, SINK_ERROR_MAX, "killed together with its watchdog process");
    else if (WIFSIGNALED(run->code))
        snprintf(error, SINK_ERROR_MAX, "killed by signal %d", WTERMSIG(run->code));
    else
        snprintf(error, SINK_ERROR_MAX, "exit status %d", WEXITSTATUS(run->code));
}

static void append_last_line(struct sink_attempt *a, const char *separator,
                             const struct exec_output *output)
{
    char *error = a->result.error, shown[EXEC_SHOWN_MAX];
    size_t len = strlen(error);

    if (output->count > 0)
        snprintf(error + len, SINK_ERROR_MAX - len, "%s%s", separator,
                 quote_line(a->state, output->tail[(output->count - 1) % EXEC_TAIL_LINES], shown));
}

static void report_failure(struct sink_attempt *a)
{
    const struct exec_attempt *e = a->state;
    const struct exec_run *run = e->run;

    a->result.seen = run->end != EXEC_NOT_STARTED;
    a->result.unavailable = run->end == EXEC_TIMED_OUT;
    if (run->end == EXEC_EXITED && WIFEXITED(run->code))
        a->result.status = WEXITSTATUS(run->code);
    a->result.failed_itself = a->result.status != 0;
    describe_end(run, a->sink->timeout_ms, a->result.error);
    append_last_line(a, ": ", &run->err);
    append_last_line(a, run->err.count > 0 ? "; stdout: " : ": ", &run->out);
    if (run->end == EXEC_TIMED_OUT)
        sink_advice_append(a->sink, SINK_TIMED_OUT, a->result.error, SINK_ERROR_MAX);
    log_tail(a, "says", &run->err, e->logged);
    log_tail(a, "stdout", &run->out, 0);
}

static bool exec_advance(struct sink_attempt *a)
{
    struct exec_attempt *e = a->state;
    bool ended = poll(&a->wakeup, 1, 0) > 0;

    while (e->logged < e->run->err.count && e->logged < EXEC_HEAD_LINES)
        log_output(a, LOG_INFO, "says", e->run->err.head[e->logged++]);
    if (!ended)
        return false;
    a->result.echo = e->run->echo;
    a->result.delivered = e->run->end == EXEC_EXITED && e->run->code == 0;
    if (!a->result.delivered)
        report_failure(a);
    return true;
}

static void exec_renew(struct sink_attempt *a, int64_t lease_until)
{
    struct exec_attempt *e = a->state;

    e->run->lease_until = lease_until;
}

static void exec_release(struct sink_attempt *a)
{
    struct exec_attempt *e = a->state;

    if (e->watchdog > 0) {
        shutdown(a->wakeup.fd, SHUT_WR);
        if (poll((struct pollfd[]){a->wakeup}, 1, CANCEL_MS) <= 0)
            kill(e->watchdog, SIGKILL);
        while (waitpid(e->watchdog, NULL, 0) < 0 && errno == EINTR)
            continue;
    }
    if (a->wakeup.fd >= 0)
        close(a->wakeup.fd);
    if (e->run != NULL)
        munmap(e->run, sizeof(*e->run));
    redactor_release(&e->secrets);
}

const struct sink_driver sink_exec_driver = {
    .state_size = sizeof(struct exec_attempt),
    .start = exec_start,
    .advance = exec_advance,
    .renew = exec_renew,
    .release = exec_release,
};
