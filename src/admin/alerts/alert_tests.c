#include "admin/alert_tests.h"

#include "alert_files.h"
#include "alert_records.h"
#include "alert_store.h"
#include "common/clock.h"

#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

enum { LOCK_WAIT_MS = 2000, SPARE_SECONDS = 60 };

static const struct record_field test_fields[] = {
    {RECORD_NUMBER(alert_test, channel, UINT32_MAX)},
    {RECORD_TIME(alert_test, began_at)},
    {RECORD_TIME(alert_test, ended_at)},
    {RECORD_TEXT(alert_test, error)},
    {0},
};

/* Loads or saves the file: action is records_load or records_save. */
static enum status transfer(__typeof__(records_load) *action, const struct conf *conf,
                            struct alert_list *list)
{
    const struct record_set sets[] = {{"tests", test_fields, sizeof(struct alert_test), list}, {0}};
    char error[ALERT_ERROR_MAX];

    return action(conf, "tests.json", sets, error);
}

void alert_tests_load(const struct conf *conf, struct alert_tests *tests)
{
    struct alert_list list = {0};
    const bool loaded = conf->alerts.configured > 0 && transfer(records_load, conf, &list) == ST_OK;
    const struct alert_test *stored = list.of;

    *tests = (struct alert_tests){0};
    for (int i = 0; loaded && i < conf->alerts.configured; i++) {
        for (int n = 0; n < list.count; n++) {
            if (stored[n].channel == alert_channel_id(&conf->alerts.channels[i]))
                tests->of[i] = stored[n];
        }
    }
    free(list.of);
}

static void save(const struct conf *conf, struct alert_tests *tests)
{
    struct alert_list list = {.of = tests->of, .count = conf->alerts.configured};
    const int lock = alert_file_lock(conf, "tests.lock", LOCK_WAIT_MS);

    if (lock < 0)
        return;
    (void)transfer(records_save, conf, &list); /* the channels then count as untested */
    close(lock);
}

void alert_tests_begin(const struct conf *conf, struct alert_tests *tests)
{
    for (int i = 0; i < conf->alerts.configured; i++)
        tests->of[i] = (struct alert_test){.channel = alert_channel_id(&conf->alerts.channels[i]),
                                           .began_at = clock_wall()};
    save(conf, tests);
}

void alert_tests_end(const struct conf *conf, struct alert_tests *tests, int channel,
                     const char *error)
{
    tests->of[channel].ended_at = clock_wall();
    snprintf(tests->of[channel].error, ALERT_ERROR_MAX, "%s", error);
    save(conf, tests);
}

/* The channels are tested one after the other, and each within the timeout. */
enum alert_test_result alert_test_result(const struct conf *conf, const struct alert_test *test)
{
    const int64_t longest =
        conf->alerts.configured * conf->alerts.timeout_ms / 1000 + SPARE_SECONDS;

    if (test->began_at == 0)
        return TEST_NONE;
    if (test->ended_at == 0)
        return clock_wall() - test->began_at > longest ? TEST_INTERRUPTED : TEST_RUNNING;
    return test->error[0] != '\0' ? TEST_FAILED : TEST_SENT;
}

bool alert_test_is_failing(const struct alert_test *test, const struct alert_channel *channel)
{
    return test->error[0] != '\0' && test->ended_at >= channel->sent_at;
}
