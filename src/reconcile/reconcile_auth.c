/* Authenticates requests: with api_key as the bearer token, or with an access token for which
 * api_key is exchanged (OAuth 2.0 client credentials, RFC 6749 section 4.4). */
#include "reconcile/reconcile.h"

#include "common/encode.h"
#include "provider/field.h"

#include <json-c/json_tokener.h>
#include <string.h>

enum { TOKEN_MAX = 8000, HEADERS_MAX = 16384 };

static enum status send_as(struct reconcile *r, const char *scheme, struct web_call call,
                           struct web_response *answer)
{
    struct buf lines;
    enum status status;

    if (buf_failed(&r->credential))
        return ST_NOMEM;
    buf_init_secret(&lines, HEADERS_MAX);
    buf_format(&lines, "Authorization: %s %s\n%s", scheme,
               r->credential.len > 0 ? r->credential.data : r->endpoint->api_key, call.headers);
    call.headers = lines.data;
    status = buf_failed(&lines) ? ST_NOMEM : reconcile_call(r, call, answer);
    buf_wipe(&lines);
    return status;
}

static void clear_credential(struct reconcile *r)
{
    buf_wipe(&r->credential);
    buf_init_secret(&r->credential, TOKEN_MAX);
}

static enum status keep_token(struct reconcile *r, const struct buf *body)
{
    struct json_object *json = body->data == NULL ? NULL : json_tokener_parse(body->data);
    const char *token;
    enum status status = ST_OK;

    if (field_text(json, "access_token", TOKEN_MAX, &token) == FIELD_OK)
        buf_text(&r->credential, token);
    else
        status = reconcile_fail(r, ST_REFUSED,
                                "the provider returned no access token: check the api setting");
    json_object_put(json);
    return status;
}

static enum status fetch_token(struct reconcile *r)
{
    struct web_call call = {.headers = "Content-Type: application/x-www-form-urlencoded\n",
                            .body = "grant_type=client_credentials"};
    struct web_response answer = {.code = 0};
    struct buf url;
    enum status status;

    buf_init(&url, 8192);
    buf_format(&url, "%s%s", r->api, r->provider->token_path);
    call.url = url.data;
    clear_credential(r);
    encode(ENCODE_BASE64, r->endpoint->api_key, strlen(r->endpoint->api_key), &r->credential);
    status = buf_failed(&url) ? ST_NOMEM : send_as(r, "Basic", call, &answer);
    clear_credential(r);
    if (status == ST_OK)
        status = keep_token(r, &answer.body);
    buf_wipe(&answer.body);
    buf_release(&url);
    return status;
}

enum status reconcile_request(struct reconcile *r, const char *url, const char *headers,
                              const char *body, struct web_response *answer)
{
    const struct web_call call = {.url = url, .headers = headers, .body = body};
    bool exchanges = r->provider->token_path != NULL;
    enum status status = exchanges && r->credential.len == 0 ? fetch_token(r) : ST_OK;

    if (status != ST_OK)
        return status;
    status = send_as(r, "Bearer", call, answer);
    if (!exchanges || status != ST_REFUSED || answer->code != 401)
        return status;
    buf_release(&answer->body);
    status = fetch_token(r); /* the token has expired */
    return status == ST_OK ? send_as(r, "Bearer", call, answer) : status;
}

enum status reconcile_ask(struct reconcile *r, const char *url, const char *headers, bool post,
                          struct web_response *answer)
{
    return reconcile_request(r, url, headers, post ? "" : NULL, answer);
}
