/* moment: what people type behind --since and --until. */
#include "cli/moment.h"

#include <criterion/criterion.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>

enum { NOW = 1797609412 }; /* 2026-12-18 15:56:52 UTC, 16:56:52 in Berlin */

static bool read_seconds(const char *text, int64_t now, int64_t *seconds)
{
    const char *wrong = moment_parse(text, now, seconds);

    *seconds /= 1000000;
    return wrong == NULL;
}

static void in_berlin(void)
{
    setenv("TZ", "CET-1CEST,M3.5.0,M10.5.0/3", 1);
    tzset();
}

/* Ages, days and times, in the reader's zone or in the one that is named. */
Test(moment, reads, .init = in_berlin)
{
    static const struct {
        const char *text;
        int64_t seconds;
    } cases[] = {
        {"now", NOW},
        {"2h", NOW - 7200},
        {"2 hours", NOW - 7200},
        {"2 Hours ago", NOW - 7200},
        {"-90m", NOW - 5400},
        {"1d 4h", NOW - 28 * 3600},
        {"1w", NOW - 7 * 86400},
        {"900ms", NOW - 1},
        {"today", 1797548400},
        {"yesterday", 1797462000},
        {"Yesterday 17:05", 1797462000 + 17 * 3600 + 300},
        {"2026-12-01", 1796079600},
        {"2026/12/01", 1796079600},
        {"2026-12-01 17:05", 1796079600 + 17 * 3600 + 300},
        {"2026-12-01T17:05:30", 1796079600 + 17 * 3600 + 330},
        {"2026-12-01T16:05:30Z", 1796079600 + 17 * 3600 + 330},
        {"2026-12-01 16:05:30.123456+00", 1796079600 + 17 * 3600 + 330},
        {"2026-12-01T11:05:30-05:00", 1796079600 + 17 * 3600 + 330},
        {"2026-07-01 00:00", 1782856800}, /* in summer */
        {"16:50", 1797548400 + 16 * 3600 + 3000},
        {"23:00", 1797548400 - 3600}, /* not today's, which is still to come */
        {"2026-11-30 24:00", 1796079600},
        {"1970-01-01Z", 1}, /* 0 would mean that no time was given */
        {"0027-01-01", 1},
        {"2026-10-25 02:30+01:00", 1792891800},
        {"2026-10-25 03:00", 1792893600}, /* just after the repeated hour */
        {"2026-03-29 02:30", 1774747800}, /* the clock has skipped it */
        {"yesterday 6pm", 1797462000 + 18 * 3600},
        {"12am", 1797548400},
        {"12:30 PM", 1797548400 + 12 * 3600 + 1800},
        {"Dec 1", 1796079600},
        {"1 December", 1796079600},
        {"Dec 1, 2026", 1796079600},
        {"01-Dec-2026", 1796079600},
        {"Jan 4", 1799017200},  /* 2027, which is near */
        {"Jan 31", 1769814000}, /* 2026 */
        {"1 December 2026 11pm", 1796079600 + 23 * 3600},
        {"Dec 1, 2026 at 6:00\xe2\x80\xafPM GMT+1", 1796079600 + 18 * 3600},
        {"Dec 1, 2026, 12:00 PM GMT-5", 1796079600 + 18 * 3600},
        {"Tue Dec 01 2026 18:00:00 GMT+0100 (Central European Standard Time)",
         1796079600 + 18 * 3600},
        {"Tue Dec  1 18:00:00 CET 2026", 1796079600 + 18 * 3600},
        {"2026-10-25 02:30 CEST", 1792888200},
        {"2026-10-25 02:30 CET", 1792891800},
        {"2026-07-01 00:00 CET", 1782856800 + 3600},
        {"01/Dec/2026:17:00:00 +0000", 1796079600 + 18 * 3600},
        {"Dec 1, 2026 @ 18:00:00.000", 1796079600 + 18 * 3600},
        {"6:00 PM on Dec 1, 2026", 1796079600 + 18 * 3600},
        {"Tues Dec 1 2026 17:00 (UTC)", 1796079600 + 18 * 3600},
        {"Dec 1, 2026 18:00 (UTC+01:00)", 1796079600 + 18 * 3600},
        {"2026-12-01 T18:00", 1796079600 + 18 * 3600},
        {"2026-12-01UTC", 1796079600 + 3600},
        {"2026-Dec-02 02:30 ACST", 1796079600 + 18 * 3600},
        {"2026.12.01 18:00 MEZ", 1796079600 + 18 * 3600},
        {"Thurs, 3 Sept 2026", 1788386400},
        {"Thursday, 3 September 2026", 1788386400},
        {"Dec-01-2026", 1796079600},
        {"01Dec2026", 1796079600},
    };

    for (size_t i = 0; i < ARRAY_LEN(cases); i++) {
        int64_t got = 0;

        cr_expect(read_seconds(cases[i].text, NOW, &got), "%s", cases[i].text);
        cr_expect_eq(got, cases[i].seconds, "%s: %ld, not %ld", cases[i].text, (long)got,
                     (long)cases[i].seconds);
    }
}

