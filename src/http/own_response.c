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

const char *own_response_outcome(const struct web_response *response)
{
    return response->outcome[0] != '\0' ? response->outcome
                                        : strstr(response->cache_control, OWN_RESPONSE_MARK);
}

bool own_response_accepts(const struct web_response *response)
{
    static const char body[] = "{\"outcome\":\"";

    return own_response_outcome(response) != NULL ||
           (response->body.len > 0 && strncmp(response->body.data, body, strlen(body)) == 0);
}
