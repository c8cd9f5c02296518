/* The sink pool against real sockets and processes. The test is also the HTTP server, so it decides
 * exactly when a response arrives. */
#include "common/clock.h"
#include "http/web.h"
#include "outbox/sink_pool.h"
#include "provider/scheme_sign.h"

#include <arpa/inet.h>
#include <criterion/criterion.h>
#include <poll.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

enum { LONG_MS = 120000 };

#define OK "HTTP/1.1 200 OK\r\nContent-Length: 0\r\n"

static struct sink_pool *pool;
static struct sink_result result;
static struct conf_sink http, exec;
static struct sink_message message;
static char url[64], request[4096], tags[2], file[] = "/tmp/hookpoolXXXXXX";
static int listener;

static void set_up(void)
{
    struct sockaddr_in address = {.sin_family = AF_INET, .sin_addr.s_addr = htonl(INADDR_LOOPBACK)};
    socklen_t len = sizeof(address);

    listener = socket(AF_INET, SOCK_STREAM, 0);
    cr_assert(bind(listener, (struct sockaddr *)&address, len) == 0 && listen(listener, 8) == 0 &&
              getsockname(listener, (struct sockaddr *)&address, &len) == 0);
    snprintf(url, sizeof(url), "http://127.0.0.1:%d/hook?a=1", ntohs(address.sin_port));
    setenv("no_proxy", "*", 1);
    close(mkstemp(file));
    http = (struct conf_sink){.name = "app",
                              .kind = "sink",
                              .type = SINK_HTTP,
                              .timeout_ms = LONG_MS,
                              .concurrency = 2,
                              .url.text = url,
                              .policy = {.url = url, .scheme = scheme_find("standard-webhooks")}};
    exec = (struct conf_sink){
        .name = "job", .kind = "sink", .type = SINK_EXEC, .timeout_ms = LONG_MS, .concurrency = 1};
    message = (struct sink_message){.id = "m1",
                                    .token = "7",
                                    .aggregate_id = file,
                                    .body = "a\0\xff",
                                    .len = 3,
                                    .event_id = "evt_1"};
    pool = sink_pool_new();
}

static void tear_down(void)
{
    sink_pool_free(pool);
    secrets_release(&http.policy.secrets);
    unlink(file);
}

TestSuite(sink_pool, .init = set_up, .fini = tear_down);

static void start(const struct conf_sink *sink, int n)
{
    cr_assert_eq(sink_pool_start(pool, sink, &message, &tags[n]), ST_OK);
}

static void finish(int n)
{
    cr_assert_eq(sink_pool_wait(pool, LONG_MS, &result), &tags[n]);
}

static void run_until_readable(int fd)
{
    while (poll(&(struct pollfd){fd, POLLIN, 0}, 1, 1) == 0)
        cr_assert_null(sink_pool_wait(pool, 0, &result), "%s", result.error);
}

static void read_request(int fd)
{
    size_t len = 0;

    memset(request, 0, sizeof(request));
    while (len < message.len ||
           memcmp(request + len - message.len, message.body, message.len) != 0) {
        run_until_readable(fd);
        cr_assert_eq(read(fd, request + len++, 1), 1);
    }
}

static int accept_request(int n)
{
    int fd;

    start(&http, n);
    run_until_readable(listener);
    fd = accept(listener, NULL, NULL);
    read_request(fd);
    return fd;
}

static void expect_sent(const char *text)
{
    cr_expect_not_null(strstr(request, text), "no %s in %s", text, request);
}

Test(sink_pool, requests_overlap_and_reuse_connections)
{
    int fd;

    accept_request(0);
    fd = accept_request(1);
    dprintf(fd, OK "\r\n");
    finish(1);
    cr_expect(result.delivered);
    start(&http, 1);
    read_request(fd);
}

Test(sink_pool, request_on_idle_connection_is_sent_at_once)
{
    int fd = accept_request(0);

    dprintf(fd, OK "\r\n");
    finish(0);
    start(&http, 0);
    cr_expect_eq(poll(&(struct pollfd){fd, POLLIN, 0}, 1, LONG_MS / 10), 1);
}

