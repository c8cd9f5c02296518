/* alert_tests.h: the result of each channel's last test alert. It is kept apart from the state of
 * the real alerts, so that a test neither waits for their run nor changes what that sends. */
#ifndef HOOKONCE_ADMIN_ALERT_TESTS_H
#define HOOKONCE_ADMIN_ALERT_TESTS_H

#include "admin/alert_state.h"

struct alert_test {
    int64_t channel;            /* its id */
    int64_t began_at, ended_at; /* 0: it was never tested; the test has not ended */
    char error[ALERT_ERROR_MAX];
};

struct alert_tests {
    struct alert_test of[CONF_CHANNELS_MAX]; /* in the configuration's order */
};

enum alert_test_result { TEST_NONE, TEST_RUNNING, TEST_INTERRUPTED, TEST_FAILED, TEST_SENT };

/* A file that cannot be read counts as one without tests. */
void alert_tests_load(const struct conf *conf, struct alert_tests *tests);
/* Notes that every configured channel is being tested from now on. */
void alert_tests_begin(const struct conf *conf, struct alert_tests *tests);
/* Notes a channel's result; error "": the alert was sent. Like alert_tests_begin, it ignores a
 * state directory that cannot be written, because the test's caller gets the results anyway. */
void alert_tests_end(const struct conf *conf, struct alert_tests *tests, int channel,
                     const char *error);
enum alert_test_result alert_test_result(const struct conf *conf, const struct alert_test *test);
/* Returns whether the test has failed, and no alert has got through on the channel since then. */
bool alert_test_is_failing(const struct alert_test *test, const struct alert_channel *channel);

#endif
