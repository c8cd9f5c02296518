#include "key_secrets.h"

#include "cli/cmd.h"
#include "common/digest.h"
#include "conf/route_url.h"
#include "outbox/forward_key.h"

#include <stdlib.h>
#include <string.h>

/* Reads the variable as the libraries do. The result has one secret, or none. */
static struct secrets read_variable(void)
{
    static const char space[] = " \t\r\n";
    char *text = getenv("HOOKONCE_SECRET");
    size_t len;

    if (text == NULL)
        return (struct secrets){0};
    text += strspn(text, space);
    for (len = strlen(text); len > 0 && strchr(space, text[len - 1]) != NULL;)
        len--;
    return (struct secrets){.count = len > 0, .of = {{text, len}}};
}

/* Returns whether a list has the first secret of another. */
static bool has_first(const struct secrets *list, const struct secrets *other)
{
    for (int i = 0; other->count > 0 && i < list->count; i++) {
        if (list->of[i].len == other->of[0].len &&
            digest_equal(list->of[i].text, other->of[0].text, other->of[0].len))
            return true;
    }
    return false;
}

/* Returns the forwarding endpoint that has the given secret, or else the provider's first one. */
static const struct conf_endpoint *find_endpoint(const struct conf *conf,
                                                 const struct scheme_policy *given)
{
    const struct conf_endpoint *first = NULL;

    for (const struct conf_endpoint *e = conf->endpoints; e < conf->endpoints + conf->count; e++) {
        if (e->wrong != NULL || e->forwards.count == 0 ||
            strcmp(e->policy.scheme->provider, given->scheme->provider) != 0)
            continue;
        if (has_first(&e->policy.secrets, &given->secrets))
            return e;
        if (first == NULL)
            first = e;
    }
    return first;
}

/* A route that has the endpoint's real secret must have a real HOOKONCE_SECRET too. A development
 * copy has made-up ones, so it is enough that the forward has a second secret at all. */
static bool forwards_have(const struct conf_endpoint *e, const struct scheme_policy *given,
                          const struct secrets *variable, const char *url)
{
    const struct conf_sink *sink = route_url_nearest_sink(e, url);
    const struct secrets real = forward_key_secrets(sink, &e->policy);

    if (has_first(&e->policy.secrets, &given->secrets))
        return has_first(&real, variable);
    return sink != NULL && (sink->written.count > 0 || conf_sink_has_application_secret(sink));
}

static bool may_use_variable(const struct scheme_policy *given, const struct secrets *variable,
                             const char *url)
{
    static bool has_warned; /* send asks again for each event of an export */
    const struct conf_lookup lookup = {.need = CONF_ALL_SECRETS};
    const struct conf_endpoint *e = NULL;
    char path[CONF_PATH_MAX], error[CONF_ERROR_MAX];
    SCOPED(conf) *conf = NULL;

    conf_find(&lookup, path);
    if (path[0] != '\0' && conf_load(path, &lookup, &conf, error) == ST_OK)
        e = find_endpoint(conf, given);
    if (e == NULL || forwards_have(e, given, variable, url))
        return true;
    if (!has_warned)
        cmd_warn("HOOKONCE_SECRET is ignored, because the forwards of endpoint %s are not signed "
                 "with it: make it the application_secret of %s",
                 e->name, path);
    has_warned = true;
    return false;
}

struct secrets key_secrets_for(const struct conf_endpoint *endpoint,
                               const struct scheme_policy *policy, const char *url)
{
    const struct secrets variable = read_variable();
    struct secrets secrets;

    if (endpoint != NULL)
        return forward_key_secrets(route_url_nearest_sink(endpoint, url), policy);
    secrets = forward_key_secrets(NULL, policy);
    if (variable.count > 0 && !has_first(&secrets, &variable) &&
        may_use_variable(policy, &variable, url))
        secrets.of[secrets.count++] = variable.of[0];
    return secrets;
}
