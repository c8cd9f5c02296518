/* Every rule selects a POST to the route that has neither the header Hookonce-Key, as a forward
 * does, nor Origin, as a buyer's browser does. A rule for the front also keeps the front's own
 * request from PHP: if that missed hookonce, a front controller would run the shop for it. */
#include "admin/rule_text.h"

#include "common/url.h"

#include <ctype.h>
#include <string.h>

struct rule_parts {
    bool front;
    const char *name;                         /* of the endpoint */
    const char *path;                         /* of the route */
    const char *path_pattern, *query_pattern; /* the query's is "" if the route has none */
    const char *origin, *target;              /* together, the endpoint's URL */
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
                      "RewriteRule \\.php - [F]\n"
                      "RewriteCond %{DOCUMENT_ROOT}/" RULE_FRONT_FILE " -f\n");
    buf_text(out, "RewriteCond %{REQUEST_METHOD} =POST\n"
                  "RewriteCond %{HTTP:Hookonce-Key}%{HTTP:Origin} ^$\n");
    buf_format(out, "RewriteCond %%{REQUEST_URI} =%s\n", p->path);
    if (p->query_pattern[0] != '\0')
        buf_format(out, "RewriteCond %%{QUERY_STRING} (^|&)%s(&|$)\n", p->query_pattern);
    if (p->front)
        buf_format(out,
                   "RewriteRule ^ /" RULE_FRONT_FILE
                   " [END,E=HOOKONCE_SHOP:%s,E=HOOKONCE_ENDPOINT:%s%s]\n",
                   p->path, p->origin, p->target);
    else
        buf_format(out, "RewriteRule ^ %s [PT]\n", p->target);
}

/* Conditions are evaluated again after a rewrite, so the front's path must name the endpoint. */
static void write_lighttpd(const struct rule_parts *p, struct buf *out)
{
    const bool has_query = p->query_pattern[0] != '\0';

    buf_format(out,
               "$HTTP[\"request-method\"] == \"POST\" {\n"
               "  $REQUEST_HEADER[\"Hookonce-Key\"] == \"\" {\n"
               "    $REQUEST_HEADER[\"Origin\"] == \"\" {\n"
               "      $HTTP[\"url\"] == \"%s\" {\n",
               p->path);
    if (has_query)
        buf_format(out, "        $HTTP[\"querystring\"] =~ \"(^|&)%s(&|$)\" {\n  ",
                   p->query_pattern);
    buf_text(out, "        url.rewrite-once = (\"\" => \"");
    if (p->front)
        buf_format(out, "/" RULE_FRONT_FILE "/%s", p->name);
    else
        buf_text(out, p->target);
    buf_format(out, "${qsa}\")\n%s      }\n    }\n  }\n}\n", has_query ? "        }\n" : "");
    if (p->front)
        buf_format(out,
                   "$HTTP[\"url\"] == \"/" RULE_FRONT_FILE "/%s\" {\n"
                   "  setenv.add-environment += (\"HOOKONCE_SHOP\" => \"%s\",\n"
                   "                             \"HOOKONCE_ENDPOINT\" => \"%s%s\")\n"
                   "}\n"
                   "$REQUEST_HEADER[\"Hookonce-Front\"] != \"\" {\n"
                   "  $HTTP[\"url\"] =~ \"\\.php\" { url.access-deny := (\"\") }\n"
                   "}\n",
                   p->name, p->path, p->origin, p->target);
}

/* nginx cannot combine conditions, so one variable holds all that they test. */
static void write_nginx(const struct rule_parts *p, struct buf *out)
{
    if (p->front)
        buf_text(out, "set $hookonce \"$http_hookonce_front $uri\";\n"
                      "if ($hookonce ~ \"^1 .*\\.php\") { return 403; }\n");
    buf_text(out, "set $hookonce \"$request_method $http_hookonce_key$http_origin $uri?$args\";\n");
    if (p->front)
        buf_text(out, "if (!-f $document_root/" RULE_FRONT_FILE ") { set $hookonce \"\"; }\n");
    buf_format(out, "if ($hookonce ~ \"^POST  %s\\?", p->path_pattern);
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
        "    include fastcgi_params;\n"
        "    fastcgi_param SCRIPT_FILENAME $document_root/" RULE_FRONT_FILE ";\n"
        "    fastcgi_param HOOKONCE_SHOP %s;\n"
        "    fastcgi_param HOOKONCE_ENDPOINT %s%s;\n"
        "    # Use the fastcgi_pass of the shop's location for PHP, and add its own params.\n"
        "    fastcgi_pass unix:/run/php/php-fpm.sock;\n"
        "}\n",
        p->name, p->name, p->path, p->origin, p->target);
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

void rule_text(const struct rule_server *server, const struct conf_endpoint *endpoint,
               const char *target, struct buf *out)
{
    static const char in_paths[] = "/._-~+@:=";
    const struct url url = url_split(endpoint->url);
    const char *query = url.query + (url.query[0] == '?');
    struct buf origin, path, path_pattern, query_pattern;
    struct buf *const texts[] = {&origin, &path, &path_pattern, &query_pattern};

    for (size_t i = 0; i < ARRAY_LEN(texts); i++)
        buf_init(texts[i], out->cap);
    buf_add(&origin, endpoint->url, (size_t)(url.login - endpoint->url));
    buf_add(&origin, url.host, (size_t)(url.path - url.host));
    buf_format(&path, "%s%.*s", *url.path == '/' ? "" : "/", (int)strcspn(url.path, "?#"),
               url.path);
    add_pattern(path.data, path.len, &path_pattern);
    add_pattern(query, strcspn(query, "#"), &query_pattern);
    for (size_t i = 0; i < ARRAY_LEN(texts); i++)
        out->failed |= buf_failed(texts[i]);

    if (!buf_failed(out) && has_only(path.data, in_paths) && has_only(target, in_paths) &&
        has_only(origin.data, "/._-:[]")) {
        const struct rule_parts parts = {
            .front = endpoint->rule == RULE_FRONT,
            .name = endpoint->name,
            .path = path.data,
            .path_pattern = path_pattern.data,
            .query_pattern = query_pattern.len > 0 ? query_pattern.data : "",
            .origin = origin.data,
            .target = target,
        };

        server->write(&parts, out);
    } else {
        buf_format(out,
                   "# hookonce writes a rule only for paths of letters, digits and %s\n"
                   "# Adapt the one in the guide \"Keep your route's URL\".\n",
                   in_paths);
    }
    for (size_t i = 0; i < ARRAY_LEN(texts); i++)
        buf_release(texts[i]);
}
