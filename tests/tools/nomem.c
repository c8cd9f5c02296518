/* Lets every allocation of a delivery fail, one after the other: in a process that has served
 * before, and in one that has to read its configuration and connect. Whatever fails, there is an
 * answer, the next delivery is served, and nothing has leaked.
 *   DATABASE_URL=… STRIPE_WEBHOOK_SECRET=… nomem EVENT.json
 * It prints how many allocations each walk had, and how many of them killed json-c. */
#include "../fuzz/input.h"
#include "common/clock.h"
#include "common/log.h"
#include "responder/respond.h"

#include <errno.h>
#include <json-c/json_tokener.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/wait.h>
#include <unistd.h>

void *__libc_malloc(size_t size);
void *__libc_calloc(size_t count, size_t size);
void *__libc_realloc(void *old, size_t size);
void __libc_free(void *old);

json_object *__real_json_tokener_parse_ex(json_tokener *tokener, const char *text, int len);
json_object *__wrap_json_tokener_parse_ex(json_tokener *tokener, const char *text, int len);

enum { PATIENCE_SECONDS = 20 };

static long left = -1; /* allocations until one fails; below 0: none does */
static long live;      /* pieces of memory in use */
static bool parsing;   /* inside of json-c, which loses a member or dies when it gets no memory */
static bool *excused;  /* the failure was there; shared with the parent process */

static bool fails(void)
{
    if (left < 0 || left-- > 0)
        return false;
    *excused = parsing;
    errno = ENOMEM;
    return true;
}

void *malloc(size_t size)
{
    void *got = fails() ? NULL : __libc_malloc(size);

    live += got != NULL;
    return got;
}

void *calloc(size_t count, size_t size)
{
    void *got = fails() ? NULL : __libc_calloc(count, size);

    live += got != NULL;
    return got;
}

void *realloc(void *old, size_t size)
{
    void *got = fails() ? NULL : __libc_realloc(old, size);

    live += old == NULL && got != NULL;
    return got;
}

void free(void *old)
{
    live -= old != NULL;
    __libc_free(old);
}

json_object *__wrap_json_tokener_parse_ex(json_tokener *tokener, const char *text, int len)
{
    json_object *got;

    parsing = true;
    got = __real_json_tokener_parse_ex(tokener, text, len);
    parsing = false;
    return got;
}

static void no_log(void *to UNUSED, const char *line UNUSED, size_t len UNUSED)
{
}

/* One delivery of event number serial, in which allocation number n fails (-1: none).
 * *failed: whether there were so many. */
static enum status deliver(struct responder *rx, const char *event, int serial, long n,
                           bool *failed)
{
    struct http_reply reply = {.status = ST_INTERNAL, .outcome = ""};
    struct scheme_policy policy = {.scheme = scheme_find("stripe")};
    char text[16384];
    struct input in;
    struct buf answer;
    int len = snprintf(text, sizeof(text), "REQUEST_METHOD POST\nPATH_INFO /x\n\n");

    len += snprintf(text + len, sizeof(text) - (size_t)len, event, serial, serial);
    MUST(len < (int)sizeof(text));
    input_open(&in, (const uint8_t *)text, (size_t)len);
    MUST(scheme_secret(&policy, getenv("STRIPE_WEBHOOK_SECRET")) == NULL);
    MUST(input_sign(&in, &policy, clock_wall()));
    answer = BUF(1 << 16);
    alarm(PATIENCE_SECONDS);
    left = n;
    responder_handle(rx, &in.request, &reply);
    *failed = n >= 0 && left < 0;
    left = -1;
    alarm(0);
    http_format(&reply, &answer);
    MUST(!buf_failed(&answer) && strncmp(answer.data, "Status: ", 8) == 0);
    buf_release(&answer);
    buf_release(&reply.body);
    secrets_release(&policy.secrets);
    input_close(&in);
    return reply.status;
}

/* What a process does: warm: it has served before; then allocation n fails, then all is well. */
static int one(const char *event, int serial, long n, bool warm)
{
    struct responder *rx = responder_new();
    enum status status;
    bool failed = true, first = false, none;
    long before = 0;

    for (int i = 0; warm && i < 4; i++) /* statements are prepared, buffers have their size */
        MUST(deliver(rx, event, 0, -1, &none) == ST_OK);
    for (int round = 0; round < 4; round++) { /* what is kept is kept once or twice, a leak grows */
        before = live;
        status = deliver(rx, event, serial, n, &failed);
        MUST(!failed || status == ST_OK || status_http(status) >= 500 || *excused);
        first |= failed;
        for (int i = 0; i < 3; i++) /* as the provider would; a session may have to be made anew */
            MUST(deliver(rx, event, serial, -1, &none) == ST_OK);
    }
    MUST(live <= before || *excused);
    responder_free(rx);
    return first ? 0 : 1;
}

static void deliver_unharmed(const char *event, int serial)
{
    struct responder *rx = responder_new();
    bool none;

    MUST(deliver(rx, event, serial, -1, &none) == ST_OK);
    responder_free(rx);
}

/* Walks all allocations, each in a process of its own. */
static void walk(const char *name, const char *event, int *serial, bool warm)
{
    int code = 0, died = 0, n;

    for (n = 0; code == 0 || WIFSIGNALED(code); n++) {
        ++*serial;
        if (fork() == 0)
            _exit(one(event, *serial, n, warm));
        MUST(wait(&code) > 0);
        if (!WIFSIGNALED(code))
            continue;
        MUST(WTERMSIG(code) == SIGSEGV && *excused);
        died++;
        deliver_unharmed(event, *serial);
    }
    printf("%s %d %d\n", name, n - 1, died);
}

int main(int argc UNUSED, char **argv)
{
    static char event[8192];
    FILE *file = fopen(argv[1], "r");
    int serial = 0;

    MUST(file != NULL && fread(event, 1, sizeof(event) - 1, file) > 0);
    fclose(file);
    log_to(no_log, NULL);
    excused = mmap(NULL, 1, PROT_READ | PROT_WRITE, MAP_SHARED | MAP_ANONYMOUS, -1, 0);
    MUST(excused != MAP_FAILED);
    deliver_unharmed(event, 0); /* loads the libraries, whose start-up is not under test */
    walk("warm", event, &serial, true);
    walk("cold", event, &serial, false);
    printf("events %d\n", serial);
    return 0;
}
