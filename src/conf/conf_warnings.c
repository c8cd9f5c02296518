/* Warns about values that are valid, but plainly written for another syntax: variables, list
 * separators, patterns, operators and quotes. Such a value is used as it stands, and so
 * never matches. Paths are checked in conf_paths.c, and secrets in placeholder_find.c. */
#include "common/text.h"
#include "conf/condition.h"
#include "conf/placeholder.h"
#include "conf_keys.h"
#include "conf_paths.h"

#include <ctype.h>
#include <string.h>
#include <unistd.h>

enum { WORD_MAX = 512 };

static bool has_any(const char *text, const char *const *parts)
{
    while (*parts != NULL && strstr(text, *parts) == NULL)
        parts++;
    return *parts != NULL;
}

/* Copies the next part of a list, and moves past it. Returns false after the last. */
static bool next_part(const char **list, const char *separators, char part[WORD_MAX])
{
    size_t len;

    *list += strspn(*list, separators);
    len = strcspn(*list, separators);
    snprintf(part, WORD_MAX, "%.*s", (int)len, *list);
    *list += len;
    return len > 0;
}

/* Patterns. */

/* Recognizes regular expressions, LIKE and globs in a value that may also be free text. */
static bool is_foreign_pattern(const char *text)
{
    static const char *const parts[] = {"\\.", "\\d",  "\\w",  "\\/",  ".+",
                                        "(?",  "a-z]", "0-9]", "A-Z]", NULL};
    const size_t len = strlen(text);
    const char *end = text + len;

    if (len < 2)
        return text[0] == '%';
    if (strchr("^%", text[0]) != NULL ||
        (text[0] == '/' && end[-1] == '/' && strchr(text + 1, '/') == end - 1))
        return true;
    if (strchr("$%", end[-1]) != NULL && !isdigit((unsigned char)end[-2]))
        return true;
    /* invoice.* is a prefix, but refs/heads/.* is a regular expression. */
    if (strcmp(end - 2, ".*") == 0 && (len == 2 || !isalnum((unsigned char)end[-3])))
        return true;
    return has_any(text, parts);
}

static const char *check_type(const char *type)
{
    if (is_foreign_pattern(type) || strpbrk(type, "[]{}?%\\") != NULL ||
        strchr("(!", type[0]) != NULL || strstr(type, ".(") != NULL ||
        strchr("#>+", type[strlen(type) - 1]) != NULL)
        return "has a pattern in another syntax: a type is matched as plain text, except for a "
               "final *";
    return NULL;
}

static const char *check_comma_list(const char *value)
{
    const char *warning = NULL;
    char type[WORD_MAX];

    while (warning == NULL && next_part(&value, ", \t", type))
        warning = strpbrk(type, ";|") != NULL ? "takes commas between its types" : check_type(type);
    return warning;
}

static const char *check_space_list(const char *value)
{
    return strpbrk(value, ";|") != NULL || value[0] == '[' || strchr(value, '"') != NULL
               ? "takes spaces between its items, and no brackets or quotes"
               : NULL;
}

static const char *check_type_words(const char *value)
{
    const char *warning = check_space_list(value);

    return warning != NULL ? warning : check_comma_list(value);
}

/* Places. */

/* Checks "PLACE + PLACE", which may follow "for TYPES use". */
static const char *check_rule(const char *value)
{
    static const char *const kinds[] = {"body:", "header:", "is:", NULL};
    const char *use = strncmp(value, "for ", 4) == 0 ? strstr(value, " use ") : NULL,
               *warning = NULL;
    char part[WORD_MAX];
    size_t len;

    if (use != NULL) {
        snprintf(part, sizeof(part), "%.*s", (int)(use - value), value);
        warning = check_type_words(part + strlen("for"));
        value = use + strlen(" use ");
    }
    for (const char *next; warning == NULL && value != NULL; value = next) {
        next = scheme_joined(value, &len);
        snprintf(part, sizeof(part), "%.*s", (int)len, value);
        if (strncmp(part, "body:", 5) == 0 &&
            (has_any(part + 5, kinds) || strpbrk(part, ",;|+") != NULL))
            warning =
                "takes \" + \" between fields that are joined, and a line of its own for each "
                "alternative";
    }
    return warning;
}

/* Checks "PLACE PLACE". */
static const char *check_places(const char *value)
{
    return strpbrk(value, ",;|+") != NULL ? "takes only spaces between its paths" : NULL;
}

/* Conditions. */

static bool begins_with_operator(const char *pattern)
{
    static const char operators[] = "eq ne neq gt lt ge le is in not equals contains includes "
                                    "matches like startswith starts_with -eq -ne";
    char word[WORD_MAX];

    if (strchr("=!<>~", pattern[0]) != NULL)
        return true;
    /* "in progress" and "not started" are plausible values. */
    return next_part(&pattern, " \t", word) && *pattern != '\0' && text_has_word(operators, word) &&
           strcmp(pattern, " progress") != 0 && strcmp(pattern, " started") != 0;
}

/* Returns whether a text with spaces is a list of names, and not a phrase such as Push Hook. */
static bool is_list_of_names(const char *text)
{
    char word[WORD_MAX];
    int count = 0;

    for (; next_part(&text, " \t", word); count++) {
        const char *c = word + 1;

        while (*c != '\0' && !(islower((unsigned char)c[-1]) && isupper((unsigned char)*c)) &&
               !(strchr("._/:", *c) != NULL && c[1] != '\0'))
            c++;
        if (*c == '\0')
            return false;
    }
    return count > 1;
}

