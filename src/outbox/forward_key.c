#include "outbox/forward_key.h"

#include <string.h>
#include <strings.h>

enum forward_echo forward_key_echo(const char *key, const char *applied)
{
    static const char space[] = " \t\r\n";

    applied += strspn(applied, space);
    if (*applied == '\0')
        return ECHO_NONE;
    if (strncasecmp(applied, key, FORWARD_KEY_LEN) != 0)
        return ECHO_WRONG;
    applied += strnlen(applied, FORWARD_KEY_LEN);
    return applied[strspn(applied, space)] == '\0' ? ECHO_KEY : ECHO_WRONG;
}
