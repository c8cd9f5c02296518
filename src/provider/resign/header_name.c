#include "header_name.h"

#include "provider/event/sensitive.h"
#include "provider/protocols/cloudevents.h"

#include <ctype.h>
#include <string.h>

#define HEADER "header:"

/* In these lists, a name that ends with - is a prefix. */
static const char *const local_names[] = {"accept-encoding",
                                          "connection",
                                          "content-encoding",
                                          "content-length",
                                          "expect",
                                          "hookonce-",
                                          "host",
                                          "http2-settings",
                                          "keep-alive",
                                          "proxy",
                                          "proxy-connection",
                                          "te",
                                          "trailer",
                                          "transfer-encoding",
                                          "upgrade",
                                          NULL};

/* An application may trust these, because it expects its own proxy to have set them. */
static const char *const proxy_names[] = {
    "akamai-", "cdn-loop", "cf-",       "client-ip",       "cloudfront-",
    "fastly-", "fly-",     "forwarded", "front-end-https", "https",
    "proxy-",  "remote-",  "ssl-",      "true-client-ip",  "via",
    NULL};

/* The same, after "x-". */
static const char *const proxy_x_names[] = {"accel-",
                                            "amz-cf-",
                                            "amzn-mtls-",
                                            "amzn-oidc-",
                                            "amzn-tls-",
                                            "amzn-trace-id",
                                            "appengine-",
                                            "arr-",
                                            "azure-",
                                            "client-cert",
                                            "client-ip",
                                            "cloud-trace-context",
                                            "cluster-client-ip",
                                            "envoy-",
                                            "forwarded",
                                            "forwarded-",
                                            "goog-authenticated-",
                                            "host",
                                            "http-method",
                                            "http-method-override",
                                            "https",
                                            "method-override",
                                            "middleware-",
                                            "ms-client-principal",
                                            "ms-client-principal-",
                                            "original-",
                                            "queue-start",
                                            "real-ip",
                                            "remote-",
                                            "request-start",
                                            "rewrite-url",
                                            "scheme",
                                            "sendfile-type",
                                            "ssl-",
                                            "url-scheme",
                                            "varnish",
                                            "webauth-",
                                            NULL};

const char *header_name_fold(const char *name, char folded[SCHEME_PLACE_MAX])
{
    size_t len = 0;

    for (; name != NULL && name[len] != '\0' && len + 1 < SCHEME_PLACE_MAX; len++)
        folded[len] = sensitive_fold(name[len]);
    folded[len] = '\0';
    return folded;
}

const char *header_name_find(const char *text, const char *kind, const char *folded)
{
    size_t skip = strlen(kind), want = strlen(folded), len, same;

    for (; text != NULL && *text != '\0'; text += len + (text[len] != '\0')) {
        len = strcspn(text, " \t,{}");
        if (len != skip + want || strncmp(text, kind, skip) != 0)
            continue;
        for (same = 0; same < want && sensitive_fold(text[skip + same]) == folded[same];)
            same++;
        if (same == want)
            return text + skip;
    }
    return NULL;
}

static bool is_among(const char *const *names, const char *folded)
{
    for (; *names != NULL; names++) {
        const char *name = *names, *at = folded;

        for (; *name != '\0' && *name == *at; name++)
            at++;
        if (*name == '\0' && (*at == '\0' || name[-1] == '-'))
            return true;
    }
    return false;
}

bool header_name_is_local(const char *folded)
{
    return is_among(local_names, folded);
}

bool header_name_is_proxy(const char *folded)
{
    return strncmp(folded, "x-", 2) == 0 ? is_among(proxy_x_names, folded + 2)
                                         : is_among(proxy_names, folded);
}

static const char *find_in_places(const struct scheme_place *places, const char *folded)
{
    const char *found = NULL;

    for (int i = 0; i < SCHEME_PLACES && places[i].where != NULL && found == NULL; i++)
        found = header_name_find(places[i].where, HEADER, folded);
    return found;
}

const char *header_name_in_scheme(const struct scheme *scheme, const char *folded)
{
    const char *const names[] = {scheme->id_header, scheme_time_header(scheme),
                                 scheme->certificate != NULL ? scheme->certificate->header : NULL,
                                 scheme->other_headers};
    const char *found = header_name_find(scheme->signed_text, HEADER, folded);

    for (size_t i = 0; i < ARRAY_LEN(names) && found == NULL; i++)
        found = names[i] == NULL ? NULL : header_name_find(names[i], "", folded);
    if (found == NULL)
        found = find_in_places(scheme->id, folded);
    return found != NULL ? found : find_in_places(scheme->type, folded);
}

static const char *find_spelling(const struct scheme *const *schemes, const char *folded)
{
    const char *found = NULL;

    for (; *schemes != NULL && found == NULL; schemes++) {
        found = header_name_find((*schemes)->signature, HEADER, folded);
        if (found == NULL)
            found = header_name_in_scheme(*schemes, folded);
        if (found == NULL)
            found = header_name_find((*schemes)->spellings, "", folded);
    }
    return found;
}

void header_name_spell(const struct scheme *const *schemes, const char *listed, const char *folded,
                       struct buf *out)
{
    const char *known = find_spelling(schemes, folded);
    size_t begin = out->len;

    if (known == NULL)
        known = header_name_find(listed, HEADER, folded);
    buf_add(out, known != NULL ? known : folded, strlen(folded));
    if (cloudevents_is_attribute(*schemes, folded)) /* SDKs write and read them in lower case */
        return;
    for (size_t i = begin; known == NULL && i < out->len; i++) {
        if (i == begin || out->data[i - 1] == '-')
            out->data[i] = (char)toupper((unsigned char)out->data[i]);
    }
}
