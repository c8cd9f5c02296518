/* reconcile: an event of the provider's list comes in like a delivery. Guarantee 1. */
#include "reconcile/reconcile_internal.h"

#include "common/clock.h"
#include "database.h"

#include <criterion/criterion.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

static char outcome[64];

static void report(void *to UNUSED, const char *id UNUSED, const char *type UNUSED,
                   const char *what)
{
    snprintf(outcome, sizeof(outcome), "%s", what);
}

/* A configuration of one endpoint over the test's own database. */
static struct conf *configure(const char *provider, char path[64])
{
    char text[4096], error[CONF_ERROR_MAX];
    struct conf *conf = NULL;
    FILE *file;
    int fd;

    snprintf(path, 64, "/tmp/hookonce-test-XXXXXX");
    fd = mkstemp(path);
    cr_assert_geq(fd, 0);
    snprintf(text, sizeof(text),
             "database = %s\n[endpoint a]\npath = /a\n"
             "provider = %s\nsecret = whsec_dGhlIHRlc3QncyBvd24gc2VjcmV0\n",
             test_conninfo(), provider);
    file = fdopen(fd, "w");
    cr_assert_not_null(file);
    fputs(text, file);
    fclose(file);
    cr_assert_eq(conf_load(path, &(struct conf_lookup){.param = NULL}, &conf, error), ST_OK, "%s",
                 error);
    return conf;
}

/* PayPal's signature could not be made here: it needs PayPal's private key. */
Test(reconcile, delivers_for_any_provider)
{
    static const char *const providers[] = {"stripe", "paddle", "paypal"};
    static const char text[] = "{\"id\":\"e_1\",\"event_id\":\"e_1\",\"type\":\"a.b\","
                               "\"event_type\":\"a.b\"}, further ones of the list";
    struct provider_event event = {
        .id = "e_1", .type = "a.b", .text = text, .len = strcspn(text, " ") - 1};
    struct db *db = test_session();
    char path[64];

    for (size_t i = 0; i < ARRAY_LEN(providers); i++) {
        struct conf *conf = configure(providers[i], path);
        struct reconcile r = {
            .conf = conf, .endpoint = &conf->endpoints[0], .file = path, .report = report};

        r.responder = responder_new();
        reconcile_deliver(&r, &event);
        cr_expect_str_eq(outcome, "ignored", "%s: %s", providers[i], outcome);
        cr_expect_eq(r.done, 1);
        responder_free(r.responder);
        conf_free(conf);
        unlink(path);
    }
    cr_expect_eq(test_number(db, "SELECT count(*) FROM webhook_inbox WHERE event_id = 'e_1' AND "
                                 "event_type = 'a.b'"),
                 (long)ARRAY_LEN(providers));
    db_free(db);
}

Test(reconcile, reads_each_providers_times)
{
    static const char *const times[] = {"2022-01-10T23:29:48Z", "2022-01-10T23:29:48.123456789Z",
                                        "2022-01-10T16:29:48-07:00", "2022-01-10T23:29:48.454726",
                                        "2022-01-10 23:29:48 +0000 UTC"};

    for (size_t i = 0; i < ARRAY_LEN(times); i++)
        cr_expect_eq(reconcile_read_time(times[i]), 1641857388, "%s", times[i]);
    cr_expect_eq(reconcile_read_time("2022-01-10"), 0);
}

/* Selecting the sandbox for reconcile must not reject certificates on api.sandbox.paypal.com. */
Test(reconcile, paypal_sandbox_keeps_certificate_hosts)
{
    char path[64];
    struct conf *conf = configure("paypal\napi = https://api-m.sandbox.paypal.com", path);

    cr_expect_null(conf->endpoints[0].wrong);
    cr_expect_null(conf->endpoints[0].policy.api);
    conf_free(conf);
    unlink(path);
}
