#include "provider/certificate.h"

#include "certificate_file.h"
#include "certificate_quota.h"
#include "common/chain.h"
#include "common/clock.h"
#include "common/log.h"
#include "http/web.h"
#include "place.h"

#include <stdio.h>
#include <string.h>

enum { KEPT = 4, KEPT_MS = 3600000, FETCH_MS = 3500, PEM_MAX = 65536, NAME_MAX_LEN = 100 };

/* Certificates that this process has verified. */
static struct kept {
    char url[SCHEME_PLACE_MAX];
    struct buf der;
    int64_t until; /* milliseconds (clock.h) */
} all_kept[KEPT];

static bool find_known(const char *url, struct buf *der)
{
    for (int i = 0; i < KEPT; i++) {
        const struct kept *kept = &all_kept[i];

        if (strcmp(kept->url, url) == 0 && clock_left(kept->until) > 0) {
            buf_add(der, kept->der.data, kept->der.len);
            return !buf_failed(der);
        }
    }
    return false;
}

/* Keeps a verified certificate for KEPT_MS, in the place of the oldest. */
static void remember(const char *url, const struct buf *der)
{
    struct kept *oldest = &all_kept[0];

    for (int i = 1; i < KEPT; i++) {
        if (all_kept[i].until < oldest->until)
            oldest = &all_kept[i];
    }
    buf_release(&oldest->der);
    buf_init(&oldest->der, der->len + 1);
    buf_add(&oldest->der, der->data, der->len);
    snprintf(oldest->url, sizeof(oldest->url), "%s", buf_failed(&oldest->der) ? "" : url);
    oldest->until = clock_ms() + KEPT_MS;
}

const char *certificate_url_path(const char *url, const char *host)
{
    size_t len = strlen(host);

    len -= host[len - 1] == '/';
    return strncmp(url, host, len) == 0 && url[len] == '/' ? url + len : NULL;
}

/* Returns the URL's file name if host and path are the provider's and the name is plain; else NULL.
 */
static const char *permitted_name(const struct scheme_certificate *c, const char *const *hosts,
                                  const char *url)
{
    static const char plain[] = "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789-_";
    const char *name = NULL;
    size_t len;

    for (; *hosts != NULL && name == NULL; hosts++)
        name = place_of(certificate_url_path(url, *hosts), c->path);
    len = name == NULL ? 0 : strspn(name, plain);
    return len > 0 && len <= NAME_MAX_LEN && strcmp(name + len, c->suffix) == 0 ? name : NULL;
}

static bool is_good(const struct scheme_certificate *c, const struct buf *pem, struct buf *der)
{
    const char *why;

    if (c->names == NULL ? chain_current(pem->data, der, &why)
                         : chain_verify(pem->data, c->intermediates, c->names, der, &why))
        return true;
    log_say("the provider's signing certificate is invalid: %s", why);
    return false;
}

/* Fetches the certificate's text. Returns false, and logs why, when none came. */
static bool fetch_certificate(const struct http_request *request, const char *url, bool plausible,
                              struct buf *pem)
{
    const struct web_call call = {.url = url, .timeout_ms = FETCH_MS, .response_max = PEM_MAX};
    struct web_response answer = {.error = "out of memory"};
    bool may = certificate_quota_take(http_param(request, "REMOTE_ADDR"), url, plausible);
    struct web *web = may ? web_new() : NULL;
    bool got = web != NULL && web_call(web, &call, &answer) == ST_OK && answer.code == 200 &&
               answer.whole && answer.body.len > 0 &&
               memchr(answer.body.data, '\0', answer.body.len) == NULL;

    if (got)
        buf_add(pem, answer.body.data, answer.body.len);
    else
        log_say("the provider's signing certificate could not be fetched: %s",
                !may               ? "too many certificate requests in one minute"
                : answer.code != 0 ? "the provider has no certificate at that URL"
                                   : answer.error);
    buf_release(&answer.body);
    web_free(web);
    return got && !buf_failed(pem);
}

enum status certificate_get(const struct scheme_policy *policy, const char *const *hosts,
                            const struct http_request *request, const char *url, struct buf *der)
{
    const struct scheme_certificate *c = policy->scheme->certificate;
    const char *const given[] = {policy->api, NULL};
    const char *name = permitted_name(c, policy->api != NULL ? given : hosts, url);
    enum status status = ST_CERTIFICATE;
    struct buf pem;

    if (policy->certificate != NULL)
        return chain_read(policy->certificate, der) ? ST_OK : ST_CERTIFICATE;
    if (name == NULL)
        return ST_SIG_FORGED;
    if (find_known(url, der))
        return ST_OK;
    buf_init(&pem, 2 * PEM_MAX);
    if (certificate_load(url, &pem) && is_good(c, &pem, der))
        status = ST_OK;
    buf_release(&pem);
    buf_init(&pem, 2 * PEM_MAX);
    if (status != ST_OK &&
        fetch_certificate(request, url, place_of(name, c->usual_prefix) != NULL, &pem) &&
        is_good(c, &pem, der)) {
        certificate_keep(url, &pem);
        status = ST_OK;
    }
    if (status == ST_OK)
        remember(url, der);
    buf_release(&pem);
    return status;
}
