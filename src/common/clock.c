#include "common/clock.h"

#include "common/compiler.h"
#include "common/random.h"

#include <limits.h>
#include <stdio.h>
#include <string.h>
#include <time.h>

int64_t clock_us(void)
{
    struct timespec now;

    clock_gettime(CLOCK_MONOTONIC, &now);
    return (int64_t)now.tv_sec * 1000000 + now.tv_nsec / 1000;
}

int64_t clock_ms(void)
{
    return clock_us() / 1000;
}

int64_t clock_wall(void)
{
    return (int64_t)time(NULL);
}

int64_t clock_wall_us(void)
{
    struct timespec now;

    clock_gettime(CLOCK_REALTIME, &now);
    return (int64_t)now.tv_sec * 1000000 + now.tv_nsec / 1000;
}

int clock_left(int64_t deadline_ms)
{
    int64_t left = deadline_ms - clock_ms();

    if (left < 0)
        return 0;
    return left > INT_MAX ? INT_MAX : (int)left;
}

int64_t clock_half(int64_t deadline_ms)
{
    int64_t now = clock_ms();

    return deadline_ms > now ? now + (deadline_ms - now) / 2 : deadline_ms;
}

void clock_jitter(int low_ms, int high_ms, int64_t deadline_ms)
{
    int ms = low_ms + (int)(random_bits() % (unsigned)(high_ms - low_ms + 1));
    struct timespec t;

    if (ms > clock_left(deadline_ms))
        ms = clock_left(deadline_ms);
    t.tv_sec = ms / 1000;
    t.tv_nsec = (long)(ms % 1000) * 1000000;
    nanosleep(&t, NULL);
}

/* Reads `count` digits. Returns -1 for any other character. */
static int read_digits(const char **at, int count)
{
    int value = 0;

    for (; count > 0; count--, ++*at) {
        if (**at < '0' || **at > '9')
            return -1;
        value = value * 10 + (**at - '0');
    }
    return value;
}

/* Reads the zone behind a time, as seconds to the east. Returns false when the text is no zone. */
static bool read_zone(const char *at, int *east)
{
    int sign = *at == '-' ? -1 : 1, hours, minutes;

    *east = 0;
    if (*at == '\0' || strcmp(at, "Z") == 0)
        return true;
    if (*at != '+' && *at != '-')
        return false;
    at++;
    hours = read_digits(&at, 2);
    at += *at == ':';
    minutes = read_digits(&at, 2);
    *east = sign * (hours * 3600 + minutes * 60);
    return hours >= 0 && minutes >= 0 && *at == '\0';
}

bool clock_read(const char *text, size_t len, int64_t *seconds)
{
    struct tm tm = {0};
    char copy[40];
    const char *at = copy;
    int east;

    if (len >= sizeof(copy))
        return false;
    snprintf(copy, sizeof(copy), "%.*s", (int)len, text);
    int *const parts[] = {&tm.tm_year, &tm.tm_mon, &tm.tm_mday,
                          &tm.tm_hour, &tm.tm_min, &tm.tm_sec};
    static const char behind[] = "--T::";

    for (size_t i = 0; i < ARRAY_LEN(parts); i++) {
        *parts[i] = read_digits(&at, i == 0 ? 4 : 2);
        if (*parts[i] < 0 || (behind[i] != '\0' && *at++ != behind[i]))
            return false;
    }
    if (*at == '.')
        at += 1 + strspn(at + 1, "0123456789");
    tm.tm_year -= 1900;
    tm.tm_mon -= 1;
    if (!read_zone(at, &east))
        return false;
    *seconds = (int64_t)timegm(&tm) - east;
    return true;
}

int clock_until_multiple(int period_ms)
{
    return period_ms - (int)(clock_wall() * 1000 % period_ms);
}

int64_t backoff_ms(int64_t first_ms, int64_t max_ms, int64_t earlier_failures)
{
    int64_t wait = first_ms;

    for (; earlier_failures > 0 && wait > 0 && wait < max_ms; earlier_failures--)
        wait = wait > max_ms / 2 ? max_ms : 2 * wait;
    return wait < max_ms ? wait : max_ms;
}
