#include "provider/whole.h"

#include <criterion/criterion.h>
#include <stdio.h>
#include <string.h>

struct body {
    const char *type, *text;
};

/* Guarantee 1: no beginning of a document passes for all of it. */
Test(whole, every_cut_is_open)
{
    static const struct body documents[] = {
        {"application/json", " {\"a\\\"}\" : [-1.5e+3, true, false, null, {\"\\\\\": \"]\"}]}"},
        {"application/vnd.api+JSON; charset=utf-8", "[[], {}]"},
        {"text/xml", "<a b='/>'/>"},
        {"application/atom+xml",
         "<?xml version=\"1.0\"?>\n<!DOCTYPE a [<!ENTITY e \"<br>\">]><!-- <b/> -->"
         "<a><a/><ab></ab><a x=\">\"><![CDATA[</a></a>]]></a><!-- </a> --></a >"},
        {"text/xml", "<note>it's 1 < 2, isn't it<br></note>"},
        {"multipart/form-data; boundary=x", "--x\r\n\r\n--xy--\r\n--x\r\n\r\n2\r\n--x--"},
    };
    char part[256];

    for (const struct body *d = documents; d < documents + ARRAY_LEN(documents); d++) {
        for (size_t len = 0; len <= strlen(d->text); len++) {
            snprintf(part, sizeof(part), "%.*s", (int)len, d->text);
            cr_assert_eq(whole_syntax(d->type, part, len),
                         d->text[len] == '\0' ? SYNTAX_CLOSED : SYNTAX_OPEN, "%s", part);
        }
    }
}

/* Guarantee 1: text, and a sender's own mistakes, are not taken for a cut. */
Test(whole, other_bodies_have_no_syntax)
{
    static const struct body bodies[] = {
        {NULL, ""},
        {"text/plain; name=a.json", "[1"},
        {"text/plain", "{{price crossed"},
        {"text/html", "<p>one<p>two"},
        {"text/xml", "not XML"},
        {"text/xml", "<a/><a>"},
        {"application/json", "{\"size\": \"5\" tall\"}"},
        {"application/json", "{}}"},
        {"application/json", "123"},
        {"application/json", "{}\n{}"},
        {"application/x-ndjson", "{}\n"},
        {"multipart/form-data", "--x\r\n"},
    };

    for (const struct body *b = bodies; b < bodies + ARRAY_LEN(bodies); b++)
        cr_expect_eq(whole_syntax(b->type, b->text, strlen(b->text)), SYNTAX_NONE, "%s", b->text);
}
