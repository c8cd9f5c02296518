#include "cli/moment.h"

#include "conf/conf.h"

#include <ctype.h>
#include <stdio.h>
#include <string.h>
#include <strings.h>
#include <time.h>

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

/* Reads a day into tm, which holds today's date on entry. Returns the rest of the text; all of it
 * if it does not begin with a day. */
static const char *read_day(const char *text, struct tm *tm, bool *named)
{
    const char *rest;
    int year, month, day, len = 0;

    *named = true;
    if ((rest = after_word(text, "today")) != NULL)
        return rest;
    if ((rest = after_word(text, "yesterday")) != NULL) {
        tm->tm_mday--;
        return rest;
    }
    if (sscanf(text, "%4d%*1[-/]%2d%*1[-/]%2d%n", &year, &month, &day, &len) == 3 && len >= 8 &&
        is_day(year, month, day)) {
        tm->tm_year = year - 1900;
        tm->tm_mon = month - 1;
        tm->tm_mday = day;
        return text + len;
    }
    *named = false;
    return text;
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
        len += 1 + (int)strspn(text + len + 1, "0123456789");
    return text + len;
}

/* Reads Z, +01, +0100 or +01:00 into seconds from UTC, without the sign. */
static bool read_zone(const char *text, long *east)
{
    int hours, minutes = 0, len = 0;

    *east = 0;
    if (strcasecmp(text, "Z") == 0 || strcasecmp(text, "UTC") == 0)
        return true;
    if ((text[0] != '+' && text[0] != '-') || sscanf(text + 1, "%2d%n", &hours, &len) != 1)
        return false;
    text += 1 + len;
    if (*text != '\0' && (sscanf(text + (*text == ':'), "%2d%n", &minutes, &len) != 1 ||
                          text[len + (*text == ':')] != '\0'))
        return false;
    *east = hours * 3600L + minutes * 60L;
    return true;
}

/* Converts a broken-down time to seconds. Returns false for an invalid zone or second. */
static bool to_seconds(struct tm tm, const char *zone, int64_t *seconds)
{
    struct tm same = tm;
    bool negative = zone[0] == '-';
    long east = 0;

    if (zone[0] != '\0' && !read_zone(zone, &east))
        return false;
    *seconds = zone[0] != '\0' ? timegm(&same) - (negative ? -east : east) : mktime(&same);
    return tm.tm_sec >= 0 && tm.tm_sec <= 60;
}

bool moment_read(const char *text, int64_t now, int64_t *seconds)
{
    time_t today = (time_t)now;
    const char *rest, *clock;
    struct tm tm;
    bool day, good;

    text += strspn(text, " ");
    if (strcasecmp(text, "now") == 0) {
        *seconds = now;
        return true;
    }
    if (read_age(text, now, seconds))
        return true;
    if (localtime_r(&today, &tm) == NULL)
        return false;
    tm.tm_hour = tm.tm_min = tm.tm_sec = 0;
    tm.tm_isdst = -1;
    rest = read_day(text, &tm, &day);
    rest += strspn(rest, " ");
    rest += day && (*rest == 'T' || *rest == 't');
    clock = read_clock(rest, &tm);
    if (clock == text)
        return false; /* neither a day nor a time */
    clock += strspn(clock, " ");
    good = to_seconds(tm, clock, seconds);
    if (good && !day && *seconds > now) {
        tm.tm_mday--;
        good = to_seconds(tm, clock, seconds);
    }
    return good;
}
