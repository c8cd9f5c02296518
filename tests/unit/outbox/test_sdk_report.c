#include "outbox/sdk_report.h"

#include <criterion/criterion.h>
#include <string.h>

static const struct {
    const char *header, *library;
    unsigned flags;
} headers[] = {
    {"laravel/1.2.0; middleware; signed; deferred-jobs", "laravel/1.2.0",
     SDK_MIDDLEWARE | SDK_SIGNED | SDK_DEFERRED_JOBS},
    {" Node/2.0.0-RC.1+b;FUNCTION ,\tno-rollback;errors-unseen;", "node/2.0.0-rc.1+b",
     SDK_FUNCTION | SDK_NO_ROLLBACK | SDK_ERRORS_UNSEEN},
    {"a/1; unsigned; signed=no; sign; later", "a/1", 0},
    {"", "", 0},
    {"; ;", "", 0},
    {"signed", "", 0},
    {"node; signed", "", 0},
    {"/1", "", 0},
    {"node/", "", 0},
    {"node/v1", "", 0},
    {"a/1/2", "", 0},
    {"<b>/1; signed", "", 0},
    {"a/1\x1b[2J", "", 0},
    {"caf\xc3\xa9/1", "", 0},
};

Test(sdk_report, parse)
{
    for (size_t i = 0; i < ARRAY_LEN(headers); i++) {
        struct sdk_report report = sdk_report_parse(headers[i].header);

        cr_expect_str_eq(report.library, headers[i].library, "%s", headers[i].header);
        cr_expect_eq(report.flags, headers[i].flags, "%s", headers[i].header);
    }
}

Test(sdk_report, longest_name_fits_with_all_flags)
{
    static const char rest[] = "/1; function; middleware; signed";
    char header[SDK_REPORT_MAX], out[SDK_REPORT_MAX];
    struct sdk_report report;
    size_t len = sizeof(report.library) - strlen("/1");

    memset(header, 'a', len);
    memcpy(header + len, rest, sizeof(rest));
    cr_expect_str_empty(sdk_report_parse(header).library);
    report = sdk_report_parse(header + 1);
    cr_expect_str_eq(sdk_report_format(&report, out), header + 1);
    cr_expect_lt(strlen(sdk_report_describe(&report, out)), sizeof(out));
}

Test(sdk_report, texts_leave_out_the_flags_of_an_event)
{
    static const char *const texts[][3] = {
        {"a/1; no-rollback; signed; deferred-jobs; middleware", "a/1; middleware; signed",
         "a/1 (middleware, signed)"},
        {"a/1; errors-unseen", "a/1", "a/1"},
        {"", "", "an unnamed library"},
    };
    char out[SDK_REPORT_MAX];

    for (size_t i = 0; i < ARRAY_LEN(texts); i++) {
        struct sdk_report report = sdk_report_parse(texts[i][0]);

        cr_expect_str_eq(sdk_report_format(&report, out), texts[i][1]);
        cr_expect_str_eq(sdk_report_describe(&report, out), texts[i][2]);
    }
}

Test(sdk_report, verdicts)
{
    static const struct {
        const char *header;
        bool outdated, is_unsigned;
    } verdicts[] = {
        {"", true, false},
        {"node/" SDK_VERSION "; function", false, false},
        {"node/" SDK_VERSION "; middleware", true, true},
        {"node/" SDK_VERSION "; middleware; signed", false, false},
        {"node/" SDK_VERSION "-rc1", false, false},
        {"node/1.1.99; middleware", true, true},
        {"node/1.9.0", true, false},
        {"node/1.10.0", true, false},
        {"node/1", true, false},
        {"node/1.100.0", true, false},
        {"node/100.0.0", false, false},
        {"node/99999999999999999999999", false, false},
        {"nod/0.1", false, false},
        {"node-of-mine/0.1; middleware", true, true},
        {"node-of-mine/0.1; middleware; signed", false, false},
    };

    for (size_t i = 0; i < ARRAY_LEN(verdicts); i++) {
        struct sdk_report report = sdk_report_parse(verdicts[i].header);

        cr_expect_eq(sdk_report_is_outdated(&report), verdicts[i].outdated, "%s",
                     verdicts[i].header);
        cr_expect_eq(sdk_report_is_unsigned(&report), verdicts[i].is_unsigned, "%s",
                     verdicts[i].header);
    }
}
