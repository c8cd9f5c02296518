#include "admin/base_url.h"

#include "admin/alerts/alert_files.h"
#include "admin/alerts/alert_records.h"
#include "admin/rule_check.h"
#include "common/clock.h"
#include "common/digest.h"
#include "common/text.h"
#include "common/url.h"
#include "conf/route_url.h"
#include "http/own_response.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

enum {
    TIMEOUT_MS = 4000,    /* of one test */
    STARTING_MS = 1000,   /* a periodic run starts no further test after this time */
    RESTART_SECONDS = 55, /* a web server that is down for less may be restarting */
    PAUSE_SECONDS = 3600, /* between the tests of a URL that an application seems to serve */
};

/* The file. */

static const struct record_field fields[] = {
    {RECORD_TEXT(base_url_result, endpoint)},
    {RECORD_NUMBER(base_url_result, url, UINT32_MAX)},
    {RECORD_TIME(base_url_result, checked_at)},
    {RECORD_TIME(base_url_result, failing_since)},
    {RECORD_NUMBER(base_url_result, is_lasting, 1)},
    {RECORD_NUMBER(base_url_result, status, 999)},
    {RECORD_TEXT(base_url_result, detail)},
    {0},
};

/* action is records_load or records_save. A file that cannot be read has no results. */
static bool transfer(__typeof__(records_load) *action, const struct conf *conf,
                     struct alert_list *results)
{
    const struct record_set sets[] = {{"urls", fields, sizeof(struct base_url_result), results},
                                      {0}};
    char error[ALERT_ERROR_MAX];

    return conf->base_url != NULL && action(conf, BASE_URL_FILE, sets, error) == ST_OK;
}

static struct base_url_result *result_at(const struct alert_list *results, int i)
{
    return (struct base_url_result *)results->of + i;
}

/* The health check resolves no sink's URL, so it compares the one that is written. */
static bool is_route(const struct conf *conf, const char *url)
{
    for (int i = 0; i < conf->sink_count; i++) {
        struct conf_sink sink = conf->sinks[i];

        if (sink.policy.url == NULL && sink.url.text != NULL && conf_is_url(sink.url.text))
            sink.policy.url = sink.url.text;
        if (route_url_calls(url, &sink))
            return true;
    }
    return false;
}

/* Writes an endpoint's URL. Returns false if it must not be tested: a rule has a test of its own,
 * and a forward's route must get no request without an event. */
static bool write_url(const struct conf *conf, const struct conf_endpoint *e,
                      char url[URL_JOINED_MAX])
{
    if (conf->base_url == NULL || e == NULL || e->wrong != NULL || !conf_has_path(e) ||
        e->has_tenants || e->rule != RULE_NONE)
        return false;
    return !is_route(conf, url_join(conf->base_url, e->path, url));
}

/* Returns the endpoint of a result, and writes its URL. NULL: it must not be tested. */
static const struct conf_endpoint *
endpoint_of(const struct conf *conf, const struct base_url_result *result, char url[URL_JOINED_MAX])
{
    const struct conf_endpoint *e = conf_endpoint(conf, result->endpoint);

    return write_url(conf, e, url) ? e : NULL;
}

/* One test. */

static void describe_failure(const struct web_response *response, enum status own,
                             struct base_url_result *result)
{
    char detail[WEB_ERROR_MAX + 64];

    if (response->code == 0)
        snprintf(detail, sizeof(detail), "no response: %s", response->error);
    else if (own != ST_OK)
        snprintf(detail, sizeof(detail), "hookonce responds: %s", status_text(own));
    else
        snprintf(detail, sizeof(detail), "a POST got %d, but not from hookonce", response->code);
    text_clean(result->detail, sizeof(result->detail), detail, sizeof(detail), 0);
}

/* A failure counts when the next test repeats it. A restart of the web server may meet two tests,
 * so a failure of that kind must also have lasted for a minute. */
static void record_failure(struct base_url_result *result)
{
    const bool may_pass = result->status == 0 || result->status == 429 || result->status >= 500;

    if (result->failing_since == 0)
        result->failing_since = result->checked_at;
    else if (!may_pass || llabs(result->checked_at - result->failing_since) >= RESTART_SECONDS)
        result->is_lasting = true;
}

static void test_url(const struct conf_endpoint *e, const char *url, struct base_url_result *result)
{
    SCOPED(web_response) response = {0};
    const bool responds = rule_check_post_within(TIMEOUT_MS, url, e, "", &response) == ST_OK;
    const enum status own = responds ? own_response_error(&response) : ST_OK;

    if (!responds)
        response.code = 0;
    result->url = (uint32_t)digest_quick(url);
    result->checked_at = clock_wall();
    result->status = response.code;
    if (own == ST_SIG_MISSING || own == ST_EVENT_ID) {
        result->failing_since = result->is_lasting = 0;
        result->detail[0] = '\0';
    } else {
        describe_failure(&response, own, result);
        record_failure(result);
    }
}

