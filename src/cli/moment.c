/* A timestamp is read in two steps. The first takes its parts from the text, in any order, and each
 * at most once. The second finds when the zone's clock showed that day and time. No library does
 * this: getdate has no zones, and curl and PostgreSQL guess, the latter with GMT+1 in the west. */
#define _GNU_SOURCE /* strptime, strcasestr */
#include "cli/moment.h"

#include "conf/conf.h"

#include <ctype.h>
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <strings.h>
#include <sys/stat.h>
#include <time.h>

#define DIGITS  "0123456789"
#define LETTERS "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ"
#define SECOND  INT64_C(1000000)

enum { HOUR_SECONDS = 3600, DAY_SECONDS = 86400, FIRST_YEAR = 1970, ZONE_NAME_MAX = 64 };
/* A date without a year may be this far ahead, so that it can end a period that includes today. */
enum { DAYS_AHEAD = 31 };
#define LAST_SECOND INT64_C(253370764800) /* 9999-01-01; a later year has five digits somewhere */

static const char not_a_time[] =
    "needs a time such as 2h, 1d 4h, yesterday 6pm, 17:05, Dec 1 or 2026-12-01 17:05; "
    "beyond " CONF_TIME_LIMIT " ago, give a date";
static const char shown_twice[] =
    "is a time that the clock showed twice: add an offset such as +01:00";
static const char unknown_zone[] =
    "has a word that is no time zone, or may mean several: give an offset such as +01:00, or a "
    "name such as Europe/Berlin";
static const char other_weekday[] = "has a weekday that is not that of its date";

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

/* Step 1. Each function take_X reads a part at the start of a text. It returns the rest of the
 * text, or NULL if that part is not there or was read before, and then changes nothing. */

struct parts {
    enum { DAY_NONE, DAY_RELATIVE, DAY_DATE } day;
    int days_ago; /* of a relative day */
    struct tm tm; /* the date and the time of day */
    int64_t microseconds;
    int weekday;
    bool has_year, has_clock, has_weekday, has_offset;
    long east;                /* the offset, in seconds from UTC */
    char zone[ZONE_NAME_MAX]; /* in place of an offset; without either, the zone is the local one */
};

/* Browsers and spreadsheets write times with no-break spaces. */
static const char *skip_spaces(const char *text)
{
    static const char *const spaces[] = {" ", "\t", "\u00a0", "\u202f"};

    for (size_t i = 0; i < ARRAY_LEN(spaces);) {
        const size_t len = strlen(spaces[i]);

        if (strncmp(text, spaces[i++], len) == 0) {
            text += len;
            i = 0;
        }
    }
    return text;
}

/* Returns the text after a word, ignoring case; NULL if text does not begin with the word. */
static const char *after_word(const char *text, const char *word)
{
    size_t len = strlen(word);

    return strncasecmp(text, word, len) == 0 && isalnum((unsigned char)text[len]) == 0 ? text + len
                                                                                       : NULL;
}

/* Returns whether a text that follows a number or a name would make that a part of something else.
 */
static bool continues(const char *rest)
{
    return isalnum((unsigned char)*rest) != 0 || *rest == ':';
}

/* ISO 8601 has a T between the date and the time, and a web server's log has a colon. */
static bool introduces_clock(const char *text)
{
    return strspn(text, "Tt:") == 1 && isdigit((unsigned char)text[1]) != 0;
}

static bool is_utc(const char *text)
{
    return after_word(text, "Z") != NULL || after_word(text, "UTC") != NULL;
}

static const char *take_relative_day(const char *text, struct parts *p)
{
    static const char *const days[] = {"today", "yesterday"};

    for (int ago = 0; p->day == DAY_NONE && ago < (int)ARRAY_LEN(days); ago++) {
        if (after_word(text, days[ago]) != NULL) {
            p->day = DAY_RELATIVE;
            p->days_ago = ago;
            return after_word(text, days[ago]);
        }
    }
    return NULL;
}

/* A date of numbers begins with its four-digit year, because 01/02/03 can be read in several ways.
 */
