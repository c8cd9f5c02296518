#include "conf/paste_error.h"

#include "common/digest.h"
#include "conf/placeholder.h"

#include <stdio.h>
#include <string.h>

#define CAPITALS "ABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789_"

enum { DOUBLED_MIN = 8 };

/* Returns whether a value is the same text twice, with at most one space between the copies. */
static bool is_doubled(const char *value)
{
    const size_t len = strcspn(value, "\r\n"), half = len / 2;

    return half >= DOUBLED_MIN && (len % 2 == 0 || value[half] == ' ') &&
           digest_equal(value, value + len - half, half);
}

/* Returns whether a name looks like that of a variable. Upper-case letters and digits without an
 * underscore do not count, because they could be base32 or base64. */
static bool is_variable(const char *name, size_t len)
{
    return placeholder_ends_like_secret(name, len) ||
           (strspn(name, CAPITALS) == len && memchr(name, '_', len) != NULL);
}

/* Returns whether a value is a whole line of a .env, INI or YAML file. An = with nothing after it
 * is base64 padding. */
static bool is_assignment(const char *value)
{
    const char *name = value + (strncmp(value, "export ", 7) == 0 ? 7 : 0);
    const size_t len = strspn(name, CAPITALS "abcdefghijklmnopqrstuvwxyz");
    const char *sign = name + len + strspn(name + len, " ");

    return (*sign == '=' || strncmp(sign, ": ", 2) == 0) &&
           sign[strspn(sign, "=: \t\r\n")] != '\0' && is_variable(name, len);
}

const char *paste_error_in_value(const char *value)
{
    if (is_doubled(value))
        return "is the same text twice: paste it once";
    if (is_assignment(value))
        return "is a whole NAME=value line: give only the value";
    return strstr(value, "\xc2\xa0") != NULL ? "contains a no-break space: remove it" : NULL;
}

bool paste_error_in_endpoint(const struct conf_endpoint *e, char out[CONF_ERROR_MAX])
{
    const char *key = "api_key",
               *paste_error = e->api_key != NULL ? paste_error_in_value(e->api_key) : NULL;

    for (int i = 0; paste_error == NULL && i < e->policy.secrets.count; i++) {
        key = "secret";
        paste_error = paste_error_in_value(e->policy.secrets.of[i].text);
    }
    if (paste_error != NULL)
        snprintf(out, CONF_ERROR_MAX, "the %s of endpoint \"%s\" %s", key, e->name, paste_error);
    return paste_error != NULL;
}