const char *condition_warning(const char *value)
{
    static const char *const joiners[] = {" or ",   " OR ",     " AND ", "&&",
                                          " body:", " header:", NULL};
    const size_t len = strcspn(value, " \t");
    const char *pattern = value + len + strspn(value + len, " \t");

    if (begins_with_operator(pattern) || strcspn(value, "=!<") < len || value[len - 1] == ':')
        return "takes no operator: write body:ref refs/heads/main";
    if (strpbrk(pattern, ",;|") != NULL || has_any(pattern, joiners) || is_list_of_names(pattern))
        return "takes one value: write a line for each alternative or condition";
    return is_foreign_pattern(pattern) ? "has a pattern in another syntax: a value is matched as "
                                         "plain text, except for a final *"
                                       : NULL;
}

/* Other values. */

static const char *check_command(const char *value)
{
    const size_t quote = conf_quote_len(value), len = strlen(value);
    char inner[CONF_PATH_MAX];

    if (quote == 0 || len < 2 * quote + 1 || conf_quote_len(value + len - quote) != quote)
        return NULL;
    snprintf(inner, sizeof(inner), "%.*s", (int)(len - 2 * quote), value + quote);
    /* The quotes are right around a path with a space, and in "$PROGRAM" "$ARGUMENT". */
    if (quote == 1 &&
        (strchr(inner, value[0]) != NULL || strchr(inner, ' ') == NULL || access(inner, F_OK) == 0))
        return NULL;
    return "is in quotes, so the shell takes all of it for a program's name: remove them";
}

static const char *check_url(const char *value)
{
    static const char *const seconds[] = {",http", ";http", "|http", NULL};

    return conf_is_url(value) && (strpbrk(value, " \t") != NULL || has_any(value, seconds))
               ? "takes one URL, without spaces: each destination needs a section of its own"
               : NULL;
}

static const char *check_database(const char *value)
{
    return placeholder_in_credential(value) ? CONF_NOT_EXPANDED : NULL;
}

/* is_text: the value is a command or a template, in which variables mean nothing. */
static const struct {
    const char *keys;
    const char *(*check)(const char *value);
    bool is_text;
} syntaxes[] = {
    {"event_type aggregate_type", check_comma_list, false},
    {"recurring", check_type_words, false},
    {"context dashboard_operators retry_changes", check_space_list, false},
    {"id previous_id type object", check_rule, false},
    {"related order", check_places, false},
    {"when", condition_warning, false},
    {"url forward", check_url, false},
    {"database", check_database, true},
    {"command sendmail", check_command, true},
    {"header reply challenge_answer", NULL, true},
};

/* Returns whether a value has {secret} although its key would take that literally. ${secret} and
 * {{secret}} are variables (placeholder.c), and a command may quote text for another program. */
static bool has_unsubstituted_secret(const struct conf_key *key, const char *value)
{
    const char *foreign = text_has_word("command sendmail", key->name) ? "${'\"" : "${";

    if (text_has_word("path claim signed", key->name))
        return false;
    for (const char *at = value; (at = strstr(at, SCHEME_SECRET_PART)) != NULL; at++) {
        if (at == value || strchr(foreign, at[-1]) == NULL)
            return true;
    }
    return false;
}

void conf_note_literal_secret(struct conf_reader *r, const struct conf_key *key,
                              const char *spelling, const char *value)
{
    struct conf *conf = r->target.conf;
    char note[CONF_ERROR_MAX];

    if (!has_unsubstituted_secret(key, value))
        return;
    snprintf(note, sizeof(note),
             "%s has " SCHEME_SECRET_PART ", which is not substituted in this key: write the value "
             "itself, or, for a secret, a URL or a header's value, env:NAME or file:PATH",
             spelling);
    conf_note(r, r->target.line, note);
    if (conf->mistake == NULL) {
        conf->mistake = conf_keep(conf, note);
        conf->mistake_line = r->target.line;
    }
}

const char *conf_warning(const struct conf_key *key, const char *value)
{
    const char *warning = NULL;
    size_t i = 0;

    if (key->type == CONF_SECRETS || conf_is_reference(value) || value[0] == '\0')
        return NULL;
    while (i < ARRAY_LEN(syntaxes) && !text_has_word(syntaxes[i].keys, key->name))
        i++;
    if (i == ARRAY_LEN(syntaxes) || !syntaxes[i].is_text)
        warning =
            placeholder_has_variable(value) ? CONF_NOT_EXPANDED : conf_path_warning(key, value);
    if (warning == NULL && i < ARRAY_LEN(syntaxes) && syntaxes[i].check != NULL)
        warning = syntaxes[i].check(value);
    return warning;
}

/* Returns whether a type of the sink may contain a space. Few presets have such types. */
static bool may_have_spaces(const struct conf_sink *sink)
{
    const struct conf_endpoint *e = sink->forwarded;

    return e == NULL || e->preset == NULL ||
           text_has_word("gitlab kofi meraki shiphero standard-webhooks", e->preset->name) ||
           conf_line_of(e, "type") > conf_line_of(e, "provider");
}

static void note_spaces(struct conf_reader *r, const struct conf_sink *sink, const char *key,
                        const struct conf_patterns *patterns)
{
    char note[CONF_ERROR_MAX];

    for (int i = 0; i < patterns->count; i++) {
        const char *type = patterns->of[i];

        if (strpbrk(type, " \t") == NULL || placeholder_has_variable(type) ||
            (may_have_spaces(sink) && !is_list_of_names(type) && strstr(type, " Hook ") == NULL))
            continue;
        snprintf(note, sizeof(note), "%s takes commas between its types: \"%.200s\" is one type",
                 key, type);
        conf_note(r, sink->lines[conf_key_find(CONF_SINK, key)], note);
    }
}

void conf_note_types(struct conf_reader *r, const struct conf_sink *sink)
{
    note_spaces(r, sink, "event_type", &sink->event_types);
    note_spaces(r, sink, "aggregate_type", &sink->aggregate_types);
}