static const char *take_date(const char *text, struct parts *p)
{
    static const char *const formats[] = {
        "%Y-%m-%d", "%Y/%m/%d", "%Y.%m.%d", "%Y-%b-%d", "%Y %b %d", "%d-%b-%Y", "%d/%b/%Y",
        "%d.%b.%Y", "%d%b%Y",   "%b-%d-%Y", "%b/%d/%Y", "%d %b",    "%d. %b",   "%b %d"};

    for (size_t i = 0; p->day == DAY_NONE && i < ARRAY_LEN(formats); i++) {
        const bool has_year = strstr(formats[i], "%Y") != NULL;
        const bool year_leads = strncmp(formats[i], "%Y", 2) == 0;
        struct tm tm = {0};
        const char *rest = strptime(text, formats[i], &tm);

        if (rest == NULL || (has_year && p->has_year) ||
            year_leads != (strspn(text, DIGITS) == 4) ||
            (has_year && !year_leads && tm.tm_year + 1900 < FIRST_YEAR))
            continue;
        if (continues(rest) && !(has_year && (introduces_clock(rest) || is_utc(rest))))
            continue;
        p->day = DAY_DATE;
        p->tm.tm_mon = tm.tm_mon;
        p->tm.tm_mday = tm.tm_mday;
        if (has_year)
            p->tm.tm_year = tm.tm_year;
        p->has_year |= has_year;
        return rest;
    }
    return NULL;
}

/* A year follows its date. A smaller number than 1970 may be a time of day. */
static const char *take_year(const char *text, struct parts *p)
{
    if (p->day != DAY_DATE || p->has_year || strspn(text, DIGITS) != 4 || continues(text + 4) ||
        atoi(text) < FIRST_YEAR)
        return NULL;
    p->has_year = true;
    p->tm.tm_year = atoi(text) - 1900;
    return text + 4;
}

static const char *take_weekday(const char *text, struct parts *p)
{
    struct tm tm = {0};
    const char *rest = strptime(text, "%a", &tm);

    if (p->has_weekday || rest == NULL || continues(rest))
        return NULL;
    p->has_weekday = true;
    p->weekday = tm.tm_wday;
    return rest;
}

/* Reads ":05" into *number, and returns the rest; the whole text if it begins otherwise. */
static const char *read_sixtieths(const char *text, int *number)
{
    if (text[0] != ':' || strspn(text + 1, DIGITS) != 2)
        return text;
    *number = atoi(text + 1);
    return text + strlen(":05");
}

/* Reads ".123" in the same way. */
static const char *read_fraction(const char *text, int64_t *microseconds)
{
    if (text[0] != '.' || isdigit((unsigned char)text[1]) == 0)
        return text;
    for (int64_t unit = SECOND / 10; isdigit((unsigned char)*++text) != 0; unit /= 10)
        *microseconds += unit * (*text - '0');
    return text;
}

/* Reads 17:05, 17:05:30, 17:05:30.123, 5:05 PM or 5pm. 24:00 is the end of a day. */
static const char *take_clock(const char *text, struct parts *p)
{
    const size_t digits = strspn(text, DIGITS);
    int hour, minute = 0, second = 0;
    int64_t microseconds = 0;
    const char *after_minute = read_sixtieths(text + digits, &minute);
    const char *rest = read_sixtieths(after_minute, &second), *am, *pm;

    if (p->has_clock || digits < 1 || digits > 2)
        return NULL;
    hour = atoi(text);
    if (rest != after_minute)
        rest = read_fraction(rest, &microseconds);
    am = after_word(skip_spaces(rest), "am");
    pm = after_word(skip_spaces(rest), "pm");
    if (am != NULL || pm != NULL) {
        if (hour < 1 || hour > 12)
            return NULL;
        hour = hour % 12 + (pm != NULL ? 12 : 0);
        rest = pm != NULL ? pm : am;
    } else if (after_minute == text + digits) {
        return NULL;
    }
    if (minute > 59 || second > 60 || hour * HOUR_SECONDS + minute * 60 + second > DAY_SECONDS)
        return NULL;
    p->has_clock = true;
    p->tm.tm_hour = hour;
    p->tm.tm_min = minute;
    p->tm.tm_sec = second;
    p->microseconds = microseconds;
    return rest;
}

