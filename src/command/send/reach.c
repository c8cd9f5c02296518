#include "reach.h"

#include "conf/route_url.h"

#include <string.h>

/* Returns how well a URL fits a forward, 0 if not at all. A shop's routes may differ only in their
 * queries. A URL that ends with an endpoint's path must be exactly the forward's. */
static int fit(const struct conf *conf, const char *url, const struct conf_sink *sink)
{
    const char *own = sink->policy.url;

    if (own == NULL || sink->forwarded == NULL || sink->forwarded->wrong != NULL)
        return 0;
    if (sink->forwarded->rule != RULE_NONE && sink == sink->forwarded->forwards.sinks[0] &&
        strcmp(url, sink->forwarded->url) == 0)
        return 4;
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
