/* A provider's retry behaviour, and the configuration keys that describe it. */
#include "conf/retry.h"

#include "common/text.h"
#include "conf_keys.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <strings.h>

enum { STEP_MAX = 64, COUNT_MAX = 10000 };

/* Returns the milliseconds of "10m" or "3 x 10m", -1 for any other text. */
static long step_ms(const char *step)
{
    char *end;
    long count = strtol(step, &end, 10), ms;

    end += strspn(end, " ");
    if (*end == 'x')
        step = end + 1;
    else
        count = 1;
    return count >= 1 && count <= COUNT_MAX && conf_time(step + strspn(step, " "), &ms) ? count * ms
                                                                                        : -1;
}

int retry_schedule_length(const char *schedule)
{
    long sum = 0;

    do {
        size_t len = strcspn(schedule, ",");
        char step[STEP_MAX];
        long ms;

        snprintf(step, sizeof(step), "%.*s", (int)len, schedule);
        ms = len < sizeof(step) ? step_ms(step) : -1;
        sum += ms;
        if (ms < 0 || sum > RETRY_WINDOW_MAX * 1000L)
            return 0;
        schedule += len;
    } while (*schedule++ == ',');
    return (int)((sum + 999) / 1000);
}

static bool is_list(const char *on)
{
    return on != NULL && strcmp(on, "any") != 0 && strcmp(on, "unknown") != 0;
}

static bool is_failure(const char *word, size_t len)
{
    if (len != 3)
        return len == strlen("timeout") && strncmp(word, "timeout", len) == 0;
    return word[0] >= '3' && word[0] <= '5' &&
           (strspn(word, "0123456789") == 3 || strncmp(word + 1, "xx", 2) == 0);
}

/* Returns whether a text is a valid value of the key "retry_on". */
static bool retry_on_valid(const char *on)
{
    if (!is_list(on))
        return true;
    do {
        size_t len = strcspn(on, " ");

        if (!is_failure(on, len))
            return false;
        on += len + strspn(on + len, " ");
    } while (*on != '\0');
    return true;
}

bool retry_follows(const struct retry *retry, int code)
{
    char exact[16], class[16];

    if (retry->window == RETRY_NONE)
        return false;
    if (retry->on == NULL || strcmp(retry->on, "any") == 0)
        return true;
    snprintf(exact, sizeof(exact), "%d", code);
    snprintf(class, sizeof(class), "%dxx", code / 100);
    return text_has_word(retry->on, exact) || text_has_word(retry->on, class);
}

static void window_text(int window, struct buf *out)
{
    if (window < 0)
        buf_text(out, window == RETRY_NONE ? "none" : "unknown");
    else
        conf_time_text(window, out);
}

void retry_describe(const struct retry *retry, struct buf *out)
{
    if (retry->window == RETRY_NONE) {
        buf_text(out, "never retries");
        return;
    }
    buf_text(out, retry->window > 0 ? "retries for " : "retry window ");
    window_text(retry->window, out);
    if (retry->schedule != NULL)
        buf_format(out, " (delays: %s)", retry->schedule);
    if (is_list(retry->on))
        buf_format(out, "; retried responses: %s", retry->on);
    if (retry->suspends)
        buf_text(out, "; failures suspend deliveries");
}

static const char *set_window(struct conf_target *t, const char *value)
{
    int *window = &t->endpoint->retry.window;
    long ms;

    if (strcasecmp(value, "none") == 0)
        *window = RETRY_NONE;
    else if (strcasecmp(value, "unknown") == 0)
        *window = RETRY_UNKNOWN;
    else if (conf_time(value, &ms) && ms >= 1000 && ms / 1000 <= RETRY_WINDOW_MAX)
        *window = (int)(ms / 1000);
    else
        return "must be a duration from 1s to 90d, none or unknown";
    return NULL;
}

static void show_window(const struct conf_target *t, struct buf *out)
{
    window_text(t->endpoint->retry.window, out);
}

static const char *check_schedule(const char *value)
{
    return retry_schedule_length(value) > 0
               ? NULL
               : "must be the delays between attempts, such as 5s, 1m, 3 x 10m; 90d in all at most";
}

static const char *check_on(const char *value)
{
    return retry_on_valid(value) ? NULL : "must be any, unknown, or a list such as 429 5xx timeout";
}

static const char *check_recurring(const char *value)
{
    return scheme_types_valid(value)
               ? NULL
               : "must be off, or event types separated by spaces; a type may end in *";
}

static const struct conf_word signatures[] = {{"unknown", RETRY_SIGNATURE_UNKNOWN},
                                              {"fresh", RETRY_SIGNATURE_FRESH},
                                              {"original", RETRY_SIGNATURE_ORIGINAL},
                                              {NULL, 0}};

const char *retry_signature_name(enum retry_signature signature)
{
    return conf_word_of(signatures, (int)signature);
}

const struct conf_key conf_retry_keys[] = {
    {CONF_ENDPOINT, "retry_window", .set = set_window, .show = show_window, .needs_unit = true,
     .help = "how long the provider retries, such as 3d; none or unknown"},
    {CONF_ENDPOINT, "retry_schedule", CONF_TEXT, IN_ENDPOINT(retry.schedule),
     .check = check_schedule, .needs_unit = true,
     .help = "the delays between its attempts, such as 5s, 3 x 10m"},
    {CONF_ENDPOINT, "retry_on", CONF_TEXT, IN_ENDPOINT(retry.on), .check = check_on,
     .help = "the responses that it retries, such as 429 5xx; any or unknown"},
    {CONF_ENDPOINT, "retry_signature", CONF_WORD, IN_ENDPOINT(retry.signature), .words = signatures,
     .wrong = "must be fresh, original or unknown",
     .help = "the signature on a retry: fresh, original or unknown"},
    {CONF_ENDPOINT, "retry_suspends", CONF_SWITCH, IN_ENDPOINT(retry.suspends),
     .wrong = "must be on or off",
     .help = "on: failures make the provider suspend other deliveries"},
    {CONF_ENDPOINT, "recurring", CONF_TEXT, IN_ENDPOINT(recurring), .check = check_recurring,
     .help = "event types whose id can return as a new event, such as *"},
    {CONF_ENDPOINT, "duplicate_window", CONF_SECONDS, IN_ENDPOINT(duplicate_window), NULL, 1,
     2L * RETRY_WINDOW_MAX, .wrong = "must be a duration from 1s to 180d",
     .help = "how long the id of a recurring type counts as a duplicate"},
};
CONF_KEYS_COUNTED(conf_retry_keys, CONF_RETRY_KEYS);
