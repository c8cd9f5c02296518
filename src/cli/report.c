/* Reports failures on stderr, and remembers whether any was reported. */
#include "cli/cmd.h"
#include "common/log.h"

#include <stdarg.h>
#include <stdio.h>

static bool told;

PRINTF_LIKE(2, 0) static void report(int level, const char *format, va_list args)
{
    fflush(stdout);
    fprintf(stderr, "%shookonce: ", log_mark(level));
    vfprintf(stderr, format, args);
    fputc('\n', stderr);
}

enum status cmd_fail(enum status status, const char *format, ...)
{
    va_list args;

    told = true;
    va_start(args, format);
    report(LOG_ERR, format, args);
    va_end(args);
    return status;
}

void cmd_warn(const char *format, ...)
{
    va_list args;

    va_start(args, format);
    report(LOG_WARNING, format, args);
    va_end(args);
}

bool cmd_told(void)
{
    return told;
}
