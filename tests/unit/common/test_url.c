#include "common/url.h"

#include <criterion/criterion.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

/* parts: a URL with | between its seven parts. */
static void expect_parts(struct url (*split)(const char *), const char *parts)
{
    char text[200], found[220];
    size_t len = 0;
    struct url u;

    for (const char *c = parts; *c != '\0'; c++) {
        if (*c != '|')
            text[len++] = *c;
    }
    text[len] = '\0';
    u = split(text);
    snprintf(found, sizeof(found), "%.*s|%.*s|%.*s|%.*s|%.*s|%.*s|%s", (int)(u.login - u.scheme),
             u.scheme, (int)(u.host - u.login), u.login, (int)(u.port - u.host), u.host,
             (int)(u.path - u.port), u.port, (int)(u.query - u.path), u.path,
             (int)(u.fragment - u.query), u.query, u.fragment);
    cr_expect_str_eq(found, parts, "%s", found);
}

Test(url, parts)
{
    expect_parts(url_split, "HTTPS://|a@b:c@|Example.org|:8443|/x//%2F@y|?to=http://z/@|#a?b");
    expect_parts(url_split, "http://||[::1]|:80|||");
    expect_parts(url_split, "http://||[::1]|||?a/b|");
    expect_parts(url_split, "http://||example.org||||#a@b/c");
    expect_parts(url_split, "||example.org||/a||");
    expect_parts(url_split, "||||||");
    expect_parts(url_split_pasted, "smtps://|me@shop:a/b?c#d@|mail|:465|/shop||");
}

Test(url, password)
{
    cr_expect_str_eq(url_password("postgresql://me:a/b@host/db"), "a/b@host/db");
    cr_expect_null(url_password("postgresql://me@host:5432/db"));
    cr_expect_null(url_password("mailto:me@host"));
}

Test(url, parts_of_any_text_are_in_order)
{
    unsigned seed = 1;

    for (int round = 0; round < 20000; round++) {
        char text[16] = "";
        struct url u;

        for (int i = 0; i < round % 16; i++)
            text[i] = "a://@?#[]"[rand_r(&seed) % 9];
        u = round % 3 == 0 ? url_split_pasted(text) : url_split(text);
        if (u.login < text || u.host < u.login || u.port < u.host || u.path < u.port ||
            u.query < u.path || u.fragment < u.query || u.fragment > text + strlen(text))
            cr_assert_fail("%s", text);
    }
}

Test(url, host_has_no_login_or_port)
{
    char host[URL_HOST_MAX];

    cr_expect_str_eq(url_host("https://me:pw@example.org:8443/a?b", host), "example.org");
    cr_expect_str_eq(url_host("http://[::1]:80", host), "[::1]");
}

Test(url, join_has_one_slash)
{
    char url[URL_JOINED_MAX];

    cr_expect_str_eq(url_join("https://example.org/", "/a", url), "https://example.org/a");
    cr_expect_str_eq(url_join("https://example.org/b", "/a", url), "https://example.org/b/a");
    cr_expect_str_eq(url_join("", "/a", url), "/a");
}
