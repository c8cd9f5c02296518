/* Checks a provider that the configuration itself describes. */
#include "conf_keys.h"

#include <string.h>

enum { TOLERANCE_DEFAULT = 300 };

/* Sets up an endpoint whose path ends with {secret}: the provider sends the secret there, and
 * nowhere else. */
static void take_path(struct conf_reading *r, struct conf_endpoint *e)
{
    if (conf_before_secret(e->path) == 0)
        return;
    if (e->own.signature != NULL || (conf_given(e, "signed") && !scheme_sends_secret(&e->own)))
        conf_mistake(r, e->line,
                     "endpoint \"%s\" has its secret in the path: remove either %s, or header, "
                     "signature and signed",
                     e->name, SCHEME_SECRET_PART);
    e->own.signature = "path";
    e->own.signed_text = SIGNED_NONE;
}

/* Checks how questions before the first event are answered. */
static void check_challenge(struct conf_reading *r, const struct conf_endpoint *e)
{
    const char *challenge = e->own.challenge, *answer = e->own.challenge_response;
    bool verified = challenge != NULL && strncmp(challenge, "body:", 5) == 0;

    if (e->written_token.count > 0 &&
        (challenge == NULL || strcmp(challenge, "query:hub.challenge") != 0))
        conf_mistake(
            r, e->line,
            "endpoint \"%s\" has a verify_token, which requires challenge = query:hub.challenge",
            e->name);
    if (answer != NULL && strstr(answer, "{hmac}") != NULL &&
        (!verified || scheme_sends_secret(&e->own) || e->own.algorithm != ALGORITHM_HMAC))
        conf_mistake(r, e->line,
                     "endpoint \"%s\": {hmac} requires an HMAC-signed challenge: otherwise anyone "
                     "could obtain a signature for any text",
                     e->name);
}

/* Returns whether a place has a different text for each element of a list. */
static bool tells_elements(const char *place)
{
    const char *next = place;
    size_t len;

    for (; place != NULL; place = next) {
        next = scheme_joined(place, &len);
        if (strncmp(place, "body:", 5) == 0 || strncmp(place, "digest", 6) == 0 ||
            strncmp(place, "content", 7) == 0 || strncmp(place, "delivery", 8) == 0)
            return true;
    }
    return false;
}

/* Checks a list whose elements are the events. */
static void check_each(struct conf_reading *r, const struct conf_endpoint *e)
{
    if (e->own.each == NULL)
        return;
    if (!scheme_signs(&e->own, "{body}") && !scheme_signs(&e->own, "{form}") &&
        !scheme_sends_secret(&e->own))
        conf_mistake(r, e->line,
                     "endpoint \"%s\": not all elements are signed, so the key each cannot be used",
                     e->name);
    for (int i = 0; i < SCHEME_PLACES && e->own.id[i].where != NULL; i++) {
        if (!tells_elements(e->own.id[i].where))
            conf_mistake(
                r, e->line,
                "endpoint \"%s\": all elements would have the same id: use an id from the body",
                e->name);
    }
}

/* Notes a signature without any part of the body. Mercado Pago, for one, signs so. */
static void note_unsigned(struct conf_reading *r, const struct conf_endpoint *e)
{
    const struct scheme *own = &e->own;

    if (e->preset == NULL && !scheme_sends_secret(own) && !scheme_signs(own, "{body") &&
        !scheme_signs(own, "{form}") && !scheme_signs(own, "{crc32}"))
        conf_note(r, e->lines[conf_key_find(CONF_ENDPOINT, "signed")],
                  "signed does not cover the body: a captured signature is valid for any body. "
                  "Add {body}; if the provider does not sign it, confirm events through its "
                  "API before acting on them");
}

/* Returns the header that {id} stands for: the first one among the id rules, or NULL. */
static const char *first_id_header(const struct scheme *own)
{
    for (int i = 0; i < SCHEME_PLACES && own->id[i].where != NULL; i++) {
        if (strncmp(own->id[i].where, "header:", 7) == 0)
            return own->id[i].where + 7;
    }
    return NULL;
}

void conf_check_own(struct conf_reading *r, struct conf_endpoint *e)
{
    struct scheme *own = &e->own;
    const char *id = own->id[0].where;
    bool timed = own->timestamp != NULL;

    take_path(r, e);
    if (own->signature == NULL)
        conf_mistake(r, e->line,
                     "endpoint \"%s\" has no header: add header = X-Signature, the name of the "
                     "header that holds the signature",
                     e->name);
    if (scheme_sends_secret(own) && own->algorithm != ALGORITHM_HMAC)
        conf_mistake(r, e->line,
                     "endpoint \"%s\": signed = none requires a shared secret, not a public key",
                     e->name);
    if (scheme_sends_secret(own) && !conf_given(e, "encoding"))
        own->encoding = ENCODE_TEXT;
    if (id == NULL)
        conf_mistake(r, e->line,
                     "endpoint \"%s\" has no id: add id = header:NAME, body:PATH or digest to "
                     "locate the event id",
                     e->name);
    if (own->type[0].where == NULL)
        conf_mistake(r, e->line,
                     "endpoint \"%s\" has no type: add type = header:NAME, body:PATH or is:TEXT "
                     "to locate the event type",
                     e->name);
    if (scheme_signs(own, "{time}") != timed)
        conf_mistake(
            r, e->line,
            timed ? "endpoint \"%s\": the timestamp must be signed: add {time} to signed, or "
                    "remove timestamp"
                  : "endpoint \"%s\": signed contains {time}: add timestamp = NAME, the header "
                    "that holds it",
            e->name);
    if (scheme_signs(own, "{id}") && id != NULL && first_id_header(own) == NULL)
        conf_mistake(r, e->line,
                     "endpoint \"%s\": signed contains {id}: add id = header:NAME, the header "
                     "that holds it",
                     e->name);
    check_challenge(r, e);
    check_each(r, e);
    note_unsigned(r, e);
    own->id_header = scheme_signs(own, "{id}") ? first_id_header(own) : NULL;
    own->tolerance = timed ? TOLERANCE_DEFAULT : 0;
    if (scheme_time_element(own) != NULL && own->separator == '\0')
        own->separator = ',';
}
