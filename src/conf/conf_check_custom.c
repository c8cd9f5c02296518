/* Checks that the keys of a custom provider have an effect, and that a plain hash cannot be forged.
 * A key without an effect gets only a note, so that a working endpoint keeps receiving. */
#include "conf_keys.h"
#include "provider/gateway.h"
#include "provider/reply.h"

#include <ctype.h>
#include <stdio.h>
#include <string.h>

/* Returns why anybody could forge the plain hash of a template, or NULL. Whoever knows a hash can
 * compute that of the same text followed by padding and more text. Fields may follow the secret
 * all the same, because content_places rejects one that contains such padding. */
static const char *forgery(const char *text)
{
    const char *last = NULL; /* of the secrets */
    bool has_content = false, follows_content = false;

    for (const char *at = text; (at = strchr(at, '{')) != NULL; at += strcspn(at, "}")) {
        if (strncmp(at, SCHEME_SECRET_PART, strlen(SCHEME_SECRET_PART)) == 0) {
            last = at;
            follows_content = has_content;
        } else {
            has_content = true;
        }
    }
    if (last == NULL)
        return "must contain {secret}: anybody can compute a hash without it";
    if (strstr(text, "{crc32}") != NULL)
        return "cannot use {crc32}: anybody can make another body with the same checksum";
    if (!follows_content || strstr(last, "{body}") != NULL || strstr(last, "{form}") != NULL)
        return "must have {secret} after the content: otherwise anybody can extend a signed text";
    return NULL;
}

/* Returns whether the signed text contains the signature itself, which then never matches. */
static bool signs_signature(const struct scheme *own)
{
    char part[SCHEME_PLACE_MAX + 2];

    if (own->signature == NULL || own->jwt.on)
        return false;
    snprintf(part, sizeof(part), "{%s}", own->signature);
    return scheme_signs(own, part) ||
           (strncmp(own->signature, "body:", 5) == 0 &&
            (scheme_signs(own, "{body}") || scheme_signs(own, "{form}")));
}

static void check_signed(struct conf_reader *r, const struct conf_endpoint *e)
{
    const struct scheme *own = &e->own;
    const int line = conf_given(e, "signed") ? conf_line_of(e, "signed") : e->line;
    const bool by_gateway = scheme_signs(own, GATEWAY_PART);
    const bool has_secret = by_gateway && own->gateway != NULL && !own->gateway->public_key;
    const char *problem = own->unkeyed && !has_secret ? forgery(own->signed_text) : NULL;

    if (by_gateway && (own->gateway == NULL || own->gateway->write == NULL ||
                       strcmp(own->signed_text, GATEWAY_PART) != 0))
        conf_error(r, line, "signed can have " GATEWAY_PART " only as a gateway's preset sets it");
    if (problem != NULL)
        conf_error(r, line, "with algorithm = hash, signed %s", problem);
    if (signs_signature(own))
        conf_note(r, line,
                  "signed includes the signature itself, so every delivery is rejected: list the "
                  "signed fields, such as {body:id}:{body:amount}");
    /* This is not an error, because a few providers do put the secret into the text of an HMAC. */
    if (!own->unkeyed && !own->jwt.on && own->algorithm == ALGORITHM_HMAC &&
        scheme_signs(own, SCHEME_SECRET_PART))
        conf_note(r, line,
                  "signed has " SCHEME_SECRET_PART ", but the signature is still an HMAC: for a "
                  "plain hash of fields and the secret, add algorithm = hash");
}

static void note_key(struct conf_reader *r, const struct conf_endpoint *e, const char *key,
                     const char *problem, const char *reason)
{
    char text[CONF_ERROR_MAX];

    snprintf(text, sizeof(text), "%s %s: %s", key, problem, reason);
    conf_note(r, conf_line_of(e, key), text);
}

static void note_unused_keys(struct conf_reader *r, const struct conf_endpoint *e)
{
    const struct scheme *own = &e->own;
    const bool token = scheme_sends_secret(own), off = own->challenge == NULL;
    const bool get = !off && strcmp(own->challenge, CHALLENGE_GET) == 0;
    const bool own_hash = own->hash != DIGEST_SHA256;
    const bool own_key = e->policy.key != KEY_OF_SCHEME && e->policy.key != KEY_TEXT;
    const struct {
        const char *key;
        bool unused;
        const char *reason;
    } keys[] = {
        {"challenge_answer", off, "challenge is off"},
        {"challenge_type", off || get, "no challenge arrives with an event"},
        {"hash", own_hash && token, "nothing is signed"},
        {"hash", own_hash && own->algorithm == ALGORITHM_ED25519, "Ed25519 has its own"},
        {"hash", own_hash && own->gateway != NULL && own->gateway->hash != NULL,
         "each request names its own"},
        {"key", own_key && (token || own->unkeyed || own->gateway != NULL),
         "the secret is used as it is written"},
        {"key", own_key && own->algorithm != ALGORITHM_HMAC, "the secret is a public key"},
        {"separator", token, "nothing is signed"},
        {"signed_field", !scheme_signs(own, "{body}"), "signed lacks {body}"},
        {"form", own->gateway != NULL, "the gateway's format is fixed"},
    };

    for (size_t i = 0; i < ARRAY_LEN(keys); i++) {
        if (keys[i].unused && conf_given(e, keys[i].key) &&
            conf_line_of(e, keys[i].key) != conf_line_of(e, "provider"))
            note_key(r, e, keys[i].key, "has no effect and can be removed", keys[i].reason);
    }
    if (get && own->challenge_response != NULL &&
        strstr(own->challenge_response, "{challenge}") != NULL)
        conf_note(r, conf_line_of(e, "challenge_answer"),
                  "{challenge} is empty with challenge = get: write challenge = query:NAME");
}

/* Notes the first placeholder in a response's template that is not substituted. */
static void note_literal(struct conf_reader *r, const struct conf_endpoint *e, const char *key,
                         const char *text, bool (*is_known)(const char *placeholder))
{
    for (const char *at = text; at != NULL && (at = strchr(at, '{')) != NULL; at++) {
        if (isalpha((unsigned char)at[1]) && !is_known(at)) {
            note_key(r, e, key, "has a placeholder that is sent as it is written",
                     "reply takes {body:PATH}, and challenge_answer takes {challenge} and {hmac}");
            return;
        }
    }
}

static bool is_challenge_part(const char *text)
{
    return strncmp(text, "{challenge}", 11) == 0 || strncmp(text, "{hmac}", 6) == 0;
}

void conf_check_custom(struct conf_reader *r, const struct conf_endpoint *e)
{
    check_signed(r, e);
    note_unused_keys(r, e);
    note_literal(r, e, "challenge_answer", e->own.challenge_response, is_challenge_part);
}

void conf_check_reply(struct conf_reader *r, const struct conf_endpoint *e)
{
    note_literal(r, e, "reply", e->reply, reply_is_field);
    if (e->wants_204 && e->reply != NULL && e->reply[0] != '\0' && conf_given(e, "reply"))
        conf_note(r, conf_line_of(e, "reply"),
                  "reply has no effect, because a 204 has no body: remove it, or wants_204");
}
