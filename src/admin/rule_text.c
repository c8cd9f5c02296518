/* Every rule selects a POST to the route that has neither the header Hookonce-Key, as a forward
 * does, nor Origin, as a buyer's browser does. It tests the host's name too, because a staging copy
 * of the site has the same rule, and often the same secret. A rule for the front also keeps the
 * front's own request from PHP: if that missed hookonce, a front controller would run the shop. */
#include "admin/rule_text.h"

#include "common/url.h"
#include "conf/route_url.h"
#include "http/http.h"

#include <ctype.h>
#include <string.h>

struct rule_parts {
    bool front;
    const char *name;                         /* of the endpoint */
    const char *path;                         /* of the route */
    const char *host_pattern;                 /* in lower case, without the port */
    const char *path_pattern, *query_pattern; /* the query's is "" if the route has none */
    const char *target;                       /* the path of the endpoint's URL */
    const char *target_pattern;               /* without the first slash; "": it names no program */
    const char *offer;                        /* the front's HOOKONCE_ENDPOINT */
};

/* REQUEST_URI is the same in a virtual host and in any .htaccess, unlike a rule's own pattern. */
static void write_apache(const struct rule_parts *p, struct buf *out)
{
    /* The site's own rule that passes this header on comes later, and no longer applies. */
    buf_text(out, "<Files hookonce*>\n"
                  "    <IfModule mod_setenvif.c>\n"
                  "        SetEnvIf Authorization \"(.+)\" HTTP_AUTHORIZATION=$1\n"
                  "    </IfModule>\n"
                  "</Files>\n"
                  "RewriteEngine On\n");
    if (p->front)
        buf_text(out, "RewriteCond %{HTTP:Hookonce-Front} .\n"
                      "RewriteRule \\.php - [F]\n");
    /* LiteSpeed would not test the site's catch-all against the rule above. Only this one path may
     * skip the site's rules, because they can protect files. */
    if (p->front && p->target_pattern[0] != '\0')
        buf_format(out, "RewriteRule ^/?%s$ - [L]\n", p->target_pattern);
    if (p->front) /* an empty file would respond with 200 */
        buf_text(out, "RewriteCond %{DOCUMENT_ROOT}/" RULE_FRONT_FILE " -s\n");
    buf_text(out, "RewriteCond %{REQUEST_METHOD} =POST\n"
                  "RewriteCond %{HTTP:Hookonce-Key}%{HTTP:Origin} ^$\n");
    buf_format(out, "RewriteCond %%{HTTP_HOST} ^%s(:|$) [NC]\n", p->host_pattern);
    buf_format(out, "RewriteCond %%{REQUEST_URI} =%s\n", p->path);
    if (p->query_pattern[0] != '\0')
        buf_format(out, "RewriteCond %%{QUERY_STRING} (^|&)%s(&|$)\n", p->query_pattern);
    if (p->front)
        buf_format(out,
                   "RewriteRule ^ /" RULE_FRONT_FILE
                   " [END,E=HOOKONCE_SHOP:%s,E=HOOKONCE_ENDPOINT:%s]\n",
                   p->path, p->offer);
    else
        buf_format(out, "RewriteRule ^ %s [PT]\n", p->target);
}

/* Conditions are evaluated again after a rewrite, so the front's path must name the endpoint. */
static void write_lighttpd(const struct rule_parts *p, struct buf *out)
{
    const bool has_query = p->query_pattern[0] != '\0';

    buf_format(out,
               "$HTTP[\"host\"] =~ \"^%s(:|$)\" {\n"
               "  $HTTP[\"request-method\"] == \"POST\" {\n"
               "    $REQUEST_HEADER[\"Hookonce-Key\"] == \"\" {\n"
               "      $REQUEST_HEADER[\"Origin\"] == \"\" {\n"
               "        $HTTP[\"url\"] == \"%s\" {\n",
               p->host_pattern, p->path);
    if (has_query)
        buf_format(out, "          $HTTP[\"querystring\"] =~ \"(^|&)%s(&|$)\" {\n  ",
                   p->query_pattern);
    buf_text(out, "          url.rewrite-once = (\"\" => \"");
    if (p->front)
        buf_format(out, "/" RULE_FRONT_FILE "/%s", p->name);
    else
        buf_text(out, p->target);
    buf_format(out, "${qsa}\")\n%s        }\n      }\n    }\n  }\n}\n",
               has_query ? "          }\n" : "");
    if (p->front)
        buf_format(out,
                   "$HTTP[\"url\"] == \"/" RULE_FRONT_FILE "/%s\" {\n"
                   "  setenv.add-environment += (\"HOOKONCE_SHOP\" => \"%s\",\n"
                   "                             \"HOOKONCE_ENDPOINT\" => \"%s\")\n"
                   "}\n"
                   "$REQUEST_HEADER[\"Hookonce-Front\"] != \"\" {\n"
                   "  $HTTP[\"url\"] =~ \"\\.php\" { url.access-deny := (\"\") }\n"
                   "}\n",
                   p->name, p->path, p->offer);
}