static bool may_take_zone(const struct parts *p)
{
    return (p->has_clock || p->day != DAY_NONE) && !p->has_offset && p->zone[0] == '\0';
}

/* Reads +1, +01, +0100 or +01:00, which may follow GMT or UTC. A plus is always east. JavaScript
 * adds the zone's name in parentheses, which says no more than the offset. */
static const char *take_offset(const char *text, struct parts *p)
{
    const bool is_named = strncasecmp(text, "GMT", 3) == 0 || strncasecmp(text, "UTC", 3) == 0;
    const char *sign = is_named ? text + 3 : text, *rest;
    int hours, minutes = 0;
    size_t digits;

    if (!may_take_zone(p) || (*sign != '+' && *sign != '-'))
        return NULL;
    digits = strspn(sign + 1, DIGITS);
    if (digits != 1 && digits != 2 && digits != 4)
        return NULL;
    hours = atoi(sign + 1);
    rest = sign + 1 + digits;
    if (digits == 4) {
        minutes = hours % 100;
        hours /= 100;
    } else {
        rest = read_sixtieths(rest, &minutes);
    }
    if (hours > 15 || minutes > 59 || continues(rest))
        return NULL;
    p->has_offset = true;
    p->east = (*sign == '-' ? -1 : 1) * (hours * 60L + minutes) * 60;
    if (*skip_spaces(rest) == '(' && strchr(rest, ')') != NULL)
        return strchr(rest, ')') + 1;
    return rest;
}

/* Takes any word for the name of a zone. Step 2 refuses it if it is none. */
static const char *take_zone(const char *text, struct parts *p)
{
    size_t len = strspn(text, LETTERS);

    if (text[len] == '/')
        len = strspn(text, LETTERS DIGITS "/_+-");
    if (!may_take_zone(p) || len == 0 || len >= sizeof(p->zone) || continues(text + len))
        return NULL;
    memcpy(p->zone, text, len);
    return text + len;
}

static const char *take_filler(const char *text, struct parts *p)
{
    if (strchr(",@()", text[0]) != NULL ||
        (p->day != DAY_NONE && !p->has_clock && introduces_clock(text)))
        return text + 1;
    return after_word(text, "at") != NULL ? after_word(text, "at") : after_word(text, "on");
}

/* strptime knows only the abbreviations of three letters. */
static void shorten_names(char *text)
{
    static const char *const names[] = {"Sept", "Tues", "Weds", "Thur", "Thurs"};

    for (size_t i = 0; i < ARRAY_LEN(names); i++) {
        char *name = strcasestr(text, names[i]);
        const char *rest = name != NULL ? after_word(name, names[i]) : NULL;

        if (rest != NULL)
            memmove(name + 3, rest, strlen(rest) + 1);
    }
}

static bool take_parts(const char *text, struct parts *p)
{
    static const char *(*const takers[])(const char *, struct parts *) = {
        take_filler,  take_relative_day, take_clock,  take_date,
        take_weekday, take_year,         take_offset, take_zone};
    char copy[256];

    if (snprintf(copy, sizeof(copy), "%s", text) >= (int)sizeof(copy))
        return false;
    shorten_names(copy);
    text = copy;
    while (*(text = skip_spaces(text)) != '\0') {
        const char *rest = NULL;

        for (size_t i = 0; rest == NULL && i < ARRAY_LEN(takers); i++)
            rest = takers[i](text, p);
        if (rest == NULL)
            return false;
        text = rest;
    }
    return p->day != DAY_NONE || (p->has_clock && !p->has_weekday);
}

/* Step 2. The zone is the offset in the parts, or else that of localtime. */

