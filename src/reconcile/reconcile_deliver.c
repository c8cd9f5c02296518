/* Delivers an event of the provider's list through the responder. */
#include "reconcile/reconcile.h"

#include "common/log.h"

#include <stdio.h>
#include <string.h>
#include <unistd.h>

struct own_request {
    const struct reconcile *r;
    const char *body;
    size_t left;
    char length[24];
};

static const char *own_param(void *io, const char *name)
{
    struct own_request *own = io;

    if (strcmp(name, "REQUEST_METHOD") == 0)
        return "POST";
    if (strcmp(name, "SCRIPT_NAME") == 0)
        return strcmp(own->r->endpoint->path, "*") == 0 ? "/" : own->r->endpoint->path;
    if (strcmp(name, "CONTENT_LENGTH") == 0)
        return own->length;
    if (strcmp(name, "HOOKONCE_CONF") == 0)
        return own->r->file;
    return NULL;
}

static ssize_t own_read(void *io, void *to, size_t len)
{
    struct own_request *own = io;

    if (len > own->left)
        len = own->left;
    memcpy(to, own->body, len);
    own->body += len;
    own->left -= len;
    return (ssize_t)len;
}

/* Keeps the delivery's log line, which is written only after a failure. */
static void keep_line(void *to, const char *line, size_t len)
{
    snprintf(to, LOG_LINE_MAX, "%.*s", (int)len, line);
}

void reconcile_deliver(struct reconcile *r, const struct provider_event *event)
{
    struct own_request own = {.r = r, .body = event->text, .left = event->len};
    struct http_request request = {&own, own_param, own_read, true, NULL, NULL};
    struct http_reply reply = {.outcome = ""};
    char line[LOG_LINE_MAX] = "";

    snprintf(own.length, sizeof(own.length), "%zu", event->len);
    log_to(keep_line, line);
    responder_recover(r->responder, &request, &reply);
    log_to(NULL, NULL);
    if (reply.status == ST_OK) {
        r->done++;
    } else {
        r->failed++;
        (void)!write(STDERR_FILENO, line, strlen(line));
    }
    r->report(r->to, event->id, event->type,
              reply.status == ST_OK ? reply.outcome : status_word(reply.status));
    buf_release(&reply.body);
}
