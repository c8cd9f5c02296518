#include "server_errors.h"

#include "command/setup/servers.h"
#include "common/audience.h"
#include "http/own_response.h"

#include <stdio.h>
#include <string.h>

#define OWN_ROUTE "if this URL is your application's route, use the endpoint's URL instead"
#define DOWNLOAD                                                                                   \
    "the web server responds without running hookonce.fcgi, so events are lost: "                  \
    "check for a missing .htaccess or an incomplete URL"
#define REDIRECT "providers do not follow redirects: give them the final URL"
#define DOWN                                                                                       \
    "the web server got no response from hookonce.fcgi: check that it and "                        \
    "the database are running"
/* A forward has the same text as the event, and does not come from the provider's addresses. */
#define EXEMPT "ask the host to exempt both this URL and your application's route from mod_security"
#define FILTER                                                                                     \
    "the web server denies access: set mode 755 on hookonce.fcgi and its "                         \
    "directory, and disable authentication for this URL. If only some "                            \
    "events are rejected, " EXEMPT
#define TOO_LONG                                                                                   \
    "the body exceeds the web server's limit, often 128 KiB with mod_fcgid or mod_security: "      \
    "ask the host for a higher limit, or avoid mod_fcgid's by running hookonce.fcgi as plain CGI"
#define FIREWALL                                                                                   \
    "a firewall rejects text that ordinary orders contain, so such events are lost: " EXEMPT       \
    ", or from its other firewall, because forwards carry the same text"
#define NOT_ROUTED "the web server does not route this path to hookonce"
#define USE_CGI_BIN                                                                                \
    "On shared hosting, the URL must include cgi-bin/hookonce.fcgi, and the site's rewrite rules " \
    "must not apply there"
#define NO_CGI "CGI is disabled in this directory: use cgi-bin, or the .htaccess from httpd-conf"

struct meaning {
    int code;
    const char *says;
};

static const struct meaning meanings[] = {
    {200, "a page of the site has responded: " OWN_ROUTE
          ". Otherwise check the path, and the site's rewrite rules"},
    {301, REDIRECT},
    {302, REDIRECT},
    {307, REDIRECT},
    {308, REDIRECT},
    {400, "the site has rejected the request: " OWN_ROUTE},
    {401, "the web server requires authentication: disable it for this URL; but " OWN_ROUTE},
    {403, FILTER},
    {406, FILTER},
    {413, TOO_LONG},
    {500, "the web server cannot run hookonce.fcgi: see its error log. Set mode "
          "755 on the program and its directory, upload in binary mode, and "
          "remove .htaccess directives that the host forbids"},
    {502, DOWN},
    {503, DOWN},
    {504, DOWN},
};

/* Returns the steps that route a path to hookonce, between two texts. The result lasts until the
 * next call. */
static const char *with_routing_steps(const char *before, const char *after)
{
    static char text[1024];

    snprintf(text, sizeof(text), "%s. %s%s", before, web_routing_steps(), after);
    return text;
}

static const char *explain(const struct web_response *response, enum peculiarity peculiarity)
{
    if (response->outcome[0] != '\0' || own_response_error(response) != ST_OK)
        return NULL;
    if (server_error_program(response))
        return DOWNLOAD;
    if (peculiarity == PECULIAR_SIZE && response->code >= 400)
        return TOO_LONG;
    if (peculiarity == PECULIAR_TEXT && response->code != 429 && response->code < 502)
        return FIREWALL;
    if (response->code == 404)
        return ADVICE(with_routing_steps(NOT_ROUTED, ". " USE_CGI_BIN),
                      NOT_ROUTED ": see the guide Installation. " USE_CGI_BIN);
    if (response->code == 405) /* a static page has got the POST */
        return ADVICE(with_routing_steps(NOT_ROUTED, ". On shared hosting, " NO_CGI), NO_CGI);
    for (size_t i = 0; i < ARRAY_LEN(meanings); i++)
        if (meanings[i].code == response->code)
            return meanings[i].says;
    return "the response came from the web server or the site: see its error log; " OWN_ROUTE;
}

const char *server_error_explain(const struct web_response *response, enum peculiarity peculiarity)
{
    return own_response_accepts(response) ? NULL : explain(response, peculiarity);
}

const char *server_error_of_check(const struct web_response *response)
{
    return explain(response, PECULIAR_NOTHING);
}

const char *server_error_routing_advice(const struct web_response *response)
{
    /* These are a site's redirect, and its protection against unknown hosts or CSRF. */
    const bool fits = response->code / 100 == 3 || response->code == 400 || response->code == 403;

    return fits ? with_routing_steps("this also happens if " NOT_ROUTED, "") : NULL;
}

bool server_error_program(const struct web_response *response)
{
    static const char elf[] = {0x7f, 'E', 'L', 'F'};

    return response->body.len >= sizeof(elf) && memcmp(response->body.data, elf, sizeof(elf)) == 0;
}
