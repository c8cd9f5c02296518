#include "input.h"

#include <ctype.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

void input_fail(const char *file, int line, const char *condition)
{
    fprintf(stderr, "%s:%d: not so: %s\n", file, line, condition);
    abort();
}

static const char *param(void *io, const char *name)
{
    return input_var(io, name);
}

static ssize_t read_body(void *io, void *to, size_t len)
{
    struct input *in = io;

    if (len > in->len - in->at)
        len = in->len - in->at;
    if (len > 0)
        memcpy(to, in->body + in->at, len);
    in->at += len;
    return (ssize_t)len;
}

void input_open(struct input *in, const uint8_t *data, size_t size)
{
    char *at, *end, *blank;

    memset(in, 0, sizeof(*in));
    in->text = malloc(size + 1);
    MUST(in->text != NULL);
    memcpy(in->text, data, size);
    in->text[size] = '\0';
    at = in->text;
    while (*at != '\n' && (end = strchr(at, '\n')) != NULL && in->count < INPUT_VARS) {
        *end = '\0';
        blank = strchr(at, ' ');
        if (blank != NULL) {
            *blank = '\0';
            in->names[in->count] = at;
            in->values[in->count++] = blank + 1;
        }
        at = end + 1;
    }
    if (*at == '\n')
        at++;
    in->body = at;
    in->len = size - (size_t)(at - in->text);
    in->lines = BUF(1 << 20);
    in->url = BUF(4096);
    in->request = (struct http_request){in, param, read_body, true, NULL, NULL};
}

void input_close(struct input *in)
{
    buf_release(&in->lines);
    buf_release(&in->url);
    free(in->text);
}

const char *input_var(const struct input *in, const char *name)
{
    for (int i = in->count; i-- > 0;) { /* a signature comes last and counts first */
        if (strcmp(in->names[i], name) == 0)
            return in->values[i];
    }
    return NULL;
}

static void add(struct input *in, int *made, const char *name, const char *value)
{
    char *to = in->made[*made];

    MUST(*made < INPUT_MADE && in->count < INPUT_VARS);
    snprintf(to, sizeof(in->made[0]), "%s", name);
    in->names[in->count] = to;
    in->values[in->count++] = value;
    ++*made;
}

/* "Name: value" lines as variables. */
static void add_headers(struct input *in, char *lines, int *made)
{
    char name[64];

    for (char *line = strtok(lines, "\n"); line != NULL; line = strtok(NULL, "\n")) {
        char *value = strstr(line, ": ");

        MUST(value != NULL);
        snprintf(name, sizeof(name), "HTTP_%.*s", (int)(value - line), line);
        for (char *c = name; *c != '\0'; c++)
            *c = (char)(*c == '-' ? '_' : toupper((unsigned char)*c));
        add(in, made, name, value + 2);
    }
}

bool input_sign(struct input *in, const struct scheme_policy *policy, int64_t now)
{
    struct scheme_signing signing = {
        .policy = policy, .body = in->body, .len = in->len, .time = now};
    char *query;
    int made = 0;

    signing.form = scheme_takes_form(policy->scheme, &in->request);
    buf_text(&in->url, policy->url == NULL ? "" : policy->url);
    /* Only headers and the query are made here, so nothing can be put into the body. */
    if (scheme_reads_body(policy->scheme) || in->count > INPUT_VARS - INPUT_MADE ||
        scheme_sign(&signing, &in->url, &in->lines) != ST_OK || buf_failed(&in->lines))
        return false;
    query = in->url.data == NULL ? NULL : strchr(in->url.data, '?');
    add(in, &made, "QUERY_STRING", query == NULL ? "" : query + 1);
    if (in->lines.data != NULL)
        add_headers(in, in->lines.data, &made);
    return true;
}
