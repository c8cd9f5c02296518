#include "outbox/sdk_report.h"

#include <ctype.h>
#include <string.h>
#include <strings.h>

static const char separators[] = ";, \t\r\n";

static const struct {
    const char *name;
    enum sdk_flag flag;
} flags[] = {
    {"function", SDK_FUNCTION},       {"middleware", SDK_MIDDLEWARE},
    {"signed", SDK_SIGNED},           {"deferred-jobs", SDK_DEFERRED_JOBS},
    {"no-rollback", SDK_NO_ROLLBACK}, {"errors-unseen", SDK_ERRORS_UNSEEN},
};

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