/* nginx cannot combine conditions, so one variable holds all that they test. */
static void write_nginx(const struct rule_parts *p, struct buf *out)
{
    if (p->front)
        buf_text(out, "set $hookonce \"$http_hookonce_front $uri\";\n"
                      "if ($hookonce ~ \"^1 .*\\.php\") { return 403; }\n");
    buf_text(out,
             "set $hookonce \"$request_method $http_hookonce_key$http_origin $host$uri?$args\";\n");
    if (p->front)
        buf_text(out, "if (!-f $document_root/" RULE_FRONT_FILE ") { set $hookonce \"\"; }\n");
    buf_format(out, "if ($hookonce ~ \"^POST  %s%s\\?", p->host_pattern, p->path_pattern);
    if (p->query_pattern[0] != '\0')
        buf_format(out, "(.*&)?%s(&|$)", p->query_pattern);
    buf_text(out, "\") {\n");
    if (!p->front) {
        buf_format(out, "    rewrite ^ %s last;\n}\n", p->target);
        return;
    }
    buf_format(
        out,
        "    rewrite ^ /hookonce-front/%s last;\n"
        "}\n"
        "location = /hookonce-front/%s {\n"
        "    internal;\n"
        "    client_max_body_size %dm;\n"
        "    include fastcgi_params;\n"
        "    fastcgi_param SCRIPT_FILENAME $document_root/" RULE_FRONT_FILE ";\n"
        "    fastcgi_param HOOKONCE_SHOP %s;\n"
        "    fastcgi_param HOOKONCE_ENDPOINT %s;\n"
        "    # Use the fastcgi_pass of the shop's location for PHP, and add its own params.\n"
        "    fastcgi_pass unix:/run/php/php-fpm.sock;\n"
        "}\n",
        p->name, p->name, HTTP_BODY_MAX >> 20, p->path, p->offer);
}

const struct rule_server rule_servers[RULE_SERVERS] = {
    {"apache", "Apache",
     "at the very top of the shop's .htaccess, or in its <VirtualHost> above other rewrite rules. "
     "It needs mod_rewrite",
     write_apache},
    {"lighttpd", "lighttpd",
     "below the shop's own rewrite rules, and inside its $HTTP[\"host\"] block if it has one. "
     "It needs mod_rewrite, mod_access and mod_setenv",
     write_lighttpd},
    {"nginx", "nginx", "in the shop's server block, above its other rewrite rules", write_nginx},
};

static bool has_only(const char *text, const char *punctuation)
{
    while (*text != '\0' && (isalnum((unsigned char)*text) || strchr(punctuation, *text) != NULL))
        text++;
    return *text == '\0';
}

/* Appends a regular expression for a literal text, in a form that needs no quoting in any server.
 */
static void add_pattern(const char *text, size_t len, struct buf *out)
{
    for (size_t i = 0; i < len; i++) {
        if (isalnum((unsigned char)text[i]) || strchr("/_-=&", text[i]) != NULL)
            buf_add(out, &text[i], 1);
        else if (text[i] == '.')
            buf_text(out, "\\.");
        else
            buf_format(out, "\\x%02x", (unsigned char)text[i]);
    }
}

/* Returns the value of the endpoint's token in a query, or NULL. */
static const char *find_token(const struct conf_endpoint *e, const char *query)
{
    const char *name = scheme_query_parameter(e->policy.scheme);

    for (const char *at = query; name != NULL && *at != '\0' && *at != '#';) {
        if (strncmp(at, name, strlen(name)) == 0 && at[strlen(name)] == '=')
            return at + strlen(name) + 1;
        at += strcspn(at, "&#");
        at += *at == '&';
    }
    return NULL;
}

