#include "cli/cmd.h"
#include "cli/print.h"
#include "common/clock.h"
#include "common/jsonbuild.h"
#include "common/jsonobject.h"
#include "conf/known_secrets.h"
#include "http/http.h"
#include "http/own_response.h"
#include "probe.h"
#include "provider/id_rules.h"
#include "reach.h"
#include "server_errors.h"
#include "signer.h"
#include "unsigned.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/wait.h>
#include <unistd.h>

enum { SECRET, PROVIDER, ENDPOINT, UNSIGNED_BYTES };
static const struct cmd_option options[] = {
    [SECRET] = {"secret", "SECRET", "value, env:NAME or file:PATH (default: the endpoint's)"},
    [PROVIDER] = {"provider", "NAME", "signature scheme for --secret (default: stripe)"},
    [ENDPOINT] = {"endpoint", "NAME", "endpoint whose secret to use (default: the URL's)"},
    [UNSIGNED_BYTES] = {"unsigned", "BYTES", "send only one unsigned request of this size",
                        CMD_NUMBER, NULL, 0, HTTP_BODY_MAX},
    {0},
};

/* What ordinary orders contain. ModSecurity's core rules take each of the three for an attack. */
static const char shop_text[] = "コーヒーをお願いします。Спасибо, мы получили ваш заказ. "
                                "<p><a href=\"https://example.org/coffee\">"
                                "<img src=\"https://example.org/coffee.jpg\"></a></p>";

enum how { SIGNED, WITH_TEXT, FORGED, UNSIGNED, GET, AT_ONCE };

/* A test: its request, and the expected response. */
struct test {
    const char *type; /* identifies the test for scripts */
    const char *what;
    enum how how;
    int event; /* which of the run's events */
    int pad;   /* bytes added to the body */
    int shift; /* the signature's time, in seconds from now */
    int code;
    const char *outcome; /* NULL: not checked */
};

static const struct test tests[] = {
    {"new", "a new event", SIGNED, 1, 0, 0, 200, "ignored"},
    {"duplicate", "a duplicate", SIGNED, 1, 0, 0, 200, "duplicate"},
    {"concurrent", "8 concurrent deliveries", AT_ONCE, 2, 0, 0, 200, "duplicate"},
    {"large", "a large event, 300 kB", SIGNED, 3, 300000, 0, 200, "ignored"},
    {"text", "Japanese, Russian and HTML", WITH_TEXT, 5, 0, 0, 200, "ignored"},
    {"unsigned", "no signature", UNSIGNED, 4, 0, 0, 400, NULL},
    {"forged", "a forged signature", FORGED, 4, 0, 0, 400, NULL},
    {"expired", "signed an hour ago", SIGNED, 4, 0, -3600, 400, NULL},
    {"future", "signed an hour ahead", SIGNED, 4, 0, 3600, 400, NULL},
    {"get", "GET instead of POST", GET, 4, 0, 0, 405, NULL},
};

/* The URL, the signing policy, and the result of the last test. */
struct trial {
    const char *url;
    struct scheme_policy *policy;
    struct web *web;
    char run[48];      /* prefix of this run's event ids */
    bool may_be_route; /* a rule may send only the URL's POST requests to hookonce */
    bool is_reached;   /* hookonce has responded to a short event */
    int code;
    const char *foreign; /* explains a response from the web server itself; else NULL */
    char got[WEB_ERROR_MAX];
};

/* Sends the request of a test, signed only if the test says so. */
static enum status send_request(const struct trial *t, const struct test *test,
                                const struct scheme_signing *signing, struct web_response *response,
                                char line[EXCERPT_MAX])
{
    SCOPED(signed_call) bare = {0};
    struct web_call call;

    if (test->how != UNSIGNED && test->how != GET)
        return signer_post(t->web, t->url, signing, response, line);
    signed_call_init(&bare);
    if (test->how != GET) {
        buf_text(&bare.headers, "Content-Type: application/json\n");
        TRY(test_mark_write(t->policy, signing->body, signing->len, &bare.headers));
    }
    call = (struct web_call){.url = t->url,
                             .headers = bare.headers.data,
                             .body = test->how != GET ? signing->body : NULL,
                             .len = signing->len,
                             .timeout_ms = 30000,
                             .response_max = EXCERPT_BODY_MAX};
    TRY(web_call(t->web, &call, response));
    known_secrets_add_list(&bare.secrets, &t->policy->secrets);
    signed_call_quote(&bare, response, line);
    return ST_OK;
}

