#include "common/jsonbuild.h"

#include <criterion/criterion.h>
#include <json-c/json_object.h>
#include <stdio.h>
#include <string.h>

/* Guards that copied members keep their bytes, which a forward sends on. */
Test(jsonbuild, copies_members)
{
    static const char object[] = "{\n  \"a\": {\"b\": 1.10}\n}";
    struct buf json = {};
    struct jsonbuild root = jsonbuild_new_object(&json);

    jsonbuild_members(root, "{ }", strlen("{ }"));
    cr_expect(jsonbuild_is_empty(root));
    jsonbuild_members(root, object, strlen(object));
    jsonbuild_bool(root, "c", true);
    cr_expect_str_eq(json.data, "{\n  \"a\": {\"b\": 1.10}\n,\"c\":true}");
    buf_release(&json);
}

/* Guards that the buffer is a complete document after every call. */
Test(jsonbuild, is_always_complete)
{
    struct buf json = {};
    struct jsonbuild root = jsonbuild_new_object(&json), list = jsonbuild_array(root, "list");

    cr_expect_str_eq(json.data, "{\"list\":[]}");
    cr_expect(jsonbuild_is_empty(list));
    jsonbuild_text(jsonbuild_object(list, NULL), "brace", "{");
    jsonbuild_number(list, NULL, INT64_MIN);
    cr_expect_not(jsonbuild_is_empty(list));
    jsonbuild_real(root, "real", 0.25);
    jsonbuild_text(root, "none", NULL);
    jsonbuild_json(root, "exact", "[1.10, 1e400]");
    jsonbuild_bool(root, "late", true);
    cr_expect_str_eq(json.data, "{\"list\":[{\"brace\":\"{\"},-9223372036854775808],\"real\":0.25,"
                                "\"none\":null,\"exact\":[1.10, 1e400],\"late\":true}");
    buf_release(&json);
}

Test(jsonbuild, undoes_an_addition)
{
    struct buf json = {};
    struct jsonbuild inner = jsonbuild_object(jsonbuild_new_array(&json), NULL);
    size_t before = json.len;

    jsonbuild_compact(inner, "first", "[1, \" \"]");
    cr_expect_str_eq(json.data, "[{\"first\":[1,\" \"]}]");
    jsonbuild_undo(inner, before);
    jsonbuild_encoded(inner, "hex", ENCODE_HEX, "\x01\xff", 2);
    cr_expect_str_eq(json.data, "[{\"hex\":\"01ff\"}]");
    buf_release(&json);
}

/* Guards the spelling of the commands' output. */
Test(jsonbuild, spells_text_like_json_c)
{
    char text[256] = "";
    struct json_object *string;
    struct buf json = BUF(1000);

    for (int c = 1; c < 256; c++)
        text[c - 1] = (char)c;
    string = json_object_new_string(text);
    jsonbuild_text(jsonbuild_append(&json), NULL, text);
    cr_expect_str_eq(json.data,
                     json_object_to_json_string_ext(string, JSON_C_TO_STRING_NOSLASHESCAPE));
    json_object_put(string);
    buf_release(&json);
}

/* Guards the spelling from which the keys of stored events were computed. */
Test(jsonbuild, spells_bytes_for_jsonb)
{
    struct buf json = {};

    jsonbuild_bytes(jsonbuild_new_object(&json), "\xff", "\"\n\0\xc3\xa9", 5);
    cr_expect_str_eq(json.data, "{\"\\ufffd\":\"\\u0022\\u000a\\ufffd\xc3\xa9\"}");
    buf_release(&json);
}

/* Guards that a long text is escaped like a short one, wherever the byte stands in a block. */
Test(jsonbuild, quotes_every_byte_at_every_place)
{
    enum { LENGTH = 40 };

    for (int byte = 0; byte <= 0xff; byte++) {
        const bool plain = byte >= ' ' && byte < 0x80 && byte != '"' && byte != '\\';
        char text[LENGTH], spelled[16] = {(char)byte}, expected[2 * LENGTH];

        if (!plain)
            snprintf(spelled, sizeof(spelled), "\\u%04x",
                     byte == 0 || byte >= 0x80 ? 0xfffd : byte);
        for (int at = 0; at < LENGTH; at++) {
            SCOPED(buf) json = BUF(sizeof(expected));

            memset(text, 'a', sizeof(text));
            snprintf(expected, sizeof(expected), "\"%.*s%s%.*s\"", at, text, spelled,
                     LENGTH - at - 1, text);
            text[at] = (char)byte;
            jsonquote(text, sizeof(text), &json);
            cr_assert_str_eq(json.data, expected, "byte %d at %d", byte, at);
        }
    }
}

/* Guards that a document which does not fit is reported, wherever it is cut. */
Test(jsonbuild, fails_at_any_limit)
{
    static const char whole[] = "[{\"a\":[\"b\"]},1]";

    for (size_t cap = 0; cap <= strlen(whole); cap++) {
        struct buf json;
        struct jsonbuild root;

        json = BUF(cap);
        root = jsonbuild_array(jsonbuild_append(&json), NULL);
        jsonbuild_text(jsonbuild_array(jsonbuild_object(root, NULL), "a"), NULL, "b");
        jsonbuild_number(root, NULL, 1);
        cr_expect_eq(buf_failed(&json), cap < strlen(whole), "limit %zu", cap);
        buf_release(&json);
    }
}

Test(jsonbuild, fails_when_nested_too_deeply)
{
    struct buf json = {};
    struct jsonbuild parent = jsonbuild_new_array(&json);

    for (int depth = 2; depth <= 64; depth++)
        parent = jsonbuild_array(parent, NULL);
    cr_expect_eq(strspn(json.data + 64, "]"), 64u);
    jsonbuild_array(parent, NULL);
    cr_expect(buf_failed(&json));
    buf_release(&json);
}
