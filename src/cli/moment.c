#include "cli/moment.h"

#include "conf/conf.h"

#include <ctype.h>
#include <stdio.h>
#include <string.h>
#include <strings.h>
#include <time.h>

#define DIGITS "0123456789"

enum { DAY_SECONDS = 86400 };

/* Reads "2h", "-2h" and "2 hours ago". */
static bool read_age(const char *text, int64_t now, int64_t *seconds)
{
    char age[64];
    size_t len = strlen(text);
    long ms;

    if (len > 4 && strcasecmp(text + len - 4, " ago") == 0)
        len -= 4;
    if (text[0] == '-')
        text++, len--;
    if (len >= sizeof(age))
        return false;
    snprintf(age, sizeof(age), "%.*s", (int)len, text);
    if (!conf_time(age, &ms))
        return false;
    *seconds = now - (ms + 999) / 1000; /* rounded up: 1ms is a second */
    return true;
}

/* Returns the text after a word, ignoring case; NULL if text does not begin with the word. */
static const char *after_word(const char *text, const char *word)
{
    size_t len = strlen(word);

    return strncasecmp(text, word, len) == 0 && isalnum((unsigned char)text[len]) == 0 ? text + len
                                                                                       : NULL;
}

/* Returns whether the date exists, unlike 30 February or day 0. */
static bool is_day(int year, int month, int day)
{
    struct tm tm = {.tm_year = year - 1900, .tm_mon = month - 1, .tm_mday = day};

    (void)timegm(&tm);
    return tm.tm_mon == month - 1 && tm.tm_mday == day;
}

/* The day of a moment, as it was typed. */
struct day {
    enum { DAY_NONE, DAY_RELATIVE, DAY_DATE } kind;
    int before; /* of a relative day: 1 for yesterday */
};

/* Reads a day; a date goes into tm. The year comes first and has four digits, because 01/02/03 can
 * be read in several ways. Returns the rest of the text; all of it if it does not begin with a day.
 */
static const char *read_day(const char *text, struct tm *tm, struct day *day)
{
    static const char *const relative[] = {"today", "yesterday"};
    int year, month, mday, len = 0;

    for (int before = 0; before < (int)ARRAY_LEN(relative); before++) {
        *day = (struct day){DAY_RELATIVE, before};
        if (after_word(text, relative[before]) != NULL)
            return after_word(text, relative[before]);
    }
    *day = (struct day){DAY_NONE, 0};
    if (strspn(text, DIGITS) != 4 ||
        sscanf(text, "%4d%*1[-/]%2d%*1[-/]%2d%n", &year, &month, &mday, &len) != 3 ||
        !is_day(year, month, mday))
        return text;
    *tm = (struct tm){.tm_year = year - 1900, .tm_mon = month - 1, .tm_mday = mday};
    day->kind = DAY_DATE;
    return text + len;
}

/* Reads 17:05, 17:05:30 or 17:05:30.123. Returns the rest of the text; all of it if it does not
 * begin with a time. */
static const char *read_clock(const char *text, struct tm *tm)
{
    int hour, minute, len = 0, more = 0;

    if (sscanf(text, "%2d:%2d%n", &hour, &minute, &len) != 2 || len < 4 || hour < 0 || hour > 24 ||
        minute < 0 || minute > 59)
        return text;
    tm->tm_hour = hour;
    tm->tm_min = minute;
    if (sscanf(text + len, ":%2d%n", &tm->tm_sec, &more) == 1 && more == 3)
        len += more;
    if (text[len] == '.' && more == 3)
        len += 1 + (int)strspn(text + len + 1, DIGITS);
    return text + len;
}

struct zone {
    bool given; /* otherwise it is the local one */
    long east;  /* seconds from UTC */
};

