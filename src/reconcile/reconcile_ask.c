/* Asks the provider: how long to wait after a refusal, when to give up, and what to say then. */
#include "reconcile/reconcile.h"

#include "common/clock.h"
#include "common/stop.h"
#include "common/text.h"
#include "provider/field.h"

#include <json-c/json_tokener.h>
#include <stdarg.h>
#include <stdio.h>
#include <string.h>
#include <time.h>

enum {
    CALL_MS = 30000,
    ANSWER_MAX = 64 << 20,
    TRIES = 6,
    WAIT_MAX_S = 3700, /* GitHub's limits are renewed each hour */
    WORDS_MAX = 200,
    SAID_S = 5 /* a shorter wait is not reported */
};

enum status reconcile_fail(struct reconcile *r, enum status status, const char *format, ...)
{
    va_list args;

    va_start(args, format);
    vsnprintf(r->error, sizeof(r->error), format, args);
    va_end(args);
    return status;
}

void reconcile_say(const struct reconcile *r, const char *format, ...)
{
    char sentence[1024];
    va_list args;

    va_start(args, format);
    vsnprintf(sentence, sizeof(sentence), format, args);
    va_end(args);
    r->say(r->to, sentence);
}

int64_t reconcile_read_time(const char *text)
{
    char date[11], time[19], zone[7] = "Z", rfc3339[40];
    int64_t seconds = 0;

    /* Square also writes "2022-04-26T10:08:40.454726" and "2022-01-10 23:29:48 +0000 UTC". */
    if (sscanf(text, "%10s%*1[T ]%18[0-9:.] %6s", date, time, zone) < 2)
        return 0;
    snprintf(rfc3339, sizeof(rfc3339), "%sT%s%s", date, time, zone);
    return clock_read(rfc3339, strlen(rfc3339), &seconds) ? seconds : 0;
}

const char *reconcile_write_time(int64_t seconds, char out[RECONCILE_TIME_MAX])
{
    time_t t = (time_t)seconds;
    struct tm tm;

    if (gmtime_r(&t, &tm) == NULL || strftime(out, RECONCILE_TIME_MAX, "%FT%TZ", &tm) == 0)
        snprintf(out, RECONCILE_TIME_MAX, "?");
    return out;
}

void reconcile_wait(struct reconcile *r, int ms)
{
    int64_t until = clock_ms() + ms;
    int left;

    while ((left = clock_left(until)) > 0 && !stop_requested()) {
        r->progress(r->to, r);
        (void)!stop_wait(-1, left < 1000 ? left : 1000);
    }
}

/* Returns whether the provider limits requests. GitHub says so in some texts alone. */
static bool is_limited(const struct web_response *answer)
{
    return answer->limited || (answer->code == 403 && answer->body.data != NULL &&
                               strstr(answer->body.data, "rate limit") != NULL);
}

/* Returns whether the same question may be answered later. */
static bool may_pass(const struct web_response *answer)
{
    return is_limited(answer) || answer->code >= 500 || answer->code == 0 ||
           (answer->code < 300 && !answer->whole);
}

bool reconcile_refused(const struct web_response *answer)
{
    return answer->code == 401 || may_pass(answer);
}

/* Returns whether a text contains api_key's secret or the current credential. */
static bool quotes_key(const struct reconcile *r, const char *text)
{
    const char *key = r->endpoint->api_key, *colon = strchr(key, ':');

    return strstr(text, colon == NULL ? key : colon + 1) != NULL ||
           (r->credential.len > 0 && strstr(text, r->credential.data) != NULL);
}

/* Copies the provider's own words, such as the name of a right that the key lacks, unless the words
 * quote the key. */
static void copy_words(const struct reconcile *r, const struct web_response *answer,
                       char words[WORDS_MAX + 8])
{
    static const char *const paths[] = {"error.message", "message", "error.detail",
                                        "errors.0.detail", "error_description"};
    struct json_object *json =
        answer->body.data == NULL ? NULL : json_tokener_parse(answer->body.data);
    struct json_object *message = NULL;
    const char *text;

    for (size_t i = 0; message == NULL && i < ARRAY_LEN(paths); i++)
        message = field_walk(json, paths[i]);
    text = json_object_is_type(message, json_type_string) ? json_object_get_string(message) : "";
    words[0] = '\0';
    if (text[0] != '\0' && !quotes_key(r, text)) {
        memcpy(words, ": ", 3);
        text_clean(words + 2, WORDS_MAX + 6, text, WORDS_MAX / 2, 0);
    }
    json_object_put(json);
}

/* Returns ST_OK for a whole answer; otherwise r->error says what is wrong. */
static enum status judge_refusal(struct reconcile *r, const struct web_response *answer)
{
    char words[WORDS_MAX + 8], until[RECONCILE_TIME_MAX];

    r->error[0] = '\0';
    if (answer->code >= 200 && answer->code < 300 && answer->whole)
        return ST_OK;
    if (answer->code == 0)
        return reconcile_fail(r, ST_REFUSED, "no response from the provider: %s", answer->error);
    copy_words(r, answer, words);
    if (is_limited(answer) && answer->retry_after > 0)
        return reconcile_fail(r, ST_REFUSED, "rate limited by the provider until %s",
                              reconcile_write_time(clock_wall() + answer->retry_after, until));
    if (is_limited(answer))
        return reconcile_fail(r, ST_REFUSED, "rate limited by the provider (HTTP %d)%s",
                              answer->code, words);
    if (answer->code == 401 || answer->code == 403)
        return reconcile_fail(
            r, ST_REFUSED, "the provider rejected the API key (HTTP %d): check api_key%s%s",
            answer->code, r->provider->sandbox == NULL ? "" : " and api (sandbox or live)", words);
    return reconcile_fail(r, ST_REFUSED, "the provider returned HTTP %d%s%s", answer->code,
                          answer->whole ? "" : " with a truncated body", words);
}

/* Waits before the next try. Returns false after a stop, or when the wait would be too long. */
static bool wait_for_turn(struct reconcile *r, const struct web_response *answer, int patience)
{
    char until[RECONCILE_TIME_MAX];
    int wait = is_limited(answer) && answer->retry_after == 0 ? patience * r->provider->patience
                                                              : patience;

    if (answer->retry_after > wait)
        wait = answer->retry_after;
    if (wait > WAIT_MAX_S)
        return false;
    r->waits_until = clock_wall() + wait;
    if (is_limited(answer) || wait >= SAID_S)
        reconcile_say(r, "%s: waiting until %s",
                      is_limited(answer) ? "rate limited by the provider" : r->error,
                      reconcile_write_time(r->waits_until, until));
    reconcile_wait(r, wait * 1000);
    r->waits_until = 0;
    return !stop_requested();
}

enum status reconcile_call(struct reconcile *r, struct web_call call, struct web_response *answer)
{
    enum status status = ST_OK;

    call.len = call.body == NULL ? 0 : strlen(call.body);
    call.timeout_ms = CALL_MS;
    call.response_max = ANSWER_MAX;
    call.stoppable = true;
    for (int try = 1; status == ST_OK; try++) {
        status = web_call(r->web, &call, answer);
        if (status == ST_NOMEM)
            break;
        status = judge_refusal(r, answer);
        if (status == ST_OK || !may_pass(answer) || try == TRIES || stop_requested() ||
            !wait_for_turn(r, answer, 1 << (try - 1)))
            break;
        buf_release(&answer->body);
        status = ST_OK;
    }
    return status == ST_NOMEM ? reconcile_fail(r, status, "out of memory") : status;
}
