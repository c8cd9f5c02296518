#include "conf/condition.h"

#include "conf_keys.h"

#include <ctype.h>
#include <stdio.h>
#include <string.h>

enum { PATTERN_MAX = 1024, PLACE_HEADER_MAX = 63 };

bool condition_place_is(const char *place, const char *kind)
{
    return strncmp(place, kind, strlen(kind)) == 0 && place[strlen(kind)] != '\0';
}

bool condition_read_place(const char *text, char place[SCHEME_PLACE_MAX])
{
    size_t len = strcspn(text, " \t");

    snprintf(place, SCHEME_PLACE_MAX, "%.*s", (int)len, text);
    if (!condition_place_is(place, "header:"))
        return len < SCHEME_PLACE_MAX &&
               (condition_place_is(place, "body:") || condition_place_is(place, "query:"));
    for (char *c = place; *c != '\0'; c++)
        *c = *c == '_' ? '-' : (char)tolower((unsigned char)*c);
    return conf_plain_name(place + strlen("header:"), PLACE_HEADER_MAX);
}

const char *condition_read(const char *text, char place[SCHEME_PLACE_MAX], const char **pattern)
{
    const char *value = text + strcspn(text, " \t"), *star;

    *pattern = value += strspn(value, " \t");
    star = strchr(value, '*');
    if (!condition_read_place(text, place) || *value == '\0' || strlen(value) > PATTERN_MAX ||
        strchr(text, '\n') != NULL)
        return "must be body:PATH, header:NAME or query:NAME, a space and a value, such as "
               "body:ref refs/heads/main";
    if (conf_quote_len(value) > 0 || strchr(" \t", value[strspn(value, "=!<>~")]) != NULL)
        return "takes no operator and no quotes: write body:ref refs/heads/main";
    if (star != NULL && star[1] != '\0')
        return "may have a * only at the end of the value";
    return NULL;
}