Test(sink_pool, crashing_request_spares_idle_connections)
{
    struct pollfd idle[2] = {{accept_request(0), POLLIN, 0}, {accept_request(1), POLLIN, 0}};
    struct pollfd next[2] = {{listener, POLLIN, 0}};
    int used;

    for (int n = 0; n < 2; n++) {
        dprintf(idle[n].fd, OK "\r\n");
        finish(n);
    }
    start(&http, 0);
    cr_assert_eq(poll(idle, 2, LONG_MS), 1);
    used = idle[1].revents != 0;
    read_request(idle[used].fd);
    close(idle[used].fd);
    next[1] = idle[!used];
    while (poll(next, 2, 1) == 0)
        cr_assert_null(sink_pool_wait(pool, 0, &result), "%s", result.error);
    cr_expect(next[0].revents != 0 && next[1].revents == 0);
}

Test(sink_pool, repeated_request_may_have_been_applied)
{
    int fd = accept_request(0);

    dprintf(fd, OK "\r\n");
    finish(0);
    cr_expect(!result.repeated);
    start(&http, 0);
    read_request(fd);
    close(fd);
    run_until_readable(listener);
    fd = accept(listener, NULL, NULL);
    read_request(fd);
    dprintf(fd, "HTTP/1.1 503 Restarting\r\nContent-Length: 0\r\n\r\n");
    finish(0);
    cr_expect(result.status == 503 && result.repeated && result.seen);
}

static void expect_closed(int fd)
{
    ssize_t got;

    do {
        cr_assert_eq(poll(&(struct pollfd){fd, POLLIN, 0}, 1, LONG_MS / 4), 1, "it stays open");
        got = read(fd, request, sizeof(request));
    } while (got > 0);
}

Test(sink_pool, only_attempt_has_its_own_connection)
{
    int fd;

    dprintf(accept_request(0), OK "\r\n");
    finish(0);
    message.only_attempt = true;
    fd = accept_request(0);
    dprintf(fd, OK "\r\n");
    finish(0);
    expect_closed(fd);
}

/* For a route at /, the probe only connects. libcurl before 7.85 would keep that connection. */
Test(sink_pool, probe_closes_its_connection)
{
    int fd;

    message = (struct sink_message){.probe = true};
    start(&http, 0);
    run_until_readable(listener);
    fd = accept(listener, NULL, NULL);
    run_until_readable(fd);
    dprintf(fd, OK "\r\n");
    finish(0);
    expect_closed(fd);
    strcpy(strrchr(url, '/'), "/");
    start(&http, 0);
    finish(0);
    cr_expect_eq(result.status, WEB_CONNECTED);
    expect_closed(accept(listener, NULL, NULL));
}

Test(sink_pool, interim_response_is_no_response)
{
    int fd = accept_request(0);

    dprintf(fd, "HTTP/1.1 103 Early Hints\r\nLink: </a.css>; rel=preload\r\n\r\n" OK
                "Connection: close\r\n\r\n");
    finish(0);
    cr_expect(result.delivered, "%s", result.error);
    fd = accept_request(0);
    dprintf(fd, "HTTP/1.1 103 Early Hints\r\n\r\n");
    close(fd);
    finish(0);
    cr_expect(result.status == 0 && result.unavailable && result.seen);
    cr_expect(result.error[0] != '\0' && strstr(result.error, "103") == NULL, "%s", result.error);
}

Test(sink_pool, longest_plausible_wait_counts)
{
    const struct {
        int64_t retry_after, reset;
        int least, most;
    } cases[] = {{600, (clock_wall() + 900) * 1000, 600, 600},
                 {600, clock_wall() + 9000, 8000, 9001},
                 {999999999, clock_wall() + 9000, 8000, 9001},
                 {600, INT64_MIN, 600, 600}};

    for (size_t i = 0; i < ARRAY_LEN(cases); i++) {
        dprintf(accept_request(0),
                "HTTP/1.1 429 x\r\nConnection: close\r\nContent-Length: 0\r\nRetry-After: %lld\r\n"
                "X-RateLimit-Remaining: 0\r\nX-RateLimit-Reset: %lld\r\n\r\n",
                (long long)cases[i].retry_after, (long long)cases[i].reset);
        finish(0);
        cr_expect(result.retry_after >= cases[i].least && result.retry_after <= cases[i].most,
                  "case %zu: %d", i, result.retry_after);
    }
}

