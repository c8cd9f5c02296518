/* Guards guarantee 9: an error keeps its reason, and no secret. */
#include "http/excerpt.h"

#include <criterion/criterion.h>
#include <stdio.h>
#include <string.h>

#define SECRET "Kq7xW2mZ9pL4vB8nR3tY6cH1"

static struct redactor secrets;
static struct web_response response;
static char text[EXCERPT_MAX];

static void set_up(void)
{
    redactor_init(&secrets);
    redactor_add(&secrets, SECRET);
    response = (struct web_response){.code = 500, .whole = true};
}

static void tear_down(void)
{
    redactor_release(&secrets);
}

TestSuite(excerpt, .init = set_up, .fini = tear_down);

/* Quotes a body that consists of head, count fillers, and tail. */
static const char *quote_long(const char *head, const char *filler, size_t count, const char *tail)
{
    response.body = BUF(EXCERPT_BODY_MAX);
    buf_text(&response.body, head);
    while (count-- > 0)
        buf_text(&response.body, filler);
    buf_text(&response.body, tail);
    cr_assert(!buf_failed(&response.body));
    excerpt(&response, &secrets, text);
    buf_release(&response.body);
    return text;
}

static const char *quote(const char *body)
{
    return quote_long(body, "", 0, "");
}

Test(excerpt, visible_text)
{
    static const char *const cases[][2] = {
        {"", ""},
        {"\xef\xbb\xbf\r\n no such\ttable\n\nat save\n", "no such table at save"},
        {"expected <id> or 1 < 2", "expected <id> or 1 < 2"},
        {"[error] no order", "[error] no order"},
        {"{\n  \"error\": \"<b>no</b>\"\n}", "{ \"error\": \"<b>no</b>\" }"},
        {"<TITLE>Shop</TITLE><SCRIPT>a = '</p>'</SCRIPT><nav>Home</nav><h1>No</h1>way",
         "No way Shop"},
        {"<title>No way</title><!-- <p>old</p> --><p title='a > b'>No way<svg/> out", "No way out"},
        {"saving<br />\n<b>Fatal error</b>: a &lt; b &#39;&#xe9;&nbsp;&x;",
         "saving Fatal error: a < b 'é &x;"},
        {"<?xml version='1.0'?><Code>Denied</Code><![CDATA[a <b>]]>", "Denied a <b>"},
        {"<p>a <", "a <"},
        {"Traceback (most recent call last):\n  File \"a.py\"\n    f()\nKeyError: 1\n\nSo:\n\n"
         "Traceback (most recent call last):\r\n  File \"b.py\"\r\nValueError: no\r\nway\r\n",
         "ValueError: no way"},
        {"Traceback (most recent call last):\n  File", "Traceback (most recent call last): File"},
        {"\x1b[31mred \xc2\x9b \xe2\x80\xae \xff", "[31mred ? ? ?"},
    };

    for (size_t i = 0; i < ARRAY_LEN(cases); i++)
        cr_expect_str_eq(quote(cases[i][0]), cases[i][1]);
}

Test(excerpt, long_json_is_reduced)
{
    cr_expect_str_eq(
        quote_long("{\"input\":{\"message\":\"hello\"},\"trace\":[", "\"at x\",", 999,
                   "1],\"message\":\"no \\\"caf\\u00e9\\\"\",\"exception\":\"A\\\\B\"}"),
        "A\\B: no \"café\"");
    cr_expect_str_eq(quote_long("{\"errors\":[\"too long\"],\"a\":\"", "x", 999, ""), "too long");
    cr_expect_eq(strlen(quote_long("{\"a\":\"", "x", 999, "\"}")), EXCERPT_MAX - 1);
}

Test(excerpt, a_cut_is_marked)
{
    cr_expect_null(strstr(quote_long("", "x", EXCERPT_MAX - 1, ""), "…"));
    cr_expect_str_eq(quote_long("", "x", EXCERPT_MAX, "") + EXCERPT_MAX - sizeof("x…"), "x…");
    cr_expect_str_eq(quote_long("x", "é", EXCERPT_MAX, "") + EXCERPT_MAX - sizeof("é…") - 1, "é…");
}

