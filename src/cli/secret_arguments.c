#include "cli/secret_arguments.h"

#include "common/url.h"

#include <stdlib.h>
#include <string.h>

static char *volatile copies; /* volatile, so that leak checkers find it */

/* Also true for an abbreviation, and with "=VALUE". */
static bool is_secret_option(const char *word)
{
    size_t len = strcspn(word, "=");

    return len > strlen("--") && strncmp(word, "--secret", len) == 0;
}

/* Recognizes scheme://user:password@host, and libpq's keywords password and sslpassword. */
static bool has_password(const char *word)
{
    const char *keyword = strstr(word, "password");

    return url_password(word) != NULL || (keyword != NULL && strchr(keyword, '=') != NULL);
}

/* Returns where the secret part of an argument begins; NULL if it has none. */
static char *find_secret(const char *previous, char *word)
{
    char *equals = strchr(word, '=');

    if (is_secret_option(previous) && strchr(previous, '=') == NULL)
        return word;
    if (is_secret_option(word) && equals != NULL)
        return equals + 1;
    return has_password(word) ? word : NULL;
}

bool secret_arguments_hide(char **argv)
{
    size_t size = 0;
    char *copy;

    for (int i = 1; argv[0] != NULL && argv[i] != NULL; i++)
        size += find_secret(argv[i - 1], argv[i]) != NULL ? strlen(argv[i]) + 1 : 0;
    if (size == 0)
        return true;
    copies = copy = malloc(size);
    for (int i = 1; copy != NULL && argv[i] != NULL; i++) {
        char *secret = find_secret(argv[i - 1], argv[i]);

        if (secret == NULL)
            continue;
        size = strlen(argv[i]) + 1;
        argv[i] = memcpy(copy, argv[i], size);
        copy += size;
        memset(secret, 'x', strlen(secret));
    }
    return copy != NULL;
}
