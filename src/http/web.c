#include "http/web.h"

#include "common/ca_bundle.h"
#include "common/clock.h"
#include "common/library.h"
#include "common/stop.h"
#include "common/version.h"
#include "web_curl.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <strings.h>

static const struct library_function functions[] = {
#define CURL_ROW(name) {#name, offsetof(struct curl, name)},
    CURL_FUNCTIONS(CURL_ROW)};

struct web *web_new(void)
{
    return calloc(1, sizeof(struct web));
}

void web_free(struct web *web)
{
    if (web != NULL && web->curl != NULL)
        web->lib.curl_easy_cleanup(web->curl);
    free(web);
}

static bool start_curl(struct web *web, char *error)
{
    static struct library library;
    static struct curl loaded;

    if (!library_load(&library, "libcurl.so.4", functions, ARRAY_LEN(functions), &loaded)) {
        snprintf(error, WEB_ERROR_MAX, "libcurl cannot be loaded: %s", library.why);
        return false;
    }
    web->lib = loaded;
    web->authorities = ca_bundle();
    if (web->curl == NULL)
        web->curl = web->lib.curl_easy_init();
    else
        web->lib.curl_easy_reset(web->curl);
    if (web->curl == NULL)
        snprintf(error, WEB_ERROR_MAX, "out of memory");
    return web->curl != NULL;
}

/* Copies the value of a header line. Returns false when the line has another name or the value does
 * not fit. */
static bool copy_value(const char *line, size_t len, const char *name, char *value, size_t room)
{
    size_t before = strlen(name) + 1;

    if (len < before || len - before >= room || line[before - 1] != ':' ||
        strncasecmp(line, name, before - 1) != 0)
        return false;
    snprintf(value, room, "%.*s", (int)(len - before), line + before);
    return true;
}

/* Reads GoCardless's RateLimit-Reset, "Thu, 03 May 2018 16:00:00 GMT". 0: another format. */
static int64_t read_http_date(const char *text)
{
    static const char months[] = "JanFebMarAprMayJunJulAugSepOctNovDec";
    char day[3], name[4], year[5], time[9], rfc3339[40];
    const char *month = NULL;
    int64_t seconds;

    if (sscanf(text, " %*3s, %2s %3s %4s %8s", day, name, year, time) == 4)
        month = strstr(months, name);
    if (month == NULL)
        return 0;
    snprintf(rfc3339, sizeof(rfc3339), "%s-%02d-%sT%sZ", year, (int)(month - months) / 3 + 1, day,
             time);
    return clock_read(rfc3339, strlen(rfc3339), &seconds) ? seconds : 0;
}

/* Takes a header line. An interim answer (100) has a head of its own. */
static size_t take_header(char *line, size_t size, size_t count, void *self)
{
    struct talk *talk = self;
    size_t len = size * count;
    char number[48];

    if (len >= 5 && strncmp(line, "HTTP/", 5) == 0)
        talk->headed = false;
    else if (len == 0 || line[0] == '\r' || line[0] == '\n')
        talk->headed = true;
    else if (copy_value(line, len, "x-ratelimit-remaining", number, sizeof(number)) ||
             copy_value(line, len, "ratelimit-remaining", number, sizeof(number)))
        talk->spent = number[strspn(number, " \t0\r\n")] == '\0';
    else if (copy_value(line, len, "x-ratelimit-reset", number, sizeof(number)))
        talk->renewed = strtoll(number, NULL, 10);
    else if (copy_value(line, len, "ratelimit-reset", number, sizeof(number)) && talk->renewed == 0)
        talk->renewed = read_http_date(number);
    else if (copy_value(line, len, "retry-after", number, sizeof(number)))
        talk->asked =
            strspn(number, " \t0123456789\r\n") == strlen(number) ? strtoll(number, NULL, 10) : 0;
    else if (!copy_value(line, len, "link", talk->answer->link, WEB_LINK_MAX))
        (void)copy_value(line, len, "hookonce-outcome", talk->answer->outcome,
                         sizeof(talk->answer->outcome));
    return len;
}

/* Takes a part of the body. Returning less ends the call. */
static size_t take_body(char *data, size_t size, size_t count, void *self)
{
    struct talk *talk = self;
    size_t left = talk->most - talk->answer->body.len;

    talk->cut = size * count > left;
    buf_add(&talk->answer->body, data, talk->cut ? left : size * count);
    return talk->cut || buf_failed(&talk->answer->body) ? 0 : size * count;
}

/* Returns whether to end the call. curl calls watch_stop at least once a second. */
static int watch_stop(void *self UNUSED, curl_off_t a UNUSED, curl_off_t b UNUSED,
                      curl_off_t c UNUSED, curl_off_t d UNUSED)
{
    return stop_requested();
}

/* Makes a list of the header lines; NULL: no memory. An empty Expect keeps curl from asking whether
 * a long body may follow: some servers never answer the question. */
static struct curl_slist *header_list(const struct curl *lib, const char *lines)
{
    struct curl_slist *list = lib->curl_slist_append(NULL, "Expect:"), *longer = list;
    char *line;