/* Reads Z, +01, +0100, +01:00 or nothing. */
static bool read_zone(const char *text, struct zone *zone)
{
    const int sign = text[0] == '-' ? -1 : 1;
    int hours, minutes = 0, len = 0;

    *zone = (struct zone){.given = text[0] != '\0'};
    if (!zone->given || strcasecmp(text, "Z") == 0 || strcasecmp(text, "UTC") == 0)
        return true;
    if ((text[0] != '+' && text[0] != '-') || isdigit((unsigned char)text[1]) == 0 ||
        sscanf(text + 1, "%2d%n", &hours, &len) != 1)
        return false;
    text += 1 + len;
    if (*text != '\0') {
        text += *text == ':';
        if (strspn(text, DIGITS) != 2 || text[2] != '\0' || sscanf(text, "%2d", &minutes) != 1)
            return false;
    }
    zone->east = sign * (hours * 3600L + minutes * 60L);
    return hours < 16 && minutes < 60;
}

/* Sets the date in tm to today's in the zone. */
static bool set_today(int64_t now, struct zone zone, struct tm *tm)
{
    const time_t time = (time_t)(now + zone.east);
    struct tm today;

    if ((zone.given ? gmtime_r(&time, &today) : localtime_r(&time, &today)) == NULL)
        return false;
    tm->tm_year = today.tm_year;
    tm->tm_mon = today.tm_mon;
    tm->tm_mday = today.tm_mday;
    return true;
}

/* When a clock showed a time. The two differ in the hour that the end of summer time repeats. */
struct occurrences {
    int64_t first, last;
};

/* Returns the seconds by which the local clock is ahead of UTC at a time. */
static int64_t local_east(int64_t seconds)
{
    const time_t time = (time_t)seconds;
    struct tm tm;

    return localtime_r(&time, &tm) != NULL ? timegm(&tm) - seconds : 0;
}

/* Tries the local offsets of the day before and of the day after. A time that the clock has skipped
 * counts as if it had not been put forward yet. */
static struct occurrences find_occurrences(struct tm tm, struct zone zone)
{
    const int64_t shown = timegm(&tm);
    const int64_t before = shown - (zone.given ? zone.east : local_east(shown - DAY_SECONDS));
    const int64_t after = shown - (zone.given ? zone.east : local_east(shown + DAY_SECONDS));

    if (zone.given || after + local_east(after) != shown)
        return (struct occurrences){before, before};
    return (struct occurrences){before + local_east(before) == shown ? before : after, after};
}

/* Returns when the clock has last shown the time in tm, which has today's date. */
static int64_t last_occurrence(struct tm tm, struct zone zone, int64_t now)
{
    for (;; tm.tm_mday--) {
        const struct occurrences at = find_occurrences(tm, zone);

        if (at.first <= now)
            return at.last <= now ? at.last : at.first;
    }
}

static bool read_timestamp(const char *text, int64_t now, int64_t *seconds)
{
    struct tm tm = {0};
    struct occurrences at;
    struct zone zone;
    struct day day;
    const char *clock = read_day(text, &tm, &day), *rest;

    clock += strspn(clock, " ");
    clock += day.kind != DAY_NONE && (*clock == 'T' || *clock == 't');
    rest = read_clock(clock, &tm);
    if (rest == text)
        return false; /* neither a day nor a time */
    if (tm.tm_sec < 0 || tm.tm_sec > 60 || !read_zone(rest + strspn(rest, " "), &zone) ||
        (day.kind != DAY_DATE && !set_today(now, zone, &tm)))
        return false;
    if (day.kind == DAY_NONE) {
        *seconds = last_occurrence(tm, zone, now);
        return true;
    }
    tm.tm_mday -= day.before;
    at = find_occurrences(tm, zone);
    *seconds = at.first > 0 ? at.first : 1;
    return at.first == at.last || rest == clock; /* a day begins at its first midnight */
}

bool moment_read(const char *text, int64_t now, int64_t *seconds)
{
    text += strspn(text, " ");
    if (strcasecmp(text, "now") == 0) {
        *seconds = now;
        return true;
    }
    tzset();
    return read_age(text, now, seconds) || read_timestamp(text, now, seconds);
}