/* On the first of a month, yesterday is in another one. */
Test(moment, first_of_a_month, .init = in_berlin)
{
    int64_t got;

    cr_expect(read_seconds("yesterday 17:05", 1796079600 + 60, &got));
    cr_expect_eq(got, 1796079600 - 86400 + 17 * 3600 + 300);
    cr_expect_not(read_seconds("yesterday 17:05:99", 1796079600 + 60, &got));
}

/* With a zone, the day is that of the zone, whatever the server's date is. */
Test(moment, named_zone_decides_the_day)
{
    static const char *const servers[] = {"UTC0", "EST5", "WEST12", "EAST-14"};
    static const int64_t midnight = 1797552000; /* 2026-12-18 00:00 UTC */
    static const struct {
        const char *text;
        int hours; /* after midnight; it is 03:30 */
    } cases[] = {{"03:00Z", 3},          {"04:00Z", -20},          {"today Z", 0},
                 {"17:00+14", 3},        {"yesterday 23:00Z", -1}, {"15:00-12:00", 3},
                 {"today 01:00-05", -18}};

    for (size_t s = 0; s < ARRAY_LEN(servers); s++) {
        setenv("TZ", servers[s], 1);
        for (size_t i = 0; i < ARRAY_LEN(cases); i++) {
            int64_t got = 0;

            cr_expect(read_seconds(cases[i].text, midnight + 3 * 3600 + 1800, &got));
            cr_expect_eq(got, midnight + cases[i].hours * 3600, "%s in %s", cases[i].text,
                         servers[s]);
        }
    }
}

/* A time alone is its last occurrence, also in the hour that the end of summer time repeats. */
Test(moment, repeated_hour, .init = in_berlin)
{
    static const int64_t first = 1792888200, second = first + 3600; /* 2026-10-25 02:30 */
    int64_t got;

    cr_expect(read_seconds("02:30", second - 60, &got) && got == first);
    cr_expect(read_seconds("02:30", second + 60, &got) && got == second);
}

/* A fraction is kept, so that a link or a time from psql means exactly that time. */
Test(moment, fraction)
{
    int64_t got;

    cr_expect_null(moment_parse("2026-12-01 16:05:30.1234567+00", NOW, &got));
    cr_expect_eq(got, INT64_C(1796141130123456));
}

/* The name of a zone applies to that one time. */
Test(moment, keeps_the_local_zone, .init = in_berlin)
{
    int64_t got;

    cr_expect(read_seconds("2026-12-01 08:00 Asia/Tokyo", NOW, &got) && got == 1796079600);
    cr_expect(read_seconds("2026-12-01", NOW, &got) && got == 1796079600);
}

Test(moment, says_what_is_wrong, .init = in_berlin)
{
    static const char *const cases[][2] = {{"soon", "needs a time such as"},
                                           {"2026-10-25 02:30", "twice"},
                                           {"17:05 IST", "no time zone"},
                                           {"Mon Dec 1 2026", "weekday"}};
    int64_t got;

    for (size_t i = 0; i < ARRAY_LEN(cases); i++)
        cr_expect_not_null(strstr(moment_parse(cases[i][0], NOW, &got), cases[i][1]), "%s",
                           cases[i][0]);
}

/* Anything else is refused, and never taken for something near it. */
Test(moment, refuses, .init = in_berlin)
{
    static const char *const texts[] = {"",
                                        "5",
                                        "x",
                                        "2 fortnights",
                                        "2026-13-01",
                                        "2026-02-30",
                                        "2026-12",
                                        "25:00",
                                        "12:60",
                                        "tomorrow",
                                        "17:05 or",
                                        "2026-12-01 x",
                                        "yesterdays",
                                        "1h 2",
                                        "1d-2h",
                                        "2026-12-01 17",
                                        "2026-12-00",
                                        "2026-00-10",
                                        "2026-12--1",
                                        "01/01/27",
                                        "27-01-01",
                                        "1/12/2026",
                                        "17:05+530",
                                        "17:05+-1",
                                        "17:05+01:60",
                                        "24:30",
                                        "13pm",
                                        "0am",
                                        "6 pm pm",
                                        "Jan",
                                        "Jan 2027",
                                        "Jan 4 27",
                                        "Jan 4 1800",
                                        "Jan 6 pm",
                                        "Feb 30",
                                        "Feb 29 2027",
                                        "4",
                                        "Monday",
                                        "Monday 17:05",
                                        "Mon Dec 1 2026",
                                        "Dec 1 Dec 2",
                                        "yesterday Dec 1",
                                        "17:05 18:05",
                                        "17:05 IST",
                                        "17:05 CST",
                                        "17:05 Europe/Nowhere",
                                        "17:05 Europe/",
                                        "17:05 CET+1",
                                        "17:05 GMT+1 EST",
                                        "17:05 GMT 1",
                                        "2026-12-01 2027",
                                        "1.12.2026",
                                        "Dec 1:17:05",
                                        "17:05:18:05",
                                        "2026-12-01T17",
                                        "()",
                                        "at",
                                        "2026-10-25 02:30" /* the clock shows it twice */};
    int64_t got;

    for (size_t i = 0; i < ARRAY_LEN(texts); i++)
        cr_expect_not(read_seconds(texts[i], NOW, &got), "%s", texts[i]);
}