/* Returns whether another endpoint's route differs only in the token, which points into e->url. */
static bool token_selects_route(const struct conf_endpoint *e, const char *token)
{
    const struct conf *conf = e->forwards.sinks[0]->conf;
    const size_t start = (size_t)(token - e->url);

    for (const struct conf_endpoint *o = conf->endpoints; o < conf->endpoints + conf->count; o++) {
        if (o != e && o->url != NULL && strncmp(o->url, e->url, start) == 0 &&
            strcmp(o->url + start + strcspn(o->url + start, "&#"), token + strcspn(token, "&#")) ==
                0)
            return true;
    }
    return false;
}

/* If possible, the endpoint's token is no condition of the rule. A plugin may renew it, and its
 * requests must still reach hookonce then, whose rejections raise the alert. */
static void add_query_pattern(const struct conf_endpoint *e, const char *query, struct buf *out)
{
    const char *token = find_token(e, query);

    if (token != NULL && !token_selects_route(e, token)) {
        add_pattern(query, (size_t)(token - query), out);
        buf_text(out, "[^&]*");
        query = token + strcspn(token, "&#");
    }
    add_pattern(query, strcspn(query, "#"), out);
}

static void add_host_pattern(const struct url *url, struct buf *out)
{
    for (const char *at = url->host; at < url->port; at++) {
        const char lower = (char)tolower((unsigned char)*at);

        add_pattern(&lower, 1, out);
    }
}

/* Returns whether the responder is where the archive has it, so that the front finds it. */
static bool front_can_start(const char *target)
{
    static const char *const places[] = {"/cgi-bin/hookonce.fcgi/", "/hookonce.php/"};

    for (size_t i = 0; i < ARRAY_LEN(places); i++) {
        if (strncmp(target, places[i], strlen(places[i])) == 0)
            return true;
    }
    return false;
}

/* A request to the site's own URL needs a second worker of the web server, and a burst may leave
 * none free. So the front gets that URL only if it cannot start the responder itself. */
static void add_offer(const struct conf_endpoint *e, const char *target, struct buf *out)
{
    const struct url url = url_split(e->url);

    if (front_can_start(target)) {
        buf_text(out, e->path);
        return;
    }
    buf_add(out, url.scheme, (size_t)(url.login - url.scheme));
    buf_add(out, url.host, (size_t)(url.path - url.host));
    buf_text(out, target);
}

static const char *text_of(const struct buf *text)
{
    return text->len > 0 ? text->data : "";
}

void rule_text(const struct rule_server *server, const struct conf_endpoint *endpoint,
               const char *target, struct buf *out)
{
    static const char in_paths[] = "/._-~+@:=", in_urls[] = "/._-~+@:=[]";
    const struct url url = url_split(endpoint->url);
    const char *query = url.query + (url.query[0] == '?');
    SCOPED(buf) offer = BUF(out->cap), path = BUF(out->cap), host_pattern = BUF(out->cap),
                path_pattern = BUF(out->cap), query_pattern = BUF(out->cap),
                target_pattern = BUF(out->cap);
    const struct buf *const texts[] = {&offer,        &path,          &host_pattern,
                                       &path_pattern, &query_pattern, &target_pattern};

    add_offer(endpoint, target, &offer);
    buf_format(&path, "%s%.*s", *url.path == '/' ? "" : "/", (int)strcspn(url.path, "?#"),
               url.path);
    add_host_pattern(&url, &host_pattern);
    add_pattern(path.data, path.len, &path_pattern);
    add_query_pattern(endpoint, query, &query_pattern);
    if (strstr(target, ".fcgi/") != NULL)
        add_pattern(target + 1, strlen(target + 1), &target_pattern);
    for (size_t i = 0; i < ARRAY_LEN(texts); i++)
        out->failed |= buf_failed(texts[i]);

    if (!buf_failed(out) && has_only(path.data, in_paths) && has_only(target, in_paths) &&
        has_only(offer.data, in_urls)) {
        const struct rule_parts parts = {
            .front = endpoint->rule == RULE_FRONT,
            .name = endpoint->name,
            .path = path.data,
            .host_pattern = text_of(&host_pattern),
            .path_pattern = path_pattern.data,
            .query_pattern = text_of(&query_pattern),
            .target = target,
            .target_pattern = text_of(&target_pattern),
            .offer = offer.data,
        };

        if (route_url_may_be_internal(endpoint))
            buf_text(out,
                     "# This rule takes only requests for a loopback address. If the provider\n"
                     "# calls another host, add url = https://... to the endpoint, and get\n"
                     "# the rule again.\n");
        server->write(&parts, out);
    } else {
        buf_format(out,
                   "# hookonce writes a rule only for paths of letters, digits and %s\n"
                   "# Adapt the one in the guide \"Keep your route's URL\".\n",
                   in_paths);
    }
}
