/* jwt: the parser takes one spelling of a token, within its limits. */
#include "common/encode.h"
#include "provider/jwt.h"

#include <criterion/criterion.h>
#include <stdio.h>
#include <string.h>

#define HS256 "{\"alg\":\"HS256\"}"

static enum status parse_text(const char *text)
{
    const char *why;
    struct jwt jwt;
    enum status status = jwt_parse(text, strlen(text), ALGORITHM_HMAC, &jwt, &why);

    jwt_release(&jwt);
    return status;
}

static enum status parse_parts(const char *header, const char *claims)
{
    enum status status;
    struct buf text;

    text = BUF(1 << 20);
    encode_base64url(header, strlen(header), &text);
    buf_text(&text, ".");
    encode_base64url(claims, strlen(claims), &text);
    buf_text(&text, ".AA");
    status = parse_text(text.data);
    buf_release(&text);
    return status;
}

/* Guards guarantee 5: the token chooses no algorithm, and no parser can read it differently. */
Test(jwt, members)
{
    static const struct {
        const char *header, *claims;
        enum status status;
    } cases[] = {
        {HS256, "{}", ST_OK},
        {" {\"kid\" : \"\", \"alg\" : \"HS\\u003256\"} ", "{\"a\":{\"b\":1},\"b\":[]}", ST_OK},
        {"{\"alg\":\"none\"}", "{}", ST_SIG_FORGED},
        {"{\"alg\":\"hs256\"}", "{}", ST_SIG_FORGED},
        {"{\"alg\":\"HS256\\u0000\"}", "{}", ST_SIG_FORGED},
        {"{\"alg\":[\"HS256\"]}", "{}", ST_SIG_FORGED},
        {"{}", "{}", ST_SIG_FORGED},
        {"{\"alg\":\"none\",\"alg\":\"HS256\"}", "{}", ST_SIG_MALFORMED},
        {"{\"alg\":\"HS256\",\"crit\":[\"b64\"],\"b64\":false}", "{}", ST_SIG_MALFORMED},
        {"{\"alg\":\"HS256\",\"kid\":7}", "{}", ST_SIG_MALFORMED},
        {HS256, "{\"aud\":\"a\",\"x\":1,\"\\u0061ud\":\"b\"}", ST_SIG_MALFORMED},
        {HS256, "[]", ST_SIG_MALFORMED},
        {HS256, "{}x", ST_SIG_MALFORMED},
        {HS256, "", ST_SIG_MALFORMED},
    };

    for (size_t i = 0; i < ARRAY_LEN(cases); i++)
        cr_expect_eq(parse_parts(cases[i].header, cases[i].claims), cases[i].status, "%s.%s",
                     cases[i].header, cases[i].claims);
}

Test(jwt, spelling)
{
    static const char *const endings[] = {"",        ".e30",     ".e30=.AA", ".e31.AA",
                                          ".e30.AB", ".e30.AA.", ".e30.AA=", ".e30.A",
                                          ".e30.+A", ".e30. AA"};
    char text[64];

    cr_expect_eq(parse_text("eyJhbGciOiJIUzI1NiJ9.e30.AA"), ST_OK);
    for (size_t i = 0; i < ARRAY_LEN(endings); i++) {
        snprintf(text, sizeof(text), "eyJhbGciOiJIUzI1NiJ9%s", endings[i]);
        cr_expect_eq(parse_text(text), ST_SIG_MALFORMED, "%s", text);
    }
}

/* Each limit allows its own value, and not one more. */
Test(jwt, limits)
{
    for (int over = 0; over <= 1; over++) {
        enum status wanted = over ? ST_SIG_MALFORMED : ST_OK;
        struct buf claims, id, header;

        claims = BUF(1 << 20);
        id = header = claims;
        for (int i = 0; i < JWT_MEMBERS_MAX + over; i++)
            buf_format(&claims, "%c\"%d\":0", i == 0 ? '{' : ',', i);
        buf_text(&claims, "}");
        buf_format(&id, "{\"alg\":\"HS256\",\"kid\":\"%*s\"}", JWT_KEY_ID_MAX + over, "");
        buf_format(&header, "%*s", JWT_HEADER_MAX / 4 * 3 + over, HS256);
        cr_expect_eq(parse_parts(HS256, claims.data), wanted);
        cr_expect_eq(parse_parts(id.data, "{}"), wanted);
        cr_expect_eq(parse_parts(header.data, "{}"), wanted);
        buf_release(&claims);
        buf_release(&id);
        buf_release(&header);
    }
}
