#include "outbox/sdk_report.h"

#include <ctype.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <strings.h>

static const char separators[] = ";, \t\r\n";

static const struct {
    const char *name;
    enum sdk_flag flag;
} flags[] = {
    {"function", SDK_FUNCTION},
    {"middleware", SDK_MIDDLEWARE},
    {"signed", SDK_SIGNED},
    {"deferred-jobs", SDK_DEFERRED_JOBS},
    {"no-rollback", SDK_NO_ROLLBACK},
    {"errors-unseen", SDK_ERRORS_UNSEEN},
    {"failed-after-commit", SDK_FAILED_AFTER_COMMIT},
    {"second-call", SDK_SECOND_CALL},
    {"repeatable-read", SDK_REPEATABLE_READ},
    {"duplicate", SDK_DUPLICATE},
    {"incomplete-rollback", SDK_INCOMPLETE_ROLLBACK},
    {"exited", SDK_EXITED},
    {"own-transaction", SDK_OWN_TRANSACTION},
};

/* The names under which the libraries of src/sdk report. */
static const char *const shipped[] = {"active-record", "django",   "doctrine", "laravel",  "mysqli",
                                      "node",          "pdo",      "psycopg",  "psycopg2", "rails",
                                      "sqlalchemy",    "supabase", "wordpress"};

static bool is_library(const char *word, size_t len)
{
    const char *slash = memchr(word, '/', len);

    for (const char *c = word; c < word + len; c++) {
        if (c != slash && !isalnum((unsigned char)*c) && strchr("-.+", *c) == NULL)
            return false;
    }
    return slash != NULL && slash > word && isdigit((unsigned char)slash[1]);
}

static unsigned flag_of(const char *word, size_t len)
{
    for (size_t i = 0; i < ARRAY_LEN(flags); i++) {
        if (strlen(flags[i].name) == len && strncasecmp(word, flags[i].name, len) == 0)
            return flags[i].flag;
    }
    return 0;
}

struct sdk_report sdk_report_parse(const char *header)
{
    struct sdk_report report = {.flags = 0};
    const char *word = header + strspn(header, separators);
    size_t len = strcspn(word, separators);

    if (len >= sizeof(report.library) || !is_library(word, len))
        return report;
    for (size_t i = 0; i < len; i++)
        report.library[i] = (char)tolower((unsigned char)word[i]);
    while (len > 0) {
        word += len + strspn(word + len, separators);
        len = strcspn(word, separators);
        report.flags |= flag_of(word, len);
    }
    return report;
}

/* Writes the library and the flags of its setup. first precedes the first flag, next each further
 * one, and end follows the last. */
static const char *write_setup(const struct sdk_report *report, const char *first, const char *next,
                               const char *end, char out[SDK_REPORT_MAX])
{
    unsigned setup =
        report->flags & (SDK_FUNCTION | SDK_MIDDLEWARE | SDK_SIGNED | SDK_REPEATABLE_READ);
    char *to = stpcpy(out, report->library);

    for (size_t i = 0; i < ARRAY_LEN(flags); i++) {
        if ((setup & flags[i].flag) == 0)
            continue;
        to = stpcpy(stpcpy(to, first), flags[i].name);
        first = next;
    }
    stpcpy(to, setup != 0 ? end : "");
    return out;
}

const char *sdk_report_format(const struct sdk_report *report, char out[SDK_REPORT_MAX])
{
    return write_setup(report, "; ", "; ", "", out);
}

const char *sdk_report_describe(const struct sdk_report *report, char out[SDK_REPORT_MAX])
{
    if (report->library[0] != '\0')
        return write_setup(report, " (", ", ", ")", out);
    snprintf(out, SDK_REPORT_MAX, "an unnamed library");
    return out;
}

const char *sdk_report_failure(const struct sdk_report *report)
{
    if (report->flags & SDK_SECOND_CALL)
        return "the route called once() again, and that call's work did not run: do all work in one call";
    if (report->flags & SDK_FAILED_AFTER_COMMIT)
        return "a job or callback failed after the commit: see the application's log";
    if (report->flags & SDK_INCOMPLETE_ROLLBACK)
        return "an earlier attempt failed after it wrote to a table that cannot roll back: check this event's rows";
    return NULL;
}

static bool is_shipped(const char *name, size_t len)
{
    for (size_t i = 0; i < ARRAY_LEN(shipped); i++) {
        if (strlen(shipped[i]) == len && strncmp(name, shipped[i], len) == 0)
            return true;
    }
    return false;
}

/* Returns a version's next number, and moves past it. After the numbers, as at "-rc1", it is 0. */
static unsigned long next_number(const char **version)
{
    char *end;
    unsigned long number;

    if (!isdigit((unsigned char)**version))
        return 0;
    number = strtoul(*version, &end, 10);
    *version = end + (*end == '.');
    return number;
}

bool sdk_report_is_outdated(const struct sdk_report *report)
{
    const char *slash = strchr(report->library, '/'), *current = SDK_VERSION;

    if (slash == NULL || sdk_report_is_unsigned(report))
        return true;
    if (!is_shipped(report->library, (size_t)(slash - report->library)))
        return false;
    for (const char *version = slash + 1; isdigit((unsigned char)*current);) {
        unsigned long has = next_number(&version), wanted = next_number(&current);

        if (has != wanted)
            return has < wanted;
    }
    return false;
}

bool sdk_report_is_unsigned(const struct sdk_report *report)
{
    return (report->flags & (SDK_MIDDLEWARE | SDK_SIGNED)) == SDK_MIDDLEWARE;
}
