/* Any bytes on the FastCGI socket: the process lives, and answers in whole records or not at all.
 * stop.c is replaced, so that each input is one round of the accept loop. */
#define _GNU_SOURCE /* memmem */
#include "common/log.h"
#include "common/stop.h"
#include "input.h"

#include <stdio.h>
#include <string.h>
#include <sys/socket.h>
#include <sys/un.h>
#include <unistd.h>

static struct sockaddr_un address = {.sun_family = AF_UNIX};
static socklen_t address_len;
static bool served;

void stop_install(void)
{
}

bool stop_requested(void)
{
    return served;
}

bool stop_wait(int fd UNUSED, int timeout_ms UNUSED)
{
    return false;
}

bool stop_wait_exclusive(int fd UNUSED, int timeout_ms UNUSED)
{
    served = true;
    return true;
}

static void *take(void *self UNUSED, struct http_request *request, struct http_reply *reply)
{
    struct buf body = {};
    uint64_t length;

    reply->status = http_length(request, &length);
    reply->body = BUF(100);
    body = BUF(1 << 20);
    if (reply->status == ST_OK)
        reply->status = http_body(request, length, 1 << 16, &body);
    (void)http_param(request, "HTTP_STRIPE_SIGNATURE");
    reply->outcome = "processed";
    log_say("%zu bytes", body.len);
    buf_release(&body);
    return NULL;
}

static int idle(void *self UNUSED, bool kept UNUSED)
{
    return -1;
}

static void after(void *self UNUSED)
{
}

static void no_log(void *to UNUSED, const char *line UNUSED, size_t len UNUSED)
{
}

int LLVMFuzzerInitialize(int *argc UNUSED, char ***argv UNUSED)
{
    int fd = socket(AF_UNIX, SOCK_STREAM, 0);

    address_len =
        (socklen_t)(sizeof(sa_family_t) + 1 +
                    (size_t)snprintf(address.sun_path + 1, 60, "hookonce-fuzz-%d", getpid()));
    MUST(bind(fd, (struct sockaddr *)&address, address_len) == 0 && listen(fd, 8) == 0);
    MUST(dup2(fd, 0) == 0);
    close(fd);
    return 0;
}

/* Whole records, of the kinds that a responder sends. */
static void check_records(const unsigned char *at, size_t len)
{
    while (len > 0) {
        size_t whole = len < 8 ? 0 : 8 + (size_t)(at[4] << 8 | at[5]) + at[6];

        MUST(whole >= 8 && whole <= len);
        MUST(at[0] == 1 && (at[1] == 3 || at[1] == 6 || at[1] == 7 || at[1] == 10 || at[1] == 11));
        at += whole;
        len -= whole;
    }
}

/* A length of FastCGI's pairs; *at is put behind it. */
static size_t pair_length(const unsigned char *text, size_t len, size_t *at)
{
    size_t i = *at, long_one = i < len && text[i] >= 0x80;

    *at += long_one ? 4 : 1;
    if (*at > len)
        return 0;
    return long_one ? (size_t)(text[i] & 0x7f) << 24 | (size_t)text[i + 1] << 16 |
                          (size_t)text[i + 2] << 8 | text[i + 3]
                    : text[i];
}

/* Whether a name or a value says that it is longer than anything that is sent. */
static bool huge(const uint8_t *text, size_t len)
{
    size_t name, value;

    for (size_t at = 0; at < len; at += name + value) {
        name = pair_length(text, len, &at);
        value = pair_length(text, len, &at);
        if (name > 1 << 20 || value > 1 << 20)
            return true;
    }
    return false;
}

/* What libfcgi itself dies of, up to 2.4.7, and only a web server can send: one management value
 * asked for four times overflows its place, and no memory for a long name is an assertion. */
static bool fatal_to_libfcgi(const uint8_t *data, size_t size)
{
    static unsigned char params[1 << 20];

    if (memmem(data, size, "MPXS", 4) != NULL)
        return true;
    for (size_t from = 0; from + 8 <= size; from++) { /* wherever it may take a record to begin */
        size_t len = 0;

        if (data[from] != 1 || (data[from + 1] != 4 && (data[from + 2] | data[from + 3]) != 0))
            continue;
        for (size_t at = from, part; at + 8 <= size; at += 8 + part + data[at + 6]) {
            part = (size_t)data[at + 4] << 8 | data[at + 5];
            if (part > size - at - 8)
                part = size - at - 8;
            if ((at == from || data[at + 1] == 4) && len + part <= sizeof(params)) {
                memcpy(params + len, data + at + 8, part);
                len += part;
            }
        }
        if (huge(params, len))
            return true;
    }
    return false;
}

/* Nor does it free what it read of an unknown management record. */
const char *__lsan_default_suppressions(void);
const char *__lsan_default_suppressions(void)
{
    return "leak:libfcgi";
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    static unsigned char answer[1 << 20];
    const struct http_handler handler = {.take = take, .after = after, .idle = idle};
    int fd = socket(AF_UNIX, SOCK_STREAM, 0);
    size_t len = 0;
    ssize_t got;

    if (fatal_to_libfcgi(data, size)) {
        close(fd);
        return 0;
    }
    served = false;
    log_to(no_log, NULL);
    MUST(fd >= 0 && connect(fd, (struct sockaddr *)&address, address_len) == 0);
    MUST(send(fd, data, size, MSG_DONTWAIT | MSG_NOSIGNAL) == (ssize_t)size || size > 100000);
    shutdown(fd, SHUT_WR);
    MUST(http_serve_fcgi(&handler) == 0);
    while ((got = recv(fd, answer + len, sizeof(answer) - len, MSG_DONTWAIT)) > 0)
        len += (size_t)got;
    check_records(answer, len);
    close(fd);
    return 0;
}
