/* The syntax of paths, its limits, and what a path selects. */
#include "common/path.h"

#include "common/jsonpath.h"
#include "common/jsontext.h"

#include <criterion/criterion.h>
#include <string.h>

Test(path, steps)
{
    static const struct {
        const char *path, *last;
        int count;
        enum path_kind kind;
    } rows[] = {
        {"a", "a", 1, PATH_NAME},
        {"a.@odata\\.id", "@odata.id", 2, PATH_NAME},
        {"a\\b", "a\\b", 1, PATH_NAME},
        {"a.", "", 2, PATH_NAME},
        {"a.007", "007", 2, PATH_INDEX},
        {"a.1\\.5", "1.5", 2, PATH_NAME},
        {"a.-1", "-1", 2, PATH_SIGNED},
        {"a.-", "-", 2, PATH_NAME},
        {"1234567", "1234567", 1, PATH_SIGNED},
    };
    struct path_step step;

    for (size_t i = 0; i < ARRAY_LEN(rows); i++) {
        cr_assert_eq(path_last(rows[i].path, &step), rows[i].count, "%s", rows[i].path);
        cr_assert_str_eq(step.name, rows[i].last);
        cr_assert_eq(step.kind, rows[i].kind, "%s", rows[i].path);
    }
}

Test(path, limits)
{
    char path[PATH_LEN_MAX + 1];

    memset(path, 'x', sizeof(path));
    cr_assert_null(path_check(path, PATH_LEN_MAX));
    cr_assert_not_null(path_check(path, PATH_LEN_MAX + 1));
    cr_assert_not_null(path_check(path, 0));
    cr_assert_null(path_check("a\tb", 3));
    cr_assert_null(path_check("\xc3\xa9", 2));
    cr_assert_not_null(path_check("\xc3\xa9", 1));
}

Test(path, sole_value)
{
    static const char json[] =
        "{\"l\": [ {\"a\": 1, \"b\": 1}, [ ], [[{\"a\": 1} ] ], 7, {\"a\": null},"
        " {\"b\": 12, \"c\": 3} ]}";
    static const char *const rows[][2] = {
        {"l.a", "1"},
        {"l.b", NULL},
        {"l.c", "3"},
        {"l.d", NULL},
        {"l.-1.b", "12"},
        {"l.-3", "7"},
        {"l.-7", NULL},
        {"l.6", NULL},
        {"l.2.a", "1"},
        {"l.3.a", NULL},
        {"l.-99999999999999999999", NULL},
    };

    for (size_t i = 0; i < ARRAY_LEN(rows); i++) {
        const char *got = jsonpath_sole(json, rows[i][0]), *want = rows[i][1];

        cr_assert(want == NULL ? got == NULL
                               : got != NULL && jsontext_skip(got) == got + strlen(want) &&
                                     strncmp(got, want, strlen(want)) == 0,
                  "%s", rows[i][0]);
    }
}
