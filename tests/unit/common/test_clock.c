#include "common/clock.h"

#include "common/compiler.h"

#include <criterion/criterion.h>
#include <limits.h>
#include <string.h>
#include <time.h>

/* Guards that a deadline that is past leaves nothing, and never a negative time-out. */
Test(clock, left_is_never_negative)
{
    const int64_t now = clock_ms();
    const int64_t past[] = {now - 1, now - 1000, 0, -1, INT64_MIN / 2};

    for (size_t i = 0; i < ARRAY_LEN(past); i++)
        cr_expect_eq(clock_left(past[i]), 0, "deadline %lld", (long long)past[i]);
}

/* Guards that what is left is in milliseconds and fits poll's int. */
Test(clock, left_is_bounded)
{
    const int64_t now = clock_ms();
    int left = clock_left(now + 10000);

    cr_expect(left > 8000 && left <= 10000, "left %d of 10000", left);
    cr_expect_eq(clock_left(now + (int64_t)INT_MAX * 4), INT_MAX);
    cr_expect_eq(clock_left(INT64_MAX), INT_MAX);
}

/* Guards that the monotonic clock counts milliseconds and does not go back. */
Test(clock, milliseconds_pass)
{
    const struct timespec t = {0, 50000000};
    int64_t from = clock_ms(), took;

    nanosleep(&t, NULL);
    took = clock_ms() - from;
    cr_expect(took >= 49 && took < 5000, "50 ms took %lld", (long long)took);
}

/* Guards that a signature's age is judged by the wall clock in seconds. */
Test(clock, wall_is_seconds_since_1970)
{
    int64_t off = clock_wall() - (int64_t)time(NULL);

    cr_expect(off >= -1 && off <= 1, "off by %lld", (long long)off);
}

/* Guards that a pause before a further try stays in its bounds and within the deadline. */
Test(clock, jitter_keeps_to_its_bounds, .timeout = 20)
{
    static const struct {
        const char *name;
        int low, high, deadline; /* the deadline from now on */
        int64_t least, most;
    } cases[] = {
        {"between low and high", 40, 60, 10000, 39, 1500},
        {"low is high", 30, 30, 10000, 29, 1500},
        {"the deadline is nearer", 5000, 6000, 40, 35, 2000},
        {"the deadline is past", 5000, 6000, -10, 0, 1500},
        {"no pause", 0, 0, 10000, 0, 1500},
        {"more than a second", 1050, 1050, 10000, 1049, 3000},
    };

    for (size_t i = 0; i < ARRAY_LEN(cases); i++) {
        int64_t from = clock_ms(), took;

        clock_jitter(cases[i].low, cases[i].high, from + cases[i].deadline);
        took = clock_ms() - from;
        cr_expect(took >= cases[i].least && took <= cases[i].most, "%s: %lld ms", cases[i].name,
                  (long long)took);
    }
}

/* Guards that two that were in each other's way do not pause alike. */
Test(clock, jitter_varies, .timeout = 20)
{
    int64_t least = INT64_MAX, most = 0;

    for (int i = 0; i < 20; i++) {
        int64_t from = clock_ms(), took;

        clock_jitter(1, 60, from + 10000);
        took = clock_ms() - from;
        least = took < least ? took : least;
        most = took > most ? took : most;
    }
    cr_expect(most - least >= 5, "twenty pauses from %lld to %lld ms", (long long)least,
              (long long)most);
}

/* Guards that a provider's time counts in its own zone, and that any other text is no time. */
Test(clock, reads_times)
{
    static const struct {
        const char *text;
        int64_t seconds; /* -1: no time */
    } cases[] = {
        {"1970-01-01T00:00:00Z", 0},
        {"2026-01-31T12:00:00Z", 1769860800},
        {"2026-01-31T12:00:00.123456Z", 1769860800},
        {"2026-01-31T13:30:00+01:30", 1769860800},
        {"2026-01-31T07:00:00.5-0500", 1769860800},
        {"2026-01-31T12:00:00", 1769860800},
        {"2026-01-31T12:00:00.551", 1769860800},
        {"2026-01-31T12:00:00.123456789-00:00", 1769860800},
        {"2026-02-01T02:00:00+14:00", 1769860800},
        {"2026-01-31T17:45:00+0545", 1769860800},
        {"2026-01-31T11:30:00-00:30", 1769860800},
        {"2016-12-31T23:59:60Z", 1483228800},
        {"2028-02-29T00:00:00Z", 1835395200},
        {"9999-12-31T23:59:59Z", 253402300799},
        {"2026-13-31T12:00:00Z", -1},
        {"2026-1-31T12:00:00Z", -1},
        {"2026-01-31T12:00:00+", -1},
        {"2026-01-31T12:00:00+01:00 ", -1},
        {"2026-01-31T12:00Z", -1},
        {"2026-01-31 12:00:00Z", -1},
        {"2026-01-31T12:00:00Zulu", -1},
        {"2026-01-31T12:00:00+1:00", -1},
        {"26-01-31T12:00:00Z", -1},
        {"1769860800", -1},
        {"", -1},
    };

    for (size_t i = 0; i < ARRAY_LEN(cases); i++) {
        int64_t seconds = -1;
        bool good = clock_read(cases[i].text, strlen(cases[i].text), &seconds);

        cr_expect_eq(good, cases[i].seconds >= 0, "%s", cases[i].text);
        cr_expect_eq(seconds, cases[i].seconds, "%s: %lld", cases[i].text, (long long)seconds);
    }
}

Test(clock, reads_http_dates)
{
    cr_expect_eq(clock_read_http(" Thu, 03 May 2018 16:00:00 GMT\r\n"), 1525363200);
    cr_expect_eq(clock_read_http("Thu, 3 May 2018 16:00:00 GMT"), 1525363200);
    cr_expect_eq(clock_read_http("Mon, 31 Dec 2018 23:59:59 GMT"), 1546300799);
    cr_expect_eq(clock_read_http(" 30\r\n"), 0);
    cr_expect_eq(clock_read_http(""), 0);
}