/* A request's size or text is to blame only if an ordinary request has reached hookonce. */
static enum peculiarity peculiarity_of(const struct trial *t, const struct test *test)
{
    if (t->is_reached && test->pad > 0)
        return PECULIAR_SIZE;
    return t->is_reached && test->how == WITH_TEXT ? PECULIAR_TEXT : PECULIAR_NOTHING;
}

static void selftest_post(struct trial *t, const struct test *test)
{
    SCOPED(web_response) response = {.error = "out of memory"};
    SCOPED(json_object) *event = NULL;
    char id[64], line[EXCERPT_MAX];
    struct scheme_signing signing = {.policy = t->policy,
                                     .time = clock_wall() + test->shift,
                                     .id = id,
                                     .type = PROBE_TYPE,
                                     .forged = test->how == FORGED,
                                     .test = true};
    enum status status = ST_NOMEM;

    snprintf(id, sizeof(id), "%s_%d", t->run, test->event);
    signing.body = probe_write(t->policy->scheme, id,
                               test->how == WITH_TEXT ? shop_text : PROBE_TEXT, test->pad, &event);
    if (signing.body != NULL && t->web != NULL) {
        signing.len = strlen(signing.body);
        status = send_request(t, test, &signing, &response, line);
    }
    t->code = response.code;
    t->foreign = status == ST_OK ? server_error_explain(&response, peculiarity_of(t, test)) : NULL;
    t->is_reached = t->is_reached || (status == ST_OK && t->foreign == NULL);
    if (t->foreign != NULL)
        snprintf(t->got, sizeof(t->got), "%d, but not from hookonce", response.code);
    else if (status == ST_OK)
        snprintf(t->got, sizeof(t->got), "%d %s", response.code, line);
    else
        snprintf(t->got, sizeof(t->got), "%s", response.error);
}

static bool has_outcome(const struct trial *t, const char *outcome)
{
    /* "accepted" (left to a worker) and "processed" (a handler for all types) count as
     * "ignored". */
    return strstr(t->got, outcome) != NULL ||
           (strcmp(outcome, "ignored") == 0 &&
            (strstr(t->got, "accepted") != NULL || strstr(t->got, "processed") != NULL));
}

/* Posts an event from several processes at once. Returns whether exactly one request was new and
 * the others were duplicates. */
static bool post_at_once(struct trial *t, const struct test *test)
{
    enum { PROCESSES = 8 };
    int code, of[3] = {0}; /* first, duplicate, neither */

    fflush(stdout);
    for (int i = 0; i < PROCESSES; i++) {
        if (fork() != 0)
            continue;
        t->web = web_new(); /* not the parent's connection */
        selftest_post(t, test);
        _exit(t->code != 200 && t->code != 204 ? 2
              : has_outcome(t, "duplicate")    ? 1
              : has_outcome(t, "ignored")      ? 0
                                               : 2);
    }
    while (wait(&code) > 0)
        of[WIFEXITED(code) && WEXITSTATUS(code) < 2 ? WEXITSTATUS(code) : 2]++;
    snprintf(t->got, sizeof(t->got), "%d new, %d duplicates, %d other", of[0], of[1], of[2]);
    return of[0] == 1 && of[1] == PROCESSES - 1;
}

/* Returns whether a test applies to the endpoint. Some providers sign no timestamp, few reject one
 * in the future, and an endpoint may have a larger tolerance. */
static bool test_applies(const struct scheme_policy *policy, const struct test *test)
{
    const struct scheme *scheme = policy->scheme;

    if (test->outcome != NULL && strcmp(test->outcome, "duplicate") == 0)
        return !id_per_request(scheme, PROBE_TYPE);
    if (test->how == GET && scheme->challenge != NULL &&
        strcmp(scheme->challenge, CHALLENGE_GET) == 0)
        return false;
    return test->shift == 0 ||
           (scheme_signs(scheme, "{time}") && abs(test->shift) > policy->tolerance &&
            (test->shift < 0 || scheme->bounds_future));
}

