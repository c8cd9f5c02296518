#include "http/own_response.h"

#include <stdio.h>
#include <string.h>

enum status own_response_error(const struct web_response *response)
{
    char body[64];

    if (response->code < 400 || response->body.len == 0)
        return ST_OK;
    for (int status = ST_OK + 1; status < ST_COUNT; status++) {
        snprintf(body, sizeof(body), "{\"error\":\"%s\"}\n", status_word((enum status)status));
        if (strcmp(response->body.data, body) == 0)
            return (enum status)status;
    }
    return ST_OK;
}

/* Only a whole directive counts: a route's own may contain the word, as in private="hookonce". */
static const char *find_mark(const char *header)
{
    const size_t len = strlen(OWN_RESPONSE_MARK);

    for (; *(header += strspn(header, ", \t")) != '\0'; header += strcspn(header, ",")) {
        if (strcspn(header, "=, \t\r\n") == len && strncmp(header, OWN_RESPONSE_MARK, len) == 0)
            return header;
    }
    return NULL;
}

const char *own_response_outcome(const struct web_response *response)
{
    return response->outcome[0] != '\0' ? response->outcome : find_mark(response->cache_control);
}

bool own_response_accepts(const struct web_response *response)
{
    static const char body[] = "{\"outcome\":\"";

    return own_response_outcome(response) != NULL ||
           (response->body.len > 0 && strncmp(response->body.data, body, strlen(body)) == 0);
}
