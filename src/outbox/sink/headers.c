#include "headers.h"

#include <ctype.h>
#include <string.h>
#include <strings.h>

bool sink_headers_next(const char **lines, struct sink_header *header)
{
    const char *at = *lines;

    if (at == NULL || *at == '\0')
        return false;
    header->name = at;
    header->name_len = (int)strcspn(at, ":\r\n");
    at += header->name_len;
    at += *at == ':';
    header->value = at + strspn(at, " \t");
    header->value_len = (int)strcspn(header->value, "\r\n");
    at += strcspn(at, "\n");
    *lines = at + strspn(at, "\n");
    return true;
}

bool sink_headers_find(const char *lines, const char *name, struct sink_header *header)
{
    size_t len = strcspn(name, ":");

    while (sink_headers_next(&lines, header)) {
        if ((size_t)header->name_len == len && strncasecmp(header->name, name, len) == 0)
            return true;
    }
    return false;
}

bool sink_header_is_reserved(const struct sink_header *header)
{
    static const char prefix[] = "Hookonce";
    size_t len = strlen(prefix);

    return (size_t)header->name_len > len && strncasecmp(header->name, prefix, len) == 0 &&
           !isalnum((unsigned char)header->name[len]);
}
