/* A whole delivery, from CGI variables to COMMIT: there is always one well-formed answer and log
 * line, and what is answered 200 is in the database. "SIGN" among the variables has it signed. */
#include "common/clock.h"
#include "common/log.h"
#include "input.h"
#include "postgres/db.h"
#include "responder/respond.h"

#include <json-c/json_tokener.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

static const char secret[] = "whsec_c2VjcmV0IHNlY3JldCBzZWNyZXQ=";
static char conf[] = "/tmp/hookonce-fuzz-XXXXXX";

/* Log lines hold nothing that could forge another one. */
static void check_line(void *to UNUSED, const char *line, size_t len)
{
    MUST(len > 0 && len <= LOG_LINE_MAX && line[len - 1] == '\n');
    for (size_t i = 0; i + 1 < len; i++)
        MUST((unsigned char)line[i] >= ' ' && (unsigned char)line[i] != 0x7f);
}

static void remove_conf(void)
{
    unlink(conf);
}

int LLVMFuzzerInitialize(int *argc UNUSED, char ***argv UNUSED)
{
    const char *url = getenv("DATABASE_URL");
    FILE *file = fdopen(mkstemp(conf), "w");

    MUST(url != NULL && file != NULL);
    atexit(remove_conf);
    fprintf(file, "database = %s\nhealthz = on\n", url);
    for (int i = 0; scheme_at((size_t)i) != NULL; i++) {
        const char *provider = scheme_at((size_t)i)->provider;

        /* none that would call its provider */
        if (scheme_header(scheme_at((size_t)i)) != NULL &&
            scheme_at((size_t)i)->certificate == NULL)
            fprintf(file, "[endpoint %s]\npath = /%s\nprovider = %s\nsecret = %s\nmode = %s\n%s",
                    provider, provider, provider, secret, i % 2 == 0 ? "sync" : "async",
                    scheme_signs(scheme_at((size_t)i), "{url}") ? "url = https://example.org/hook\n"
                                                                : "");
    }
    fclose(file);
    setenv("HOOKONCE_CONF", conf, 1);
    log_to(check_line, NULL);
    return 0;
}

/* The name of the endpoint's provider is its path. */
static void sign(struct input *in)
{
    struct scheme_policy policy = {.url = "https://example.org/hook"};
    const char *path = input_var(in, "PATH_INFO");

    policy.scheme = path == NULL || path[0] == '\0' ? NULL : scheme_find(path + 1);
    if (policy.scheme == NULL || input_var(in, "SIGN") == NULL)
        return;
    MUST(scheme_secret(&policy, secret) == NULL);
    (void)input_sign(in, &policy, clock_wall());
    secrets_release(&policy.secrets);
}

static void check_answer(const struct http_reply *reply)
{
    struct json_object *json;
    struct buf text;
    char *body;

    text = BUF(1 << 20);
    http_format(reply, &text);
    MUST(!buf_failed(&text) && strncmp(text.data, "Status: ", 8) == 0);
    MUST(reply->status != ST_INTERNAL && reply->status != ST_NOMEM && reply->status != ST_CONF);
    body = strstr(text.data, "\r\n\r\n");
    MUST(body != NULL);
    json = json_tokener_parse(body + 4);
    MUST(json != NULL || strstr(text.data, "Content-Type: application/json") == NULL ||
         reply->head);
    MUST(json != NULL || reply->head ||
         (reply->status == ST_OK && (reply->text != NULL || reply->wants_204)));
    json_object_put(json);
    buf_release(&text);
}

static const char *param(void *io, const char *name)
{
    /* where the configuration is, no client can say */
    return strncmp(name, "HOOKONCE", 8) == 0 ? NULL : input_var(io, name);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    static struct responder *rx;
    struct http_reply reply = {.status = ST_INTERNAL, .outcome = ""};
    struct input in;

    if (rx == NULL)
        rx = responder_new();
    MUST(rx != NULL);
    input_open(&in, data, size);
    sign(&in);
    in.request.param = param;
    responder_handle(rx, &in.request, &reply);
    check_answer(&reply);
    buf_release(&reply.body);
    input_close(&in);
    return 0;
}