/* More requests hang than one connection cache holds. */
Test(sink_pool, hung_requests_evict_no_connection)
{
    static char hung[300];
    int fd;

    for (size_t i = 0; i < sizeof(hung); i++) {
        cr_assert_eq(sink_pool_start(pool, &http, &message, &hung[i]), ST_OK);
        run_until_readable(listener);
        cr_assert_geq(accept(listener, NULL, NULL), 0);
    }
    fd = accept_request(0);
    dprintf(fd, OK "\r\n");
    finish(0);
    start(&http, 0);
    read_request(fd);
    dprintf(fd, OK "\r\n");
    finish(0);
    cr_expect(result.delivered, "%s", result.error);
}

Test(sink_pool, blocked_caller_causes_no_timeout)
{
    dprintf(accept_request(0), OK "Connection: close\r\n\r\n"); /* the first is slow in valgrind */
    finish(0);
    http.timeout_ms = 3000;
    dprintf(accept_request(0), OK "\r\n");
    start(&http, 1);
    poll(NULL, 0, 3100);
    finish(0);
    cr_expect(result.delivered, "%s", result.error);
    finish(1);
    cr_expect_str_eq(
        result.error,
        "timed out after 3000 ms while waiting for the response; to allow more time, set a longer timeout in [sink app]");
    cr_expect(result.unavailable && result.seen);
}

Test(sink_pool, forward_request)
{
    message.headers = "content-type: text/xml\nHost: shop.example\nUser-Agent: Stripe/1.0\n"
                      "Idempotency-Key: theirs\nX-Gitlab-Token: hunter\n";
    message.query = "key=opensesame";
    message.event_id = "e\r\nX: y";
    dprintf(accept_request(0),
            "HTTP/1.1 400 x\r\nContent-Length: 24\r\n\r\nStripe hunter opensesame");
    expect_sent("POST /hook?a=1&key=opensesame HTTP/1.1\r\nHost: shop.example\r\n");
    expect_sent("\r\nHookonce-Event-Id: e%0D%0AX: y\r\n");
    expect_sent("\r\ncontent-type: text/xml\r\n");
    expect_sent("\r\nIdempotency-Key: theirs\r\n");
    cr_expect(!strstr(request, "json") && !strstr(request, "hookonce/") && !strstr(request, "m1"));
    finish(0);
    cr_expect_str_eq(result.error, "HTTP 400: Stripe *** ***");
}

Test(sink_pool, forward_to_hookonce_fails)
{
    dprintf(accept_request(0), OK "Hookonce-Outcome: duplicate\r\n\r\n");
    finish(0);
    cr_expect(!result.delivered && strstr(result.error, "hookonce itself"));
}

Test(sink_pool, signature_joins_or_replaces_the_providers)
{
    const struct scheme_signing signing = {.policy = &http.policy,
                                           .body = message.body,
                                           .len = message.len,
                                           .id = "msg_1",
                                           .time = clock_wall() - 1};
    struct buf ours, no_url = {0};
    char text[256];

    ours = BUF(200);
    cr_assert_null(scheme_secret(&http.policy, "whsec_c2VjcmV0"));
    cr_assert_eq(scheme_sign(&signing, &no_url, &ours), ST_OK);
    snprintf(text, sizeof(text),
             "Webhook-Id: msg_1\nWebhook-Signature: v1,theirs\nWebhook-Timestamp: %ld\n",
             (long)signing.time);
    message.headers = text;
    accept_request(0);
    snprintf(text, sizeof(text), "%.*s v1,theirs\r\n", (int)strcspn(ours.data, "\n"), ours.data);
    expect_sent(text);
    expect_sent("webhook-id: msg_1\r\n");
    message.headers = "Webhook-Signature: theirs\n";
    accept_request(1);
    expect_sent("webhook-id: m1\r\n");
    cr_expect_null(strstr(request, "theirs"));
    buf_release(&ours);
}

Test(sink_pool, forward_command)
{
    exec.command =
        "echo $(od -An -tx1) $HOOKONCE_EVENT_ID $HTTP_X_GITHUB_EVENT ${HTTP_PROXY-unset}; exit 1";
    message.headers = "X-GitHub-Event: $(echo push)\nproxy: x\n";
    start(&exec, 0);
    finish(0);
    cr_expect_str_eq(result.error, "exit status 1: 61 00 ff evt_1 $(echo push) unset");
}

