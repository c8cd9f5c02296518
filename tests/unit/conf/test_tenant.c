#include "conf/tenant.h"

#include <criterion/criterion.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#define SECRET "secret = file:/t/{tenant}\n"
#define SHOPS  "[endpoint shops]\npath = /w/{tenant}\nprovider = stripe\n"
#define PLAIN  "provider = hmac\nid = digest\ntype = is:t\n"

static struct conf *load(const char *sections)
{
    static const struct conf_lookup lookup = {.need = CONF_NO_SECRETS};
    char path[] = "/tmp/hookonce-test-XXXXXX", error[CONF_ERROR_MAX];
    int fd = mkstemp(path);
    struct conf *conf;
    enum status status;

    cr_assert_gt(dprintf(fd, "database = none\n%s", sections), 0);
    status = conf_load(path, &lookup, &conf, error);
    close(fd);
    unlink(path);
    cr_assert_eq(status, ST_OK, "%s", error);
    return conf;
}

Test(tenant, unsafe_sections_are_mistakes)
{
    static const char *const cases[][2] = {
        {SHOPS "secret = whsec_x\n", "a file for each tenant"},
        {SHOPS "secret = env:S_{tenant}\n", "a file for each tenant"},
        {SHOPS "secret = file:/t/all\n", "a file for each tenant"},
        {SHOPS "secret = file:t/{tenant}\n", "a file for each tenant"},
        {SHOPS "secret = file:/t/{tenant}-old\n", "a file for each tenant"},
        {SHOPS "secret = file:/t/key-{tenant}\n", "a file for each tenant"},
        {SHOPS "secret = file:/t/{tenant}/../all\n", "a file for each tenant"},
        {SHOPS SECRET "secret = whsec_x\n", "only once"},
        {SHOPS SECRET "api_key = rk_x\n", "api_key must name a file"},
        {SHOPS SECRET "builtin_handlers = on\n", "one ledger"},
        {SHOPS SECRET "url = https://h/w/a\n", "url must contain {tenant}"},
        {SHOPS SECRET "[endpoint b]\npath = /w/{tenant}/\nprovider = stripe\n" SECRET, "same path"},
        {SHOPS SECRET "[endpoint b]\npath = /w/{secret}\n" PLAIN "secret = x\n", "same paths"},
        {"[endpoint b]\npath = /w\nprovider = stripe\n" SECRET, "but path has not"},
        {"[endpoint b]\npath = /w/x{tenant}\n", "one segment"},
        {"[endpoint b]\npath = /w/{tenant}x\n", "one segment"},
        {"[endpoint b]\npath = /{tenant}/{tenant}\n", "one segment"},
        {"[endpoint b]\npath = /{secret}/{tenant}\n", "one segment"},
        {"[endpoint b]\npath = /w/{Tenant}\n", "one segment"},
    };

    for (size_t i = 0; i < ARRAY_LEN(cases); i++) {
        struct conf *conf = load(cases[i][0]);
        const char *wrong = conf_error_at(conf, 0);

        cr_expect(wrong != NULL && strstr(wrong, cases[i][1]) != NULL, "%s: %s", cases[i][0],
                  wrong != NULL ? wrong : "accepted");
        conf_free(conf);
    }
}

Test(tenant, a_fixed_segment_wins_from_the_left)
{
    static const char *const cases[][2] = {
        {"/w/a", "shops"},     {"/w/a/", "shops"},    {"/w/own", "own"},
        {"/w/a/github", "gh"}, {"/w/a/x", "tokens"},  {"/w/bot/github", "bot"},
        {"/w", "any"},         {"/w//github", "any"}, {"/w/a/x/y", "any"},
        {"", "any"},           {"w/a", "any"},        {"/w/a//", "any"},
    };
    struct conf *conf =
        load("[endpoint any]\npath = *\nprovider = stripe\nsecret = x\n" SHOPS SECRET
             "[endpoint tokens]\npath = /w/{tenant}/{secret}\n" PLAIN SECRET
             "[endpoint gh]\npath = /w/{tenant}/github\nprovider = github\n" SECRET
             "[endpoint bot]\npath = /w/bot/{secret}\n" PLAIN "secret = x\n"
             "[endpoint own]\npath = /w/own\nprovider = stripe\nsecret = x\n");

    cr_assert_null(conf_error_at(conf, 0), "%s", conf_error_at(conf, 0));
    for (size_t i = 0; i < ARRAY_LEN(cases); i++)
        cr_expect_str_eq(conf_route(conf, cases[i][0])->name, cases[i][1], "%s", cases[i][0]);
    cr_expect_eq(conf_endpoint(conf, "shops/a"), conf_endpoint(conf, "shops"));
    cr_expect_null(conf_endpoint(conf, "own/a"));
    cr_expect_null(conf_endpoint(conf, "shop/a"));
    conf_free(conf);
}

Test(tenant, a_url_reaches_only_its_own_tenant)
{
    struct conf *conf = load(SHOPS SECRET);
    const struct conf_endpoint *a = tenant_endpoint(conf, "shops/a");

    cr_assert_not_null(a);
    cr_expect_not_null(a->wrong, "the directory is missing");
    cr_expect(conf_url_reaches(conf, "https://h/cgi/w/a/", a));
    cr_expect(!conf_url_reaches(conf, "https://h/w/ab", a));
    cr_expect_null(tenant_endpoint(conf, "shops/../a"));
    conf_free(conf);
}
