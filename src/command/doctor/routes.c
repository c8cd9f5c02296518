/* Checks that the web server passes each endpoint on to the responder. */
#include "doctor.h"

#include "admin/base_url.h"
#include "cli/installed.h"
#include "common/audience.h"
#include "common/url.h"
#include "conf/known_secrets.h"
#include "conf/route_url.h"

#include <stdio.h>
#include <string.h>

enum { LIST_MAX = 300 };

/* How the virtual hosts responded to one path. */
struct survey {
    char passing[LIST_MAX], others[LIST_MAX]; /* lists of URLs, for a message */
    const char *forward;                      /* a host that was not asked, or NULL */
    bool restricted;                          /* a host may allow only the provider */
    bool has_password;                        /* a host asks for a login */
    bool down;                                /* a host could not reach its backend */
};

static void list_add(char list[LIST_MAX], const char *url, int code)
{
    size_t len = strlen(list);
    char suffix[16] = "", shown[REDACT_TEXT_MAX];

    if (code != 0)
        snprintf(suffix, sizeof(suffix), " (%d)", code);
    if (snprintf(list + len, LIST_MAX - len, "%s%s%s", len > 0 ? ", " : "",
                 redact_url(NULL, url, shown), suffix) >= (int)(LIST_MAX - len))
        memcpy(list + LIST_MAX - sizeof("..."), "...", sizeof("..."));
}

static void ask_host(const struct vhost *host, const char *path, struct survey *survey)
{
    int code;

    if (vhost_passes(host, path, &code))
        list_add(survey->passing, host->url, 0);
    else if (code != 0)
        list_add(survey->others, host->url, code);
    survey->restricted = survey->restricted || code == 401 || code == 403;
    survey->has_password = survey->has_password || code == 401;
    survey->down = survey->down || code > 501;
}

/* A site that does not pass the path on may have a forward's route there, which must not run. */
static bool is_forward(const struct conf *conf, const struct vhost *host, const char *path)
{
    char url[URL_JOINED_MAX];

    return route_url_called_sink(conf, url_join(host->url, path, url)) != NULL;
}

/* exact: the endpoint is known to be meant for these hosts, without a further prefix. */
static void check_route(struct doctor *d, const struct conf *conf, const struct vhosts *hosts,
                        const char *path, bool exact)
{
    char guide[CONF_PATH_MAX], shown[REDACT_TEXT_MAX];
    struct survey survey = {0};

    for (size_t i = 0; i < hosts->count; i++) {
        if (is_forward(conf, &hosts->of[i], path))
            survey.forward = hosts->of[i].url;
        else
            ask_host(&hosts->of[i], path, &survey);
    }
    if (survey.passing[0] != '\0')
        doctor_report(d, DOCTOR_OK, "route", "%s reaches hookonce at %s%s%s", path, survey.passing,
                      survey.others[0] != '\0' ? "; not at " : "", survey.others);
    else if (survey.others[0] == '\0' && survey.forward != NULL)
        doctor_report(d, DOCTOR_NOTE, "route", "%s is not checked: at %s it is a forward's route",
                      path, redact_url(NULL, survey.forward, shown));
    else if (survey.others[0] == '\0')
        doctor_report(d, DOCTOR_NOTE, "route", "%s is not checked: %s does not respond", path,
                      redact_url(NULL, hosts->of[0].url, shown));
    else if (survey.has_password)
        doctor_report(d, DOCTOR_NOTE, "route",
                      "%s does not reach hookonce at %s. 401 asks for a password: unless the "
                      "provider sends it, exempt this path from the site's login",
                      path, survey.others);
    else
        doctor_report(
            d, exact && !survey.restricted ? DOCTOR_FAILED : DOCTOR_NOTE, "route",
            "the web server does not pass %s on to hookonce at %s. %s%s%sSee \"Which URLs hookonce takes\" in %s",
            path, survey.others, survey.down ? "Check that the responder runs. " : "",
            ADVICE(web_routing_steps(), ""), ADVICE(". ", ""),
            installed_guide("deploy/servers.md", guide));
}

/* Returns the length of base_url without an endpoint's path at its end; 0 if it has none. */
static int length_before_path(const struct conf *conf)
{
    char base[URL_JOINED_MAX], path[URL_JOINED_MAX];
    const size_t len = strlen(url_join(conf->base_url, "", base));
    const size_t own_len = strlen(route_url_path(base));

    for (const struct conf_endpoint *e = conf->endpoints; e < conf->endpoints + conf->count; e++) {
        const size_t path_len = conf_has_path(e) ? strlen(url_join(e->path, "", path)) : 0;

        if (path_len > 0 && path_len <= own_len && strcmp(base + len - path_len, path) == 0)
            return (int)(len - path_len);
    }
    return 0;
}

/* The responder rejects a GET on any path, so only the POST's status shows a path that is wrong.
 * Without a prefix in base_url, the responder may just be about to load a new endpoint. Returns
 * whether there was something to report. */
static bool report_wrong_path(struct doctor *d, const struct conf *conf, const struct vhost *base,
                              const char *path)
{
    const int len = length_before_path(conf);
    const bool has_prefix = strlen(route_url_path(conf->base_url)) > 1;
    char joined[URL_JOINED_MAX], url[REDACT_TEXT_MAX], right[REDACT_TEXT_MAX];
    int code;

    known_secrets_redact_url(conf, url_join(conf->base_url, path, joined), url);
    joined[len] = '\0';
    if (len > 0)
        doctor_report(
            d, DOCTOR_FAILED, "route",
            "%s gets 404, because base_url includes an endpoint's path: write base_url = %s", url,
            known_secrets_redact_url(conf, joined, right));
    else if (vhost_passes(base, path, &code))
        doctor_report(d, has_prefix ? DOCTOR_FAILED : DOCTOR_NOTE, "route",
                      "%s reaches hookonce, which has no endpoint there: check that base_url ends "
                      "where the endpoint's path begins, and that the responder reads %s",
                      url, conf->source);
    else
        return false;
    return true;
}

static void check_base_url(struct doctor *d, const struct conf *conf)
{
    struct vhost base = {0};
    int status = BASE_URL_UNTESTED;

    snprintf(base.url, sizeof(base.url), "%s", conf->base_url);
    for (const struct conf_endpoint *e = conf->endpoints; e < conf->endpoints + conf->count; e++) {
        if (e->wrong != NULL || !conf_has_path(e))
            continue;
        if (status != 0) /* a server that has not responded is not waited for again */
            status = base_url_prove_endpoint(conf, e);
        if (status != 404 || !report_wrong_path(d, conf, &base, e->path))
            check_route(d, conf, &(struct vhosts){&base, 1}, e->path, true);
    }
}

void doctor_find_hosts(struct doctor *d, const char *path)
{
    const struct web_server *server = web_server_of(path);

    vhosts_init(&d->hosts, server);
    if (server != NULL && d->uses_cgi) /* only the pattern of setup has this prefix */
        d->has_exact_paths = web_server_uses(server, &server->responder, "^(?:/hookonce/");
    else if (server != NULL)
        d->has_exact_paths = web_server_uses(server, &server->responder, SERVICES_SOCKET);
}

void doctor_routes(struct doctor *d, const struct conf *conf)
{
    if (conf->base_url != NULL) {
        check_base_url(d, conf);
        return;
    }
    for (int i = 0; d->hosts.count > 0 && i < conf->count; i++) {
        const struct conf_endpoint *e = &conf->endpoints[i];

        if (e->wrong == NULL && conf_has_path(e))
            check_route(d, conf, &d->hosts, e->path, d->has_exact_paths);
    }
}
