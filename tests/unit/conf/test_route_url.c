/* Guarantee 11: a probe never runs the route, and a command recognizes a live route. */
#include "conf/route_url.h"

#include <criterion/criterion.h>

Test(route_url, probe)
{
    static const struct {
        const char *url, *probe;
        bool requests;
    } cases[] = {
        {"https://shop.example/hooks/stripe", "https://shop.example/hooks/hookonce-probe", true},
        {"https://shop.example/hooks/secret//", "https://shop.example/hooks/hookonce-probe", true},
        {"http://me:p%40ss@[::1]:81/a?token=x/y#z", "http://[::1]:81/hookonce-probe", true},
        {"http://h/v1.2/hooks/a", "http://h/v1.2/hooks/hookonce-probe", true},
        {"http://h/bin/deploy.CGI/secret/live", "http://h/bin/hookonce-probe", true},
        {"http://h/shop/hook/index.php", "http://h/shop/hookonce-probe", true},
        {"http://h/index.php?rest_route=/shop/v1/hook", "http://h/hookonce-probe", true},
        {"http://h/index.php/wp-json/shop/hook", "http://h/hookonce-probe", true},
        {"http://h?wc-api=wc_stripe", "http://h/hookonce-probe", true},
        {"http://me:secret@h/", "http://h/hookonce-probe", true},
        {"http://h:3000", "http://h:3000/hookonce-probe", false},
        {"http://h/#part", "http://h/hookonce-probe", false},
        {"http://h/index.php", "http://h/hookonce-probe", false},
    };

    for (size_t i = 0; i < ARRAY_LEN(cases); i++) {
        struct buf probe;

        probe = BUF(1000);
        cr_expect_eq(route_url_probe(cases[i].url, &probe), cases[i].requests, "%s", cases[i].url);
        cr_expect_str_eq(probe.data, cases[i].probe);
        buf_release(&probe);
    }
}

Test(route_url, calls)
{
    static const struct {
        const char *url;
        bool calls;
    } cases[] = {
        {"http://127.0.0.1:3000/acme/hook", true},    {"http://LOCALHOST:3000/acme/hook/?b", true},
        {"http://me:pw@[::1]:3000/acme/hook", true},  {"https://Shop.example:443/acme/hook", true},
        {"http://127.0.0.1:3001/acme/hook", false},   {"http://127.0.0.1:3000/acme/hook2", false},
        {"http://127.0.0.1:3000/acme/hook/a", false}, {"https://staging.example/acme/hook", false},
    };
    const struct conf_sink sink = {.policy.url = "http://127.0.0.1:3000/{tenant}/hook?a",
                                   .headers = {{.name = "host", .value = "shop.example"}},
                                   .header_count = 1};

    for (size_t i = 0; i < ARRAY_LEN(cases); i++)
        cr_expect_eq(route_url_calls(cases[i].url, &sink), cases[i].calls, "%s", cases[i].url);
}
