#include "provider/called_url.h"

#include "common/clock.h"
#include "common/redact.h"
#include "common/text.h"
#include "provider/event/sensitive.h"

#include <stdio.h>
#include <string.h>

enum { URL_MAX = 8192, SHOWN_MAX = 100 };

/* Appends the URL without its protocol. Of several proxies, the first has seen the public host. */
static void add_location(const struct http_request *request, struct buf *url)
{
    const char *host = http_header(request, "X-Forwarded-Host");
    const char *uri = http_param(request, "REQUEST_URI");
    const char *query = http_param(request, "QUERY_STRING");

    if (host == NULL)
        host = http_param_or_empty(request, "HTTP_HOST");
    buf_add(url, host, strcspn(host, ", "));
    if (uri != NULL)
        buf_text(url, uri);
    else
        buf_format(url, "%s%s%s%s", http_param_or_empty(request, "SCRIPT_NAME"),
                   http_param_or_empty(request, "PATH_INFO"), query != NULL ? "?" : "",
                   query != NULL ? query : "");
}

static bool matches(struct scheme_policy policy, const char *url,
                    const struct http_request *request, const struct buf *body)
{
    struct scheme_facts facts;
    SCOPED(verified) *verified = NULL;

    policy.url = url;
    if (scheme_verify(&policy, request, body, clock_wall(), &facts, &verified) == ST_NOMEM)
        return false;
    return facts.secret > 0;
}

/* Leaves out the query, which may hold a secret. */
static void describe(const struct scheme_policy *policy, char *url, struct scheme_facts *facts)
{
    char shown[SHOWN_MAX + 1] = "the URL that was called", masked[REDACT_TEXT_MAX];

    url[strcspn(url, "?")] = '\0';
    if (!sensitive_text(policy, url, strlen(url)))
        text_clean(shown, sizeof(shown), redact_url(NULL, url, masked), SHOWN_MAX, 0);
    snprintf(facts->detail, sizeof(facts->detail),
             "the endpoint's url is wrong: the provider signs %s", shown);
    facts->other_url = true;
}

void called_url_check(const struct scheme_policy *policy, const struct http_request *request,
                      const struct buf *body, struct scheme_facts *facts)
{
    /* A proxy may have ended TLS without saying so. */
    static const char *const protocols[] = {"https://", "http://"};

    if (policy->url == NULL || policy->scheme->jwt.on) /* a JWT's detail names its claim */
        return;
    for (size_t i = 0; i < ARRAY_LEN(protocols) && !facts->other_url; i++) {
        SCOPED(buf) url = BUF(URL_MAX);

        buf_text(&url, protocols[i]);
        add_location(request, &url);
        if (!buf_failed(&url) && strcmp(url.data, policy->url) != 0 &&
            matches(*policy, url.data, request, body))
            describe(policy, url.data, facts);
    }
}
