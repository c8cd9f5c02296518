#include "conf_paths.h"

#include "common/path.h"
#include "common/text.h"

#include <ctype.h>
#include <string.h>

/* Finds the first path in a value, and sets *len. *rest, which begins as the value, moves to where
 * the search continues, or to NULL. Returns NULL if this part of the value has no path. */
typedef const char *path_finder(const char **rest, size_t *len);

/* Returns the path of a place of len bytes, and shortens len to it; NULL for another kind. */
static const char *path_of(const char *place, size_t *len)
{
    if (strncmp(place, "body:", strlen("body:")) != 0)
        return NULL;
    *len -= strlen("body:");
    return place + strlen("body:");
}

/* "body:PATH" */
static const char *in_place(const char **rest, size_t *len)
{
    const char *place = *rest;

    *rest = NULL;
    *len = strlen(place);
    return path_of(place, len);
}

/* "for TYPES use body:PATH + body:PATH" */
static const char *in_rule(const char **rest, size_t *len)
{
    const char *use = strncmp(*rest, "for ", 4) == 0 ? strstr(*rest, " use ") : NULL;
    const char *place = use != NULL ? use + strlen(" use ") : *rest;

    *rest = scheme_joined(place, len);
    return path_of(place, len);
}

/* "{time}.{body:PATH}" */
static const char *in_template(const char **rest, size_t *len)
{
    const char *part = strstr(*rest, "{body:");

    *rest = part == NULL ? NULL : part + 1;
    if (part == NULL)
        return NULL;
    *len = strcspn(part + 1, "}");
    return path_of(part + 1, len);
}

/* "PATH PATH" */
static const char *in_words(const char **rest, size_t *len)
{
    const char *word = *rest + strspn(*rest, " \t");

    *len = strcspn(word, " \t");
    *rest = *len == 0 ? NULL : word + *len;
    return *len == 0 ? NULL : word;
}

/* "body:PATH body:PATH" */
static const char *in_places(const char **rest, size_t *len)
{
    const char *place = in_words(rest, len);

    return place == NULL ? NULL : path_of(place, len);
}

/* "base64:PATH json:PATH" */
static const char *in_formats(const char **rest, size_t *len)
{
    const char *word = in_words(rest, len), *colon = word == NULL ? NULL : memchr(word, ':', *len);

    if (colon == NULL)
        return NULL;
    *len -= (size_t)(colon + 1 - word);
    return colon + 1;
}

/* "PATH VALUE" */
static const char *in_first_word(const char **rest, size_t *len)
{
    const char *word = in_words(rest, len);

    *rest = NULL;
    return word;
}

/* "body:PATH VALUE" */
static const char *in_condition(const char **rest, size_t *len)
{
    const char *place = in_first_word(rest, len);

    return place == NULL ? NULL : path_of(place, len);
}

static const struct {
    const char *keys;
    path_finder *find;
} layouts[] = {
    {"signature timestamp each challenge order event_time", in_place},
    {"id previous_id type object", in_rule},
    {"signed", in_template},
    {"retry_changes", in_words},
    {"related", in_places},
    {"decode", in_formats},
    {"claim", in_first_word},
    {"when", in_condition},
};

/* Returns the first complaint of a check about the paths in a value, or NULL. */
static const char *check_all(const struct conf_key *key, const char *value,
                             const char *(*check)(const char *path, size_t len))
{
    const char *wrong = NULL;
    size_t i = 0, len;

    while (i < ARRAY_LEN(layouts) && !text_has_word(layouts[i].keys, key->name))
        i++;
    while (i < ARRAY_LEN(layouts) && value != NULL && wrong == NULL) {
        const char *path = layouts[i].find(&value, &len);

        wrong = path == NULL ? NULL : check(path, len);
    }
    return wrong;
}

/* A missing path is left to the key, whose message shows what it takes. */
static const char *check_given(const char *path, size_t len)
{
    return len == 0 ? NULL : path_check(path, len);
}

const char *conf_check_paths(const struct conf_key *key, const char *value)
{
    return check_all(key, value, check_given);
}

/* A form's field may be named data[id], so a plain name in brackets is accepted. */
static bool is_foreign(const char *path)
{
    static const char *const parts[] = {"->",  "..", "?.", "[]", "[*", "['",
                                        "[\"", "[?", "[-", ".*", "*.", ".#"};
    const char *bracket = strchr(path, '[');

    for (size_t i = 0; i < ARRAY_LEN(parts); i++) {
        if (strstr(path, parts[i]) != NULL)
            return true;
    }
    return strchr("./ ", path[0]) != NULL || path[strlen(path) - 1] == '.' ||
           (path[0] == '$' && strchr(".[", path[1]) != NULL) ||
           (bracket != NULL && isdigit((unsigned char)bracket[1])) ||
           (strchr(path, '/') != NULL && strchr(path, '.') == NULL);
}

/* Any text may be a member's name, so another syntax is not an error. */
static const char *check_syntax(const char *path, size_t len)
{
    char text[PATH_LEN_MAX + 1];

    snprintf(text, sizeof(text), "%.*s", (int)len, path);
    for (const char *c = text; *c != '\0'; c++) {
        if ((unsigned char)*c < ' ' || *c == 0x7f)
            return "has a tab or another control character in a path: retype it";
    }
    for (char *escape = text; (escape = strstr(escape, "\\.")) != NULL;)
        escape[1] = '_';
    return is_foreign(text)
               ? "has a path in another syntax: join names and list indexes with dots, "
                 "as in commits.0.author.name"
               : NULL;
}

const char *conf_path_warning(const struct conf_key *key, const char *value)
{
    return check_all(key, value, check_syntax);
}
