/* The one rule for the mode of a file that the configuration names: a secret must not be
 * world-readable. Public keys and certificates may be, unless anybody could also replace them. */
#include "common/pem.h"
#include "conf_keys.h"
#include "provider/credential.h"

#include <string.h>

#define BLANKS " \t\r\n"

enum conf_holds conf_secret_holds(const struct scheme *scheme)
{
    return credential_is_public(scheme) ? HOLDS_PUBLIC : HOLDS_SECRET_OR_KEY;
}

/* Returns whether a text has only keys that are marked as public: in PEM, or by whpk_. */
static bool has_only_marked_keys(const char *text)
{
    while (*(text += strspn(text, BLANKS)) != '\0') {
        size_t block = pem_span(text);

        if (block == 0 && strncmp(text, "whpk_", strlen("whpk_")) != 0)
            return false;
        text += block > 0 ? block : strcspn(text, "\r\n");
    }
    return true;
}

bool conf_has_private_key(const char *text)
{
    return strstr(text, "PRIVATE KEY-----") != NULL;
}

bool conf_is_public(enum conf_holds holds, const char *text)
{
    if (holds == HOLDS_SECRET || conf_has_private_key(text))
        return false;
    return holds == HOLDS_PUBLIC || has_only_marked_keys(text);
}

const char *conf_mode_problem(const struct stat *st, enum conf_holds holds, const char *text)
{
    if ((st->st_mode & S_IROTH) == 0)
        return NULL;
    if (!conf_is_public(holds, text))
        return conf_has_private_key(text) ? "world-readable, and has a private key"
                                          : "world-readable";
    return (st->st_mode & S_IWOTH) != 0 ? "world-writable" : NULL;
}