/* Returns the seconds by which the zone's clock is ahead of UTC at a time. */
static int64_t east_at(const struct parts *p, int64_t seconds)
{
    const time_t time = (time_t)seconds;
    struct tm tm;

    if (p->has_offset)
        return p->east;
    return localtime_r(&time, &tm) != NULL ? timegm(&tm) - seconds : 0;
}

/* When a clock showed a time. The two differ in the hour that the end of summer time repeats. */
struct occurrences {
    int64_t first, last;
};

/* Tries the offsets of the day before and of the day after. A time that the clock has skipped
 * counts as if it had not been put forward yet. */
static struct occurrences find_occurrences(const struct parts *p, struct tm tm)
{
    const int64_t shown = timegm(&tm);
    const int64_t before = shown - east_at(p, shown - DAY_SECONDS);
    const int64_t after = shown - east_at(p, shown + DAY_SECONDS);

    if (after + east_at(p, after) != shown)
        return (struct occurrences){before, before};
    return (struct occurrences){before + east_at(p, before) == shown ? before : after, after};
}

/* Returns when the clock has last shown the time in tm, which has today's date. */
static int64_t last_occurrence(const struct parts *p, struct tm tm, int64_t now)
{
    for (;; tm.tm_mday--) {
        const struct occurrences at = find_occurrences(p, tm);

        if (at.first <= now)
            return at.last <= now ? at.last : at.first;
    }
}

/* Returns the date of tm, with its weekday. A day that its month lacks is in the next month. */
static struct tm normal_date(const struct tm *tm, int64_t *midnight)
{
    struct tm date = {.tm_year = tm->tm_year, .tm_mon = tm->tm_mon, .tm_mday = tm->tm_mday};

    *midnight = timegm(&date);
    return date;
}

/* Fills in what the text has left out of the date. Returns NULL, or why there is no such date. */
static const char *complete_date(const struct parts *p, int64_t now, struct tm *tm)
{
    const time_t shown = (time_t)(now + east_at(p, now));
    struct tm today, date;
    int64_t midnight;

    *tm = p->tm;
    if (gmtime_r(&shown, &today) == NULL)
        return not_a_time;
    if (p->day != DAY_DATE) {
        tm->tm_mon = today.tm_mon;
        tm->tm_mday = today.tm_mday - p->days_ago;
    }
    if (!p->has_year)
        tm->tm_year = today.tm_year + (p->day == DAY_DATE ? 1 : 0);
    date = normal_date(tm, &midnight);
    while (!p->has_year && midnight > shown + (int64_t)DAYS_AHEAD * DAY_SECONDS) {
        tm->tm_year--;
        date = normal_date(tm, &midnight);
    }
    if (p->day == DAY_DATE && date.tm_mday != tm->tm_mday)
        return not_a_time;
    return p->has_weekday && date.tm_wday != p->weekday ? other_weekday : NULL;
}

static const char *find_time(const struct parts *p, int64_t now, int64_t *seconds)
{
    struct occurrences at;
    struct tm tm;
    const char *wrong = complete_date(p, now, &tm);

    if (wrong != NULL)
        return wrong;
    if (p->day == DAY_NONE) {
        *seconds = last_occurrence(p, tm, now);
        return NULL;
    }
    at = find_occurrences(p, tm);
    *seconds = at.first; /* a day begins at its first midnight */
    return at.first == at.last || !p->has_clock ? NULL : shown_twice;
}

/* Finds the offset for which the local zone has the abbreviation at about that time, or in the
 * opposite season. */
static bool find_local_abbreviation(const struct parts *p, int64_t seconds, long *east)
{
    static const int days[] = {0, -1, 1, -91, 91, -182};

    for (size_t i = 0; i < ARRAY_LEN(days); i++) {
        const time_t time = (time_t)(seconds + (int64_t)days[i] * DAY_SECONDS);
        char name[ZONE_NAME_MAX];
        struct tm tm;

        if (localtime_r(&time, &tm) != NULL && strftime(name, sizeof(name), "%Z", &tm) > 0 &&
            strcasecmp(name, p->zone) == 0) {
            *east = (long)east_at(p, time);
            return true;
        }
    }
    return false;
}