    for (size_t len; lines != NULL && *lines != '\0' && longer != NULL; lines += len + 1) {
        len = strcspn(lines, "\n");
        line = strndup(lines, len);
        longer = line == NULL ? NULL : lib->curl_slist_append(list, line);
        free(line);
        if (longer == NULL)
            lib->curl_slist_free_all(list);
        list = longer;
        if (lines[len] == '\0')
            break;
    }
    return list;
}

static void set_options(const struct web *web, const struct web_call *call, struct talk *talk)
{
    __typeof__(web->lib.curl_easy_setopt) set = web->lib.curl_easy_setopt;
    CURL *curl = web->curl;

    set(curl, CURLOPT_URL, call->url);
    set(curl, CURLOPT_PROTOCOLS_STR, "http,https");
    if (web->authorities != NULL)
        set(curl, CURLOPT_CAINFO, web->authorities);
    set(curl, CURLOPT_USERAGENT, "hookonce/" HOOKONCE_VERSION);
    if (call->body != NULL) {
        set(curl, CURLOPT_POSTFIELDS, call->body);
        set(curl, CURLOPT_POSTFIELDSIZE_LARGE, (curl_off_t)call->len);
    }
    set(curl, CURLOPT_TIMEOUT_MS, (long)call->timeout_ms);
    set(curl, CURLOPT_NOSIGNAL, 1L);
    set(curl, CURLOPT_ERRORBUFFER, talk->answer->error);
    set(curl, CURLOPT_HEADERFUNCTION, take_header);
    set(curl, CURLOPT_HEADERDATA, talk);
    set(curl, CURLOPT_WRITEFUNCTION, take_body);
    set(curl, CURLOPT_WRITEDATA, talk);
    set(curl, CURLOPT_XFERINFOFUNCTION, watch_stop);
    set(curl, CURLOPT_NOPROGRESS, call->stoppable ? 0L : 1L);
}

/* Reads the limits that a refusing server states: Retry-After, or a quota that is spent until a
 * point in time (GitHub REST API: rate limits). GitHub answers 403 in both cases, as to a wrong
 * key. */
static void read_limit(const struct talk *talk, curl_off_t wait, struct web_response *answer)
{
    int64_t left = talk->spent ? talk->renewed - clock_wall() + 1 : 0;

    if (answer->code != 403 && answer->code != 429)
        left = 0;
    if (left > wait)
        wait = left;
    if (talk->asked > wait)
        wait = talk->asked;
    answer->retry_after = wait > 0 && wait < 86400 * 30 ? (int)wait : 0;
    answer->limited = answer->code == 429 || (answer->code == 403 && (wait > 0 || talk->spent));
}

/* Reads the result of a call. The code counts as soon as the answer's head is whole: the server has
 * decided, whatever happens to the body. */
void web_read_result(const struct web *web, CURLcode rc, const struct talk *talk)
{
    __typeof__(web->lib.curl_easy_getinfo) get = web->lib.curl_easy_getinfo;
    struct web_response *answer = talk->answer;
    long code = 0, request = 0;
    curl_off_t wait = 0;

    get(web->curl, CURLINFO_RESPONSE_CODE, &code);
    get(web->curl, CURLINFO_REQUEST_SIZE, &request);
    get(web->curl, CURLINFO_RETRY_AFTER, &wait);
    answer->code = talk->headed ? (int)code : 0;
    answer->sent = request > 0;
    answer->timed_out = rc == CURLE_OPERATION_TIMEDOUT;
    answer->whole = rc == CURLE_OK;
    answer->untrusted = rc == CURLE_PEER_FAILED_VERIFICATION || rc == CURLE_SSL_CACERT_BADFILE;
    read_limit(talk, wait, answer);
    if (answer->error[0] == '\0' && rc != CURLE_OK)
        snprintf(answer->error, WEB_ERROR_MAX, "%s", web->lib.curl_easy_strerror(rc));
}

enum status web_prepare(struct web *web, const struct web_call *call, struct talk *talk,
                        struct web_response *answer)
{
    *talk = (struct talk){.answer = answer, .most = call->response_max};
    memset(answer, 0, sizeof(*answer));
    buf_init(&answer->body, call->response_max);
    if (!start_curl(web, answer->error))
        return ST_REFUSED;
    talk->headers = header_list(&web->lib, call->headers);
    if (talk->headers == NULL) {
        snprintf(answer->error, WEB_ERROR_MAX, "out of memory");
        return ST_NOMEM;
    }
    set_options(web, call, talk);
    web->lib.curl_easy_setopt(web->curl, CURLOPT_HTTPHEADER, talk->headers);
    return ST_OK;
}

enum status web_call(struct web *web, const struct web_call *call, struct web_response *answer)
{
    struct talk talk;
    enum status status = web_prepare(web, call, &talk, answer);

    if (status != ST_OK)
        return status;
    web_read_result(web, web->lib.curl_easy_perform(web->curl), &talk);
    web->lib.curl_slist_free_all(talk.headers);
    return answer->code != 0 ? ST_OK : ST_REFUSED;
}
