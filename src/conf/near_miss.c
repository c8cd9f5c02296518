#include "conf/near_miss.h"
#include "provider/renamed_type.h"

#include <ctype.h>
#include <stdio.h>
#include <string.h>
#include <strings.h>

enum {
    TEXT_MAX = 256,   /* longer texts are never near misses */
    MISSPELT_MIN = 4, /* in a shorter word, one letter makes another word */
};

bool pattern_matches(const char *pattern, const char *value, bool ignore_case)
{
    const size_t len = strcspn(pattern, "*");

    return (ignore_case ? strncasecmp(pattern, value, len) : strncmp(pattern, value, len)) == 0 &&
           (pattern[len] == '*' || value[len] == '\0');
}

bool pattern_matches_type(const char *pattern, const char *type, bool ignore_case)
{
    const char *previous = renamed_type_previous(type);

    return pattern_matches(pattern, type, ignore_case) ||
           (previous != NULL && pattern_matches(pattern, previous, ignore_case));
}

static bool is_word_byte(char c)
{
    return isalnum((unsigned char)c) || (unsigned char)c >= 0x80;
}

/* Copies the next word in lower case, and moves past it. Returns false if there is none. */
static bool next_word(const char **text, char word[TEXT_MAX])
{
    size_t len = 0;

    while (**text != '\0' && !is_word_byte(**text))
        (*text)++;
    for (; is_word_byte(**text); (*text)++)
        word[len++] = (char)tolower((unsigned char)**text);
    word[len] = '\0';
    return len > 0;
}

/* Returns whether two texts differ only in case and separators. With is_prefix, the value may go on
 * after the end of a word. */
static bool same_letters(const char *stem, const char *value, bool is_prefix)
{
    char word[TEXT_MAX], wanted[TEXT_MAX], *end = wanted;
    const char *rest = wanted;

    while (next_word(&stem, word))
        end = stpcpy(end, word);
    if (end == wanted)
        return false;
    while (!(is_prefix && rest == end) && next_word(&value, word)) {
        if (strncmp(rest, word, strlen(word)) != 0)
            return false;
        rest += strlen(word);
    }
    return rest == end;
}

/* Reduces a word to its first letter and its consonants, so that payed equals paid. */
static const char *consonants(const char *word, char out[TEXT_MAX])
{
    size_t len = 0;

    for (const char *c = word; *c != '\0'; c++) {
        if (len == 0 || (strchr("aeiouy", *c) == NULL && *c != out[len - 1]))
            out[len++] = *c;
    }
    out[len] = '\0';
    return out;
}

/* Returns whether one letter was added, replaced or swapped with the next, or "ed" was appended. */
static bool one_typo_apart(const char *longer, const char *shorter)
{
    const bool may_replace = strlen(shorter) > MISSPELT_MIN; /* not sent for send */

    while (*shorter != '\0' && *shorter == *longer)
        shorter++, longer++;
    if (*shorter == '\0')
        return strlen(longer) == 1 || strcmp(longer, "ed") == 0 || strcmp(longer, "led") == 0;
    if (strcmp(longer + 1, shorter) == 0 || (may_replace && strcmp(longer + 1, shorter + 1) == 0))
        return true;
    return longer[0] == shorter[1] && longer[1] == shorter[0] &&
           strcmp(longer + 2, shorter + 2) == 0;
}

/* Words with digits are ids or versions, where any difference is intended. */
static bool same_word(const char *a, const char *b)
{
    const char *longer = strlen(a) > strlen(b) ? a : b, *shorter = longer == a ? b : a;
    char x[TEXT_MAX], y[TEXT_MAX];

    if (strcmp(a, b) == 0)
        return true;
    if (strlen(longer) < MISSPELT_MIN || strpbrk(a, "0123456789") != NULL ||
        strpbrk(b, "0123456789") != NULL)
        return false;
    return one_typo_apart(longer, shorter) || strcmp(consonants(a, x), consonants(b, y)) == 0;
}

static bool same_words(const char *stem, const char *value, bool is_prefix)
{
    char a[TEXT_MAX], b[TEXT_MAX];
    int count = 0;

    for (; next_word(&stem, a); count++) {
        if (!next_word(&value, b) || !same_word(a, b))
            return false;
    }
    return count > 0 && (is_prefix || !next_word(&value, b));
}

/* Returns whether part occurs in whole between separators. A separator that may_be_inner names does
 * not count if part has it too: Push Hook and Tag Push Hook are different types. */
static bool has_part(const char *whole, const char *part, bool is_prefix, const char *may_be_inner)
{
    const size_t len = strlen(part);
    char separators[] = "./:;|, ";

    for (char *c = separators; *c != '\0'; c++) {
        if (strchr(may_be_inner, *c) != NULL && strchr(part, *c) != NULL)
            *c = ',';
    }
    for (const char *at = whole; len > 1 && *at != '\0'; at++) {
        if ((at == whole || strchr(separators, at[-1]) != NULL) &&
            strncasecmp(at, part, len) == 0 && (is_prefix || strchr(separators, at[len]) != NULL))
            return true;
    }
    return false;
}

static bool same_name(const char *stem, const char *value, bool is_prefix)
{
    return same_letters(stem, value, is_prefix) || same_words(stem, value, is_prefix);
}

/* Compares a prefix with the beginnings of a value. If both use the separator that ends the prefix,
 * only that one counts: team.* is not meant for team_member.added. */
static bool same_beginning(const char *stem, const char *value)
{
    const char *last = stem[0] == '\0' ? stem : stem + strlen(stem) - 1;
    char beginning[TEXT_MAX];

    if (*last == '\0' || is_word_byte(*last) || strchr(value, *last) == NULL)
        return same_name(stem, value, true);
    for (const char *end = value; (end = strchr(end, *last)) != NULL; end++) {
        snprintf(beginning, sizeof(beginning), "%.*s", (int)(end - value), value);
        if (same_name(stem, beginning, false))
            return true;
    }
    return same_name(stem, value, false);
}

bool near_miss(const char *pattern, const char *value)
{
    size_t len = strlen(pattern);
    const bool is_prefix = len > 0 && pattern[len - 1] == '*';
    char stem[TEXT_MAX];

    if (len >= TEXT_MAX || strlen(value) >= TEXT_MAX)
        return false;
    snprintf(stem, sizeof(stem), "%.*s", (int)len - is_prefix, pattern);
    if (is_prefix ? same_beginning(stem, value) : same_name(stem, value, false))
        return true;
    /* A short prefix, such as the v of v*, begins too many unrelated parts. */
    if (strlen(stem) >= MISSPELT_MIN || !is_prefix) {
        if (has_part(value, stem, is_prefix, " "))
            return true;
    }
    return has_part(stem, value, false, " .:");
}
