#include "counter.h"

#include "cli/cmd.h"
#include "common/clock.h"
#include "common/text.h"

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

enum { OUTPUT_MAX = 256, SHOWN_COLUMNS = 60, POLL_MS = 250, AWAIT_MS = 5000, SETTLE_MS = 500 };

static bool read_number(const char *text, long double *number)
{
    static const char space[] = " \t\r\n";
    static const long double limit = INT64_MAX; /* beyond it, a change of 1 can get lost */
    size_t len;
    char *end;

    text += strspn(text, space);
    len = strspn(text, "0123456789+-.eE");
    *number = strtold(text, &end);
    return len > 0 && end == text + len && end[strspn(end, space)] == '\0' && *number >= -limit &&
           *number <= limit;
}

enum status counter_read(struct counter *counter, long double *added)
{
    char output[OUTPUT_MAX] = "", shown[OUTPUT_MAX];
    long double total;
    FILE *pipe;
    size_t len;
    int ended;

    fflush(stdout);
    pipe = popen(counter->command, "r"); /* NOLINT(cert-env33-c): running it is the purpose */
    if (pipe == NULL)
        return cmd_fail(ST_IO, "cannot start the command of --count: %s", strerror(errno));
    len = fread(output, 1, sizeof(output) - 1, pipe);
    ended = pclose(pipe);
    if (ended != 0 && len < sizeof(output) - 1)
        return cmd_fail(ST_REFUSED, "the command of --count failed: try it by itself");
    if (ended != 0 || !read_number(output, &total)) {
        for (char *end = output; (end = strchr(end, '\n')) != NULL;)
            *end = ' ';
        text_clean(shown, sizeof(shown), output, SHOWN_COLUMNS, 0);
        return cmd_fail(ST_REFUSED,
                        "the command of --count printed \"%s\": it must print only a number, as "
                        "psql -At and mysql -N do, and 0 for an empty sum",
                        shown);
    }
    *added += total - counter->total;
    counter->total = total;
    return ST_OK;
}

enum status counter_await(struct counter *counter, long double *added)
{
    int64_t deadline = clock_ms() + AWAIT_MS;

    TRY(counter_read(counter, added));
    while (*added == 0 && clock_left(deadline) > 0) {
        clock_jitter(POLL_MS, POLL_MS, deadline);
        TRY(counter_read(counter, added));
        counter->late |= *added != 0;
    }
    return ST_OK;
}

enum status counter_settle(struct counter *counter, long double *added)
{
    int64_t deadline = clock_ms() + (counter->late ? AWAIT_MS : SETTLE_MS);

    clock_jitter(AWAIT_MS, AWAIT_MS, deadline);
    return counter_read(counter, added);
}
