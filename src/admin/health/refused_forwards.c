#include "refused_forwards.h"

#include "common/audience.h"
#include "provider/resign.h"

#include <string.h>
#include <strings.h>

enum { HEADERS_NAMED = 8 };

/* With several endpoints, HOOKONCE_SECRET is probably another one's secret. The library then
 * rejects every key, so nothing shows that the route has it. */
static void explain_key(const struct refused_forwards *refused, struct buf *out)
{
    const struct conf_sink *sink = refused->sink;
    const bool uses_library = sink->once == CONF_ONCE_ON || refused->has_confirmed;
    const bool is_shared = scheme_shares_secret(sink->forwarded->policy.scheme);

    if (conf_sink_has_application_secret(sink))
        buf_text(out, " If the route calls once(), its HOOKONCE_SECRET must be the "
                      "application_secret of the configuration.");
    else if (conf_sink_shares_secret(sink) &&
             (sink->conf->count > 1 || (uses_library && !is_shared)))
        buf_text(out, " If the route calls once(), set application_secret in the configuration, "
                      "and give its value to the application as HOOKONCE_SECRET.");
    else if (uses_library && (is_shared || sink->written.count > 0))
        buf_text(out, " The application's HOOKONCE_SECRET must have it too.");
}

/* A route that accepts other forwards has the right secrets. */
static void explain_secrets(const struct refused_forwards *refused, struct buf *out)
{
    const struct conf_sink *sink = refused->sink;
    const struct scheme_policy *endpoint = &sink->forwarded->policy;
    const bool has_own = sink->written.count > 0;

    if (refused->accepts_others)
        return;
    if (has_own || scheme_shares_secret(endpoint->scheme))
        buf_format(out, " Check that the route has the same secret as in [%s %s].",
                   has_own ? conf_sink_section(sink) : "endpoint",
                   has_own ? sink->name : sink->forwarded->name);
    explain_key(refused, out);
}

static void explain_signature(const struct conf_sink *sink, struct buf *out)
{
    const struct conf_endpoint *e = sink->forwarded;
    const char *obstacle = resign_obstacle(&e->policy);

    if (sink->written.count > 0) /* the route verifies hookonce's signature instead */
        return;
    if (obstacle != NULL)
        buf_format(out, " The signature cannot be renewed: %s.", obstacle);
    else if (conf_sink_may_sign_wrong_url(sink))
        buf_text(out, " The signature covers the endpoint's url: if the route verifies its own "
                      "URL, set sign_url = forward.");
}

static bool has_fixed_header(const struct conf_sink *sink, const char *name, size_t len)
{
    for (int i = 0; i < sink->header_count; i++) {
        const char *fixed = sink->headers[i].name;

        if (strlen(fixed) == len && strncasecmp(fixed, name, len) == 0)
            return true;
    }
    return false;
}

static void explain_headers(const struct conf_sink *sink, const char *names, struct buf *out)
{
    int count = 0;

    for (size_t len; *(names += strspn(names, " ")) != '\0'; names += len) {
        len = strcspn(names, " ");
        if (has_fixed_header(sink, names, len) || ++count > HEADERS_NAMED)
            continue;
        buf_format(out, "%s%.*s", count == 1 ? " hookonce has withheld these headers: " : ", ",
                   (int)len, names);
    }
    if (count > HEADERS_NAMED)
        buf_format(out, " and %d more", count - HEADERS_NAMED);
    if (count > 0)
        buf_text(out, ADVICE("; hookonce show ID says how to send each one.",
                             "; an event's details say how to send each one."));
}

void refused_forwards_explain(const struct refused_forwards *refused, struct buf *out)
{
    const struct conf_sink *sink = refused->sink;

    if (sink != NULL && sink->forwarded != NULL && sink->forwarded->wrong == NULL) {
        explain_secrets(refused, out);
        explain_signature(sink, out);
        if (refused->withheld != NULL)
            explain_headers(sink, refused->withheld, out);
    }
    buf_text(out, " The site's password, or a firewall such as mod_security, may keep hookonce "
                  "out: have it admit this server's requests to the forward's URL.");
}