/* Replaces an abbreviation with its offset. The local zone's own comes first. The table lacks those
 * that several regions use, such as BST, CST and IST. */
static bool resolve_abbreviation(struct parts *p, int64_t now)
{
    static const struct {
        const char *name;
        double hours;
    } zones[] = {
        {"Z", 0},     {"UT", 0},     {"UTC", 0},     {"GMT", 0},    {"WET", 0},    {"WEST", 1},
        {"CET", 1},   {"CEST", 2},   {"EET", 2},     {"EEST", 3},   {"MSK", 3},    {"HKT", 8},
        {"SGT", 8},   {"AWST", 8},   {"JST", 9},     {"KST", 9},    {"AEST", 10},  {"AEDT", 11},
        {"NZST", 12}, {"NZDT", 13},  {"EDT", -4},    {"EST", -5},   {"CDT", -5},   {"MDT", -6},
        {"MST", -7},  {"PDT", -7},   {"PST", -8},    {"AKDT", -8},  {"AKST", -9},  {"HST", -10},
        {"MET", 1},   {"MEST", 2},   {"MEZ", 1},     {"MESZ", 2},   {"WAT", 1},    {"SAST", 2},
        {"EAT", 3},   {"IDT", 3},    {"PKT", 5},     {"NPT", 5.75}, {"ICT", 7},    {"MYT", 8},
        {"PHT", 8},   {"ACST", 9.5}, {"ACDT", 10.5}, {"NDT", -2.5}, {"NST", -3.5}, {"ADT", -3},
        {"ART", -3},  {"BRT", -3},   {"COT", -5},    {"PET", -5}};
    int64_t about = now;

    (void)find_time(p, now, &about); /* the caller reports what is wrong */
    p->has_offset = find_local_abbreviation(p, about, &p->east);
    for (size_t i = 0; !p->has_offset && i < ARRAY_LEN(zones); i++) {
        p->has_offset = strcasecmp(zones[i].name, p->zone) == 0;
        p->east = (long)(zones[i].hours * HOUR_SECONDS);
    }
    return p->has_offset;
}

/* The C library reads a zone such as Europe/Berlin only from TZ, and takes an unknown one for UTC.
 */
static const char *find_time_in_zone(const struct parts *p, int64_t now, int64_t *seconds)
{
    const char *local = getenv("TZ"), *wrong;
    char path[PATH_MAX], saved[PATH_MAX];
    struct stat file;

    snprintf(saved, sizeof(saved), "%s", local != NULL ? local : "");
    snprintf(path, sizeof(path), ":/usr/share/zoneinfo/%s", p->zone);
    if (isupper((unsigned char)p->zone[0]) == 0 || stat(path + 1, &file) != 0 ||
        !S_ISREG(file.st_mode) || setenv("TZ", path, 1) != 0)
        return unknown_zone;
    tzset();
    wrong = find_time(p, now, seconds);
    if ((local != NULL ? setenv("TZ", saved, 1) : unsetenv("TZ")) != 0)
        wrong = unknown_zone;
    tzset();
    return wrong;
}

static const char *read_timestamp(const char *text, int64_t now, struct parts *p, int64_t *seconds)
{
    tzset();
    if (!take_parts(text, p))
        return not_a_time;
    if (strchr(p->zone, '/') != NULL)
        return find_time_in_zone(p, now, seconds);
    if (p->zone[0] != '\0' && !resolve_abbreviation(p, now))
        return unknown_zone;
    return find_time(p, now, seconds);
}

const char *moment_parse(const char *text, int64_t now, int64_t *time)
{
    struct parts parts = {0};
    const char *wrong = NULL;
    int64_t seconds = now;

    text = skip_spaces(text);
    if (strcasecmp(text, "now") != 0 && !read_age(text, now, &seconds))
        wrong = read_timestamp(text, now, &parts, &seconds);
    if (seconds > LAST_SECOND)
        seconds = LAST_SECOND;
    *time = seconds > 0 ? seconds * SECOND + parts.microseconds : SECOND;
    return wrong;
}