static bool run_test(struct trial *t, const struct test *test)
{
    if (test->how == AT_ONCE)
        return post_at_once(t, test);
    selftest_post(t, test);
    if (t->foreign != NULL)
        return false;
    if (test->code == 400 && t->code == 401) /* wants_401 */
        return true;
    if (test->how == UNSIGNED && t->code == 503) /* conf_retries_rejection */
        return has_outcome(t, status_word(ST_SIG_MISSING));
    return (t->code == test->code || (test->code == 200 && t->code == 204)) && /* wants_204 */
           (test->outcome == NULL || has_outcome(t, test->outcome));
}

static void print_result_json(const struct test *test, bool passed, const char *got, int64_t ms,
                              bool more)
{
    struct buf json = {};
    struct jsonbuild row = jsonbuild_new_object(&json);

    jsonbuild_text(row, "type", test->type);
    jsonbuild_text(row, "test", test->what);
    jsonbuild_bool(row, "passed", passed);
    jsonbuild_text(row, "got", got);
    jsonbuild_number(row, "ms", ms);
    print_json_element(&json, !more);
}

static void print_result(const struct test *test, bool passed, const char *got, int64_t ms,
                         bool json, bool more)
{
    if (json)
        print_result_json(test, passed, got, ms, more);
    else
        printf("%-7s %-27s %5" PRId64 " ms  %s\n", passed ? "ok" : "FAILED", test->what, ms, got);
    fflush(stdout);
}

/* Explains a response from the web server itself, unless the last explanation was the same. */
static void explain_server(const struct trial *t, const char **said)
{
    if (t->foreign != NULL && t->foreign != *said)
        cmd_warn("%d: %s", t->code, t->foreign);
    *said = t->foreign;
}

static enum status run_tests(struct trial *t, bool json)
{
    const char *said = NULL;
    int count = 0, failed = 0;
    int64_t began;
    bool passed;

    for (size_t i = 0; i < ARRAY_LEN(tests); i++) {
        if (!test_applies(t->policy, &tests[i]))
            continue;
        began = clock_ms();
        passed = run_test(t, &tests[i]);
        if (count == 0 && t->code == 0)
            return signer_fail_at(t->policy, t->url, ST_REFUSED, t->got);
        if (tests[i].how == GET && t->foreign != NULL && t->may_be_route)
            continue;
        failed += !passed;
        print_result(&tests[i], passed, t->got, clock_ms() - began, json, count > 0);
        explain_server(t, &said);
        count++;
    }
    if (json)
        print_json_end(count);
    if (failed > 0)
        return cmd_fail(ST_REFUSED, "%d of %d tests failed", failed, count);
    return ST_OK;
}

static void print_only_result(bool passed, const char *got, int64_t began, bool json)
{
    static const struct test check = {.type = "responds", .what = "hookonce responds"};

    print_result(&check, passed, got, clock_ms() - began, json, false);
    if (json)
        print_json_end(1);
}

/* A gateway's notification has no room for the type of a test, so it would be forwarded. */
static enum status end_unsigned(enum status error, int64_t began, bool json)
{
    const bool passed = error == ST_SIG_MISSING;

    print_only_result(passed,
                      passed
                          ? "no event was sent, because the application would take it for a payment"
                          : status_text(error),
                      began, json);
    return passed ? ST_OK : cmd_fail(ST_REFUSED, "no working endpoint has this URL");
}

/* foreign: what the response alone suggests. */
static void explain_foreign(const struct signer *signer, const char *url, int code,
                            const char *foreign)
{
    const struct conf_sink *forward = reach_forward(signer->conf, url);
    const struct conf_endpoint *e = forward != NULL ? forward->forwarded : signer->endpoint;
    const bool has_path = e != NULL && conf_has_path(e);

    if (forward != NULL && has_path && e->rule == RULE_NONE)
        cmd_warn("%d: " REACH_NO_RULE ". " RULE_USE_PATH, code, e->name, e->path);
    else if (forward != NULL)
        cmd_warn("%d: " REACH_NO_RULE ": see " RULE_GUIDE, code);
    else if (has_path && conf_route_url(signer->conf, url) == NULL)
        cmd_warn("%d: %s. " RULE_USE_PATH, code, foreign, e->name, e->path);
    else
        cmd_warn("%d: %s", code, foreign);
}

/* An application with the same secret would act on a signed event, so an unsigned request must
 * first show that hookonce responds. */
