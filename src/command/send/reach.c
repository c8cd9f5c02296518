#include "reach.h"

#include "conf/route_url.h"
#include "http/excerpt.h"
#include "provider/url_check.h"

#include <stdio.h>
#include <string.h>

enum { TIMEOUT_MS = 30000 };

/* Returns how well a URL fits a forward, 0 if not at all. A shop's routes may differ only in their
 * queries. A URL that ends with an endpoint's path must be exactly the forward's. */
static int fit(const struct conf *conf, const char *url, const struct conf_sink *sink)
{
    const char *own = sink->policy.url;

    if (own == NULL || sink->forwarded == NULL || sink->forwarded->wrong != NULL)
        return 0;
    if (strcmp(url, own) == 0)
        return 3;
    if (conf_route_url(conf, url) != NULL)
        return 0;
    return strcmp(route_url_path(url), route_url_path(own)) == 0 ? 2 : route_url_calls(url, sink);
}

const struct conf_sink *reach_forward(const struct conf *conf, const char *url)
{
    const struct conf_sink *found = NULL;

    for (int i = 0, best = 0; i < conf->sink_count; i++) {
        int score = fit(conf, url, &conf->sinks[i]);

        if (score > best) {
            best = score;
            found = &conf->sinks[i];
        }
    }
    return found;
}

enum status reach_check(const char *url, const struct conf_endpoint *endpoint, const char *header,
                        struct web_response *response)
{
    char body[sizeof(URL_CHECK_BODY) + CONF_NAME_MAX], headers[256];
    struct web_call call = {.url = url,
                            .headers = headers,
                            .body = body,
                            .timeout_ms = TIMEOUT_MS,
                            .response_max = EXCERPT_BODY_MAX};
    struct web *web = web_new();
    enum status status;

    snprintf(headers, sizeof(headers), "Content-Type: application/x-www-form-urlencoded\n%s",
             header);
    snprintf(body, sizeof(body), URL_CHECK_BODY "%s", endpoint != NULL ? endpoint->section : "");
    call.len = strlen(body);
    *response = (struct web_response){.error = "out of memory"};
    status = web != NULL ? web_call(web, &call, response) : ST_NOMEM;
    web_free(web);
    return status;
}
