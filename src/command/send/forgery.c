#include "forgery.h"

#include "common/path.h"

#include <ctype.h>
#include <string.h>
#include <strings.h>

/* The last characters of base64 may have unused bits, and a prefix must stay, so the change is near
 * the end. The replacements are valid in hex and in base64, and a second change does not undo the
 * first. Percent-encoding is left intact. */
static void spoil(char *text, size_t len)
{
    for (size_t i = len > 16 ? len - 8 : len; i-- > 0;) {
        if ((i < 2 || memchr(text + i - 2, '%', 2) == NULL) && isalnum((unsigned char)text[i])) {
            text[i] = text[i] == '0' ? '4' : text[i] == '4' ? '8' : '0';
            return;
        }
    }
}

enum status forgery_secrets(const struct secrets *right, struct secrets *wrong)
{
    enum status status = ST_OK;

    wrong->count = 0;
    for (int i = 0; i < right->count && status == ST_OK; i++) {
        status = secrets_add(wrong, right->of[i].text, right->of[i].len);
        if (status == ST_OK)
            spoil(wrong->of[i].text, wrong->of[i].len);
    }
    return status;
}

static void spoil_header(char *lines, const char *name)
{
    size_t len = strlen(name);

    for (char *end; (end = strchr(lines, '\n')) != NULL; lines = end + 1) {
        if (strncasecmp(lines, name, len) == 0 && lines[len] == ':')
            spoil(lines + len, (size_t)(end - lines) - len);
    }
}

/* Spoils the text of each JSON member or form field that is named like the end of a path. */
static void spoil_members(char *body, const char *path)
{
    struct path_step last;

    path_last(path, &last);
    for (char *at = body; last.len > 0 && (at = strstr(at, last.name)) != NULL;) {
        at += last.len;
        if (*at != '"' && *at != '=')
            continue;
        at += strspn(at, "\":= \t\r\n");
        if (at[-1] == '"' || at[-1] == '=')
            spoil(at, strcspn(at, "\"&"));
    }
}

void forgery_spoil(const struct scheme *scheme, struct signed_request *request)
{
    const char *header = scheme_header(scheme), *place = scheme->signature;

    if (header != NULL && request->headers.len > 0)
        spoil_header(request->headers.data, header);
    if (request->body.len == 0)
        return;
    if (strcmp(place, SCHEME_WHOLE_BODY) == 0)
        spoil(request->body.data, request->body.len);
    else if (strncmp(place, "body:", strlen("body:")) == 0)
        spoil_members(request->body.data, place + strlen("body:"));
}