Test(excerpt, names_and_paths_stay)
{
    static const char *const names[] = {
        "index_subscriptions_on_stripe_subscription_id",
        "/var/www/releases/20261228175632/app/Http/Controllers/StripeWebhookController.php",
        "findByCustomerIdAndStatusOrderByCreatedAtDesc",
        "/orders/550e8400-e29b-41d4-a716-446655440000/items",
        "evt_1NG8Du2eZvKYlo2CUI79vXWy",
        "Invalid webhook secret for /webhooks/StripeWebhook: pinned, pin_code, Bearer shop",
    };

    redactor_add(&secrets, "pin");
    redactor_add(&secrets, "webhook-secret-2024");
    redactor_add_url(&secrets, "http://shop.example/webhooks/StripeWebhook", false);
    redactor_add_headers(&secrets, "Authorization: Bearer abcdef\nHookonce-Key: Invalid\n");
    for (size_t i = 0; i < ARRAY_LEN(names); i++)
        cr_expect_str_eq(quote(names[i]), names[i]);
}

Test(excerpt, secrets_are_masked)
{
    static const char *const cases[][2] = {
        {"key" SECRET "x", "key***x"},
        {"got Kq7xW2mZ9...", "got ***..."},
        {"got ...9pL4vB8nR3tY6cH1", "got ...***"},
        {"<p>Kq7xW2mZ9pL4<wbr>vB8nR\n3tY6cH1</p>", "***"},
        {"the pin, \\ud83d\\udd11key, b'\\xf0\\x9f\\x94\\x91key'", "the ***, ***, b'***'"},
        {"me:p@ss bWU6cEBzcw== ?key=opensesame", "*** *** ?key=***"},
        {"hmac 5257a869e7ecebeda32affa62cdca3fa51cad7e77a0e56ff536d0ce8e108d8bd.", "hmac ***."},
        {"mac=g0hM9SsE+OTPJTGt/tmIKtSyZlE3uFJELVlNIOLJ1OE=", "mac=***="},
    };

    redactor_add(&secrets, "pin");
    redactor_add(&secrets, "🔑key");
    redactor_add_url(&secrets, "https://me:p%40ss@shop.example/in?key=opensesame", false);
    for (size_t i = 0; i < ARRAY_LEN(cases); i++)
        cr_expect_str_eq(quote(cases[i][0]), cases[i][1]);
}

Test(excerpt, no_limit_leaves_the_start_of_a_secret)
{
    for (size_t before = 150; before < EXCERPT_MAX; before++)
        cr_expect_null(strchr(quote_long("", ".", before, SECRET), 'K'), "%s", text);
    for (size_t before = 0; before < strlen(SECRET) + 1; before++) { /* at REDACT_TEXT_MAX */
        char head[32];

        snprintf(head, sizeof(head), "%.*s", (int)before, "..............................");
        cr_expect_null(strchr(quote_long(head, SECRET, 100, ""), 'K'), "%s", text);
    }
    response.whole = false;
    cr_expect_str_eq(quote("bad key Kq7x%5"), "bad key …");
}

/* With a cost that grows faster than the body, each of these would take minutes. */
Test(excerpt, largest_bodies, .timeout = 120)
{
    static const char *const fillers[] = {"<a",     "<p>",   "</", "<!--",
                                          "<a b='", "<svg>", " ",  "&#32;"};

    for (size_t i = 0; i < ARRAY_LEN(fillers); i++)
        cr_expect_str_eq(quote_long("no<br>", fillers[i], EXCERPT_BODY_MAX / 8, ""), "no");
    cr_expect_str_eq(quote_long("{\"error\":\"no\",", "\"a\":{", EXCERPT_BODY_MAX / 8, ""), "no");
}
