#include "postgres/sqlstate.h"

#include "common/compiler.h"

#include <criterion/criterion.h>
#include <string.h>

/* Guards guarantee 1: what a repeat may mend is 503 or run again; the rest is 500. */
Test(sqlstate, judges)
{
    static const struct {
        const char *sqlstate;
        enum status status;
    } cases[] = {
        {NULL, ST_DB_LOST},       {"08000", ST_DB_LOST},    {"08006", ST_DB_LOST},
        {"08P01", ST_DB_LOST},    {"57P01", ST_DB_LOST},    {"57P02", ST_DB_LOST},
        {"57P03", ST_DB_LOST},    {"25006", ST_DB_LOST},    {"57014", ST_DB_TIMEOUT},
        {"55P03", ST_DB_TIMEOUT}, {"25P03", ST_DB_TIMEOUT}, {"40001", ST_DB_RETRY},
        {"40P01", ST_DB_RETRY},   {"40003", ST_DB_RETRY},   {"53300", ST_DB_DOWN},
        {"53100", ST_DB_DOWN},    {"53200", ST_DB_DOWN},    {"58030", ST_DB_DOWN},
        {"28P01", ST_DB_DENIED},  {"28000", ST_DB_DENIED},  {"3D000", ST_DB_DENIED},
        {"42P01", ST_DB_SCHEMA},  {"42703", ST_DB_SCHEMA},  {"42501", ST_DB_SCHEMA},
        {"3F000", ST_DB_SCHEMA},  {"23505", ST_DB_SQL},     {"23514", ST_DB_SQL},
        {"22P02", ST_DB_SQL},     {"22003", ST_DB_SQL},     {"42601", ST_DB_SQL},
        {"P0001", ST_DB_SQL},     {"XX000", ST_DB_SQL},     {"25001", ST_DB_SQL},
        {"25P02", ST_DB_SQL},     {"57000", ST_DB_SQL},     {"00000", ST_DB_SQL},
        {"25P04", ST_DB_TIMEOUT}, {"", ST_DB_SQL},
    };

    for (size_t i = 0; i < ARRAY_LEN(cases); i++) {
        enum status got = sqlstate_classify(cases[i].sqlstate);

        cr_expect_eq(got, cases[i].status, "%s: %s",
                     cases[i].sqlstate == NULL ? "NULL" : cases[i].sqlstate, status_word(got));
    }
}

/* Guards that a refusal to connect is judged by its SQLSTATE, which libpq gives in the text alone.
 */
Test(sqlstate, takes_the_code_out)
{
    static const struct {
        const char *message, *state, *rest;
    } cases[] = {
        {"connection to server at \"db:  1\", port 5432 failed: FATAL:  28P01: no such user",
         "28P01", "connection to server at \"db:  1\", port 5432 failed: FATAL:  no such user"},
        {"first failed: refused\nsecond failed: FATAL:  57P03: starting", "57P03",
         "first failed: refused\nsecond failed: FATAL:  starting"},
        {"failed: FATAL:  SSL required", "", "failed: FATAL:  SSL required"},
        {"failed: FATAL:  28P0", "", "failed: FATAL:  28P0"},
        {"", "", ""},
    };
    char message[160], state[6];

    for (size_t i = 0; i < ARRAY_LEN(cases); i++) {
        strcpy(message, cases[i].message);
        cr_expect_eq(sqlstate_take(message, state), cases[i].state[0] != '\0', "case %zu", i);
        cr_expect_str_eq(state, cases[i].state);
        cr_expect_str_eq(message, cases[i].rest);
    }
}

/* Guards that a failure is told in one line, and that no payload gets into the log. */
Test(sqlstate, describes)
{
    static const struct {
        const char *sqlstate, *message, *told;
    } cases[] = {
        {"23505", "duplicate key value violates unique constraint \"k\"",
         "23505 duplicate key value violates unique constraint \"k\""},
        {NULL, "server closed the connection unexpectedly\n\tThis probably means\n",
         "----- server closed the connection unexpectedly"},
        {NULL, "", "----- "},
        {"42P01", "relation \"x\" does not exist\nLINE 1: SELECT",
         "42P01 relation \"x\" does not exist"},
        {"42883", "odd: \"kept\"", "42883 odd: \"kept\""},
        {"22P02", "invalid input syntax for type bigint: \"payload\"",
         "22P02 invalid input syntax for type bigint"},
        {"22007", "invalid input syntax for type date: \"a: \"b\"\"",
         "22007 invalid input syntax for type date"},
        {"22P02", "first line\nsecond: \"payload\"", "22P02 first line"},
        {"22012", "division by zero", "22012 division by zero"},
    };
    struct db_failure out;

    for (size_t i = 0; i < ARRAY_LEN(cases); i++) {
        sqlstate_describe(&out, cases[i].sqlstate, "%s", cases[i].message);
        cr_expect_str_eq(out.record, cases[i].told, "case %zu: %s", i, out.record);
        cr_expect_str_eq(out.message, strchr(cases[i].told, ' ') + 1, "case %zu", i);
    }
}

/* Guards that a value which PostgreSQL quotes in front of the reason is not told either. */
Test(sqlstate, describes_without_a_quoted_value)
{
    static const struct {
        const char *sqlstate, *message;
    } cases[] = {
        {"22003", "value \"4242424242\" is out of range for type integer"},
        {"22003", "\"4242424242\" is out of range for type real"},
        {"22P02", "ung\xc3\xbcltige Eingabesyntax f\xc3\xbcr Typ bigint: \xc2\xbb"
                  "4242424242\xc2\xab"},
        {"22008", "date/time field value out of range: \"4242424242\""},
    };
    struct db_failure out;

    for (size_t i = 0; i < ARRAY_LEN(cases); i++) {
        sqlstate_describe(&out, cases[i].sqlstate, "%s", cases[i].message);
        cr_expect_null(strstr(out.record, "4242"), "case %zu: %s", i, out.record);
        cr_expect_null(strstr(out.message, "4242"), "case %zu: %s", i, out.message);
        cr_expect_str_eq(out.sqlstate, cases[i].sqlstate, "case %zu", i);
        cr_expect_eq(strncmp(out.record, cases[i].sqlstate, 5), 0, "case %zu: %s", i, out.record);
    }
}

/* Guards that a long message is cut to the room there is. */
Test(sqlstate, describes_within_room)
{
    struct db_failure out;

    sqlstate_describe(&out, "42601", "%600s", "");
    cr_expect_eq(strlen(out.record), DB_ERROR_MAX - 1u);
    cr_expect_str_eq(out.record + strlen("42601 "), out.message);
}