/* For an operator. */

static void keep_result(const struct conf *conf, const struct base_url_result *result)
{
    const int lock = alert_file_lock(conf, BASE_URL_FILE ".lock", STARTING_MS + 2 * TIMEOUT_MS);
    struct base_url_result *slot = NULL;
    struct alert_list results = {0};

    if (lock < 0)
        return;
    transfer(records_load, conf, &results);
    for (int i = 0; i < results.count; i++) {
        if (strcmp(result_at(&results, i)->endpoint, result->endpoint) == 0)
            slot = result_at(&results, i);
    }
    if (slot == NULL)
        slot = alert_list_add(&results, sizeof(*slot));
    if (slot != NULL) {
        *slot = *result;
        transfer(records_save, conf, &results);
    }
    free(results.of);
    close(lock);
}

int base_url_prove_endpoint(const struct conf *conf, const struct conf_endpoint *e)
{
    struct base_url_result result = {0};
    char url[URL_JOINED_MAX];

    if (!write_url(conf, e, url))
        return BASE_URL_UNTESTED;
    snprintf(result.endpoint, sizeof(result.endpoint), "%s", e->name);
    test_url(e, url, &result);
    if (result.failing_since == 0)
        keep_result(conf, &result);
    return (int)result.status;
}

void base_url_prove(const struct conf *conf)
{
    for (const struct conf_endpoint *e = conf->endpoints; e < conf->endpoints + conf->count; e++) {
        if (base_url_prove_endpoint(conf, e) == 0) /* the other endpoints have the same server */
            return;
    }
}

/* For the periodic checks. */

/* These statuses are what a webhook route gives to an unsigned request. A changed URL is tested at
 * once. */
static bool is_paused(const struct base_url_result *result, const char *url)
{
    const int64_t status = result->status;

    return result->is_lasting && (status / 100 == 2 || status == 400 || status == 422) &&
           result->url == (uint32_t)digest_quick(url) &&
           llabs(clock_wall() - result->checked_at) < PAUSE_SECONDS;
}

static bool awaits_second_test(const struct base_url_result *result)
{
    return result->failing_since != 0 && !result->is_lasting;
}

/* If the time does not suffice for all, a failure is confirmed first, and the others take turns. */
static int compare_urgency(const void *left, const void *right)
{
    const struct base_url_result *a = left, *b = right;

    if (awaits_second_test(a) != awaits_second_test(b))
        return awaits_second_test(a) ? -1 : 1;
    return (a->checked_at > b->checked_at) - (a->checked_at < b->checked_at);
}

static void test_in_turn(const struct conf *conf, struct alert_list *results)
{
    const int64_t deadline = clock_ms() + STARTING_MS;

    qsort(results->of, (size_t)results->count, sizeof(struct base_url_result), compare_urgency);
    for (int i = 0; i < results->count && clock_left(deadline) > 0; i++) {
        struct base_url_result *result = result_at(results, i);
        char url[URL_JOINED_MAX];
        const struct conf_endpoint *e = endpoint_of(conf, result, url);

        if (e != NULL && !is_paused(result, url))
            test_url(e, url, result);
    }
}

/* Another process that has the lock is making the same tests. Saving first shows that the results
 * can be kept, without which no pause would hold. */
void base_url_check_due(const struct conf *conf)
{
    struct alert_list results = {0};
    int lock = -1;

    if (transfer(records_load, conf, &results) && results.count > 0)
        lock = alert_file_lock(conf, BASE_URL_FILE ".lock", 0);
    results.count = 0;
    if (lock >= 0 && transfer(records_load, conf, &results) && results.count > 0 &&
        transfer(records_save, conf, &results)) {
        test_in_turn(conf, &results);
        transfer(records_save, conf, &results);
    }
    free(results.of);
    if (lock >= 0)
        close(lock);
}

void base_url_each_failure(const struct conf *conf,
                           void (*report)(void *arg, const struct conf_endpoint *endpoint,
                                          const struct base_url_result *result),
                           void *arg)
{
    struct alert_list results = {0};

    transfer(records_load, conf, &results);
    for (int i = 0; i < results.count; i++) {
        const struct base_url_result *result = result_at(&results, i);
        char url[URL_JOINED_MAX];
        const struct conf_endpoint *e = endpoint_of(conf, result, url);

        if (e != NULL && result->is_lasting)
            report(arg, e, result);
    }
    free(results.of);
}