/* Starts a command and returns the pid that it writes to the file. */
static pid_t start_and_read_pid(const char *command)
{
    FILE *f = fopen(file, "r");
    char line[32];

    exec.command = command;
    start(&exec, 0);
    while (fgets(line, sizeof(line), f) == NULL) {
        clearerr(f);
        cr_assert_null(sink_pool_wait(pool, 5, &result), "%s", result.error);
    }
    fclose(f);
    return (pid_t)strtol(line, NULL, 10);
}

Test(sink_pool, free_kills_the_process_group)
{
    pid_t job = start_and_read_pid("sleep 100 & echo $! >$HOOKONCE_AGGREGATE_ID; wait");

    sink_pool_free(pool);
    pool = NULL;
    cr_expect_eq(kill(job, 0), -1);
}

/* A stopped watchdog cannot end its command, and must not keep the dispatcher from exiting. */
Test(sink_pool, free_kills_a_stopped_watchdog)
{
    pid_t watchdog = start_and_read_pid("echo $PPID >$HOOKONCE_AGGREGATE_ID; exec sleep 100");

    cr_assert_gt(watchdog, 1);
    cr_assert_eq(kill(watchdog, SIGSTOP), 0);
    sink_pool_free(pool);
    pool = NULL;
    cr_expect_eq(kill(watchdog, 0), -1);
}

Test(sink_pool, command_ends_with_its_lease)
{
    exec.command = "sleep 100";
    message.lease_until = clock_ms() + 300;
    start(&exec, 0);
    finish(0);
    cr_expect_str_eq(result.error, "killed because its lease was not renewed in time");
}

/* Another dispatcher may have the message by now. */
Test(sink_pool, command_does_not_start_after_its_lease)
{
    struct stat st;

    exec.command = "echo ran >$HOOKONCE_AGGREGATE_ID";
    message.lease_until = clock_ms();
    start(&exec, 0);
    finish(0);
    cr_expect_str_eq(result.error, "killed because its lease was not renewed in time");
    cr_expect(stat(file, &st) == 0 && st.st_size == 0);
}

Test(sink_pool, renewal_keeps_the_command_running)
{
    exec.command = "sleep 3";
    message.lease_until = clock_ms() + 3000;
    start(&exec, 0);
    sink_pool_renew(pool, &tags[0], clock_ms() + LONG_MS);
    finish(0);
    cr_expect(result.delivered, "%s", result.error);
}

Test(sink_pool, result_has_status_and_destination)
{
    char expected[64];

    snprintf(expected, sizeof(expected), "%.*s", (int)strcspn(url, "?"), url);
    dprintf(accept_request(0), "HTTP/1.1 502 x\r\nContent-Length: 0\r\n\r\n");
    finish(0);
    cr_expect_eq(result.status, 502);
    cr_expect_str_eq(result.destination, expected);
    exec.command = "exit 7";
    start(&exec, 0);
    finish(0);
    cr_expect_eq(result.status, 7);
    cr_expect_str_eq(result.destination, "");
}

/* Each URL has a port that does not exist, so the attempt fails without a connection. */
Test(sink_pool, destination_has_no_secrets)
{
#define HOST "127.0.0.1:99999"
    static const struct {
        const char *written, *url, *shown;
    } cases[] = {
        {NULL, "http://" HOST "/webhooks/{tenant}#top", "http://" HOST "/webhooks/Acme2024"},
        {NULL, "https://me:p@ss@" HOST "/in?key=a", "https://" HOST "/in"},
        {NULL, "http://" HOST "/services/aZ09bY18", "http://" HOST "/services/***"},
        {NULL, "http://" HOST "/caf\xe9", "http://" HOST "/caf%E9"},
        {NULL, "http://[::1]:99999?key=a", "http://[::1]:99999"},
        {NULL, "http://localhost:pass/word@" HOST "/", ""},
        {"env:URL", "http://" HOST "/a/b", "http://" HOST "/***"},
    };

    message.tenant = "Acme2024";
    for (size_t i = 0; i < ARRAY_LEN(cases); i++) {
        http.url.text = cases[i].written != NULL ? cases[i].written : cases[i].url;
        http.policy.url = cases[i].url;
        start(&http, 0);
        finish(0);
        cr_expect_eq(result.status, 0);
        cr_expect_str_eq(result.destination, cases[i].shown);
    }
}