static enum status require_hookonce(struct trial *t, const struct signer *signer, bool json)
{
    SCOPED(web_response) response = {0};
    const int64_t began = clock_ms();
    enum status status = rule_check_post(t->url, NULL, "", &response);
    const char *foreign = status == ST_OK ? server_error_of_check(&response) : NULL;
    const enum status error = own_response_error(&response);

    if (status != ST_OK)
        return signer_fail_at(t->policy, t->url, ST_REFUSED, response.error);
    if (foreign == NULL)
        return scheme_can_sign(t->policy) ? ST_OK : end_unsigned(error, began, json);
    snprintf(t->got, sizeof(t->got), "%d, but not from hookonce", response.code);
    print_only_result(false, t->got, began, json);
    explain_foreign(signer, t->url, response.code, foreign);
    return cmd_fail(ST_REFUSED, "hookonce does not respond at this URL, so no event was sent");
}

/* Writes the name of the endpoint that the URL belongs to, and returns whether there is one. */
static bool find_endpoint(const struct command *c, char name[CONF_NAME_MAX + 1])
{
    const struct conf_lookup lookup = {.need = CONF_ALL_SECRETS};
    char found[CONF_PATH_MAX], error[CONF_ERROR_MAX];
    SCOPED(conf) *conf = NULL;
    const struct conf_sink *forward;
    const struct conf_endpoint *e;

    name[0] = '\0';
    if (conf_load(conf_choose(c->config, found), &lookup, &conf, error) != ST_OK)
        return false;
    forward = reach_forward(conf, c->args[0]);
    e = forward != NULL ? forward->forwarded : conf_route_url(conf, c->args[0]);
    if (e != NULL)
        snprintf(name, CONF_NAME_MAX + 1, "%s", e->section);
    return name[0] != '\0';
}

static enum status test_url(const struct command *c, struct signer *signer)
{
    const bool is_route = reach_forward(signer->conf, c->args[0]) != NULL;
    struct trial trial = {.url = c->args[0],
                          .policy = &signer->policy,
                          .may_be_route = is_route || signer->endpoint == NULL};
    SCOPED(web) *web = NULL;

    TRY(require_hookonce(&trial, signer, c->json));
    if (!scheme_can_sign(&signer->policy))
        return ST_OK;
    if (signer->policy.url == NULL)
        signer->policy.url = trial.url; /* some providers sign the URL */
    web = web_new();
    trial.web = web;
    snprintf(trial.run, sizeof(trial.run), "selftest_%" PRId64 "_%d", clock_wall(), getpid());
    return run_tests(&trial, c->json);
}

static enum status selftest_check(struct command *c)
{
    return c->count == 1 || (c->count == 0 && c->value[UNSIGNED_BYTES] != NULL)
               ? ST_OK
               : cmd_fail(ST_USAGE, "selftest needs one URL: see hookonce selftest --help");
}

static enum status selftest(struct command *c)
{
    SCOPED(signer) signer = {.conf = NULL};
    const char *endpoint = c->value[ENDPOINT];
    char name[CONF_NAME_MAX + 1];

    if (c->value[UNSIGNED_BYTES] != NULL)
        return unsigned_test(c, (size_t)c->number[UNSIGNED_BYTES]);
    if (endpoint == NULL && c->value[SECRET] == NULL && find_endpoint(c, name))
        endpoint = name;
    TRY(signer_init(&signer, c->value[PROVIDER], c->value[SECRET], endpoint, c->config));
    if (scheme_can_sign(&signer.policy) && !probe_keeps_type(&signer.policy))
        return cmd_fail(
            ST_USAGE,
            "cannot test this endpoint: the test events would not get the type " PROBE_TYPE
            ", so they would be processed like real ones");
    return test_url(c, &signer);
}

const struct cmd cmd_selftest = {
    .name = "selftest",
    .args = "URL",
    .summary = "test an endpoint through its web server",
    .text = "Sends new, duplicate, concurrent, large, multilingual, forged and expired events\n"
            "of the type hookonce.selftest. The valid ones are stored as ignored. Exits with\n"
            "1 on an unexpected response. It signs with the configured secret, so only a\n"
            "delivery from the provider proves that the secret is right.",
    .options = options,
    .needs = CMD_CONFIG | CMD_JSON,
    .check = selftest_check,
    .run = selftest,
};
