/* Executes a sink's command. Event data reaches it only through standard input and the
 * environment, never through the command line. */
#include "sink_exec.h"
#include "sink_headers.h"

#include <ctype.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

enum { VARIABLE_NAME_MAX = 256, VALUE_MAX = 16384, CANNOT_EXECUTE = 126 };

static _Noreturn void fail(const char *what)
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
        fail("setenv");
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
        {"HOOKONCE_TENANT", m->tenant},
    };
    struct sink_header h;

    for (size_t i = 0; i < ARRAY_LEN(variables); i++)
        set_variable(variables[i][0], variables[i][1], VALUE_MAX);
    for (const char *lines = m->headers; sink_headers_next(&lines, &h);)
        set_header(&h);
}

static void reset_environment(void)
{
    const char *inherited = getenv("HOME");
    char home[CONF_PATH_MAX];

    snprintf(home, sizeof(home), "%s", inherited != NULL ? inherited : "/");
    clearenv();
    set_variable("PATH", "/usr/local/bin:/usr/bin:/bin:/usr/sbin:/sbin", VALUE_MAX);
    set_variable("HOME", home, VALUE_MAX);
}

static void reset_signals(void)
{
    sigset_t none;

    for (int sig = 1; sig < NSIG; sig++)
        signal(sig, SIG_DFL);
    sigemptyset(&none);
    sigprocmask(SIG_SETMASK, &none, NULL);
}

void exec_shell(const char *command, const struct sink_message *message, const int streams[3])
{
    static int own[3]; /* static, or gcc 14's analyzer reports a leak */

    for (int fd = 0; fd < 3; fd++) {
        own[fd] = dup2(streams[fd], fd);
        if (own[fd] < 0)
            fail("dup2");
    }
    reset_environment();
    if (message != NULL)
        set_message(message);
    reset_signals();
    execl("/bin/sh", "sh", "-c", command, (char *)NULL);
    fail("/bin/sh");
}
