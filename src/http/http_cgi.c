/* Serves one CGI request: the variables are the environment, the body is stdin (RFC 3875). */
#include "http/http.h"

#include "background.h"
#include "common/clock.h"
#include "common/detach.h"
#include "common/log.h"
#include "postgres/fault.h"

#include <errno.h>
#include <poll.h>
#include <stdlib.h>
#include <string.h>
#include <strings.h>
#include <unistd.h>

struct cgi {
    int64_t deadline; /* for the whole body */
    uint64_t left;    /* bytes of the declared length still unread */
};

static const char *cgi_param(void *io UNUSED, const char *name)
{
    return getenv(name);
}

extern char **environ;

static char *const *cgi_variables(void *io UNUSED)
{
    return environ;
}

static ssize_t cgi_read(void *io, void *to, size_t len)
{
    struct cgi *cgi = io;
    struct pollfd p = {STDIN_FILENO, POLLIN, 0};
    ssize_t got;

    if (len > cgi->left)
        len = (size_t)cgi->left;
    if (len == 0)
        return 0;
    for (;;) {
        int ready = poll(&p, 1, clock_left(cgi->deadline));

        if (ready == 0)
            return -2;
        if (ready > 0)
            got = read(STDIN_FILENO, to, len);
        if (ready > 0 && got >= 0)
            break;
        if (errno != EINTR && errno != EAGAIN)
            return -1;
    }
    if (cgi->left != HTTP_LENGTH_UNKNOWN)
        cgi->left -= (uint64_t)got;
    return got;
}

static bool chunked(void)
{
    const char *coding = getenv("HTTP_TRANSFER_ENCODING");

    return coding != NULL && strcasecmp(coding, "chunked") == 0;
}

static bool cgi_write(void *io UNUSED, const char *data, size_t len)
{
    size_t done = 0;

    while (done < len) {
        ssize_t n = write(STDOUT_FILENO, data + done, len - done);

        if (n < 0 && errno == EINTR)
            continue;
        if (n <= 0) {
            log_say("the response could not be written: %s", strerror(errno));
            return false;
        }
        done += (size_t)n;
    }
    return true;
}

static void after_response(const struct http_handler *handler)
{
    uint64_t queue;

    if (handler->has_work == NULL || !handler->has_work(handler->self, &queue))
        detach_streams();
    else if (background_enter(queue))
        handler->after(handler->self);
}

int http_serve_cgi(const struct http_handler *handler)
{
    struct cgi cgi = {clock_ms() + HTTP_BODY_SECONDS * 1000, 0};
    struct http_request request = {&cgi, cgi_param, cgi_read, chunked(), cgi_variables, cgi_write};
    struct http_reply reply = {.status = ST_INTERNAL, .outcome = ""};
    struct buf answer;
    void *taken;

    if (http_length(&request, &cgi.left) != ST_OK)
        cgi.left = 0;
    buf_init(&answer, HTTP_RESPONSE_MAX);
    taken = handler->take(handler->self, &request, &reply);
    if (taken != NULL)
        (void)handler->finish(handler->self, taken, true);
    if (reply.status != ST_OK)
        http_discard(&request);
    http_format(&reply, &answer);
    buf_release(&reply.body);
    FAULT("the answer", STDOUT_FILENO);
    if (!buf_failed(&answer)) /* some servers make a 200 of a part of an answer */
        (void)cgi_write(&cgi, answer.data, answer.len);
    FAULT("answered", STDOUT_FILENO);
    buf_release(&answer);
    after_response(handler);
    return 0;
}
