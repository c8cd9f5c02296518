/* Checks that the web server passes each endpoint on to the responder. */
#include "doctor.h"

#include "admin/base_url.h"
#include "cli/installed.h"
#include "common/audience.h"
#include "common/url.h"
#include "conf/route_url.h"

#include <stdio.h>
#include <string.h>

enum { LIST_MAX = 300 };

/* How the virtual hosts responded to one path. */
struct survey {
    char passing[LIST_MAX], others[LIST_MAX]; /* lists of URLs, for a message */
    const char *forward;                      /* a host that was not asked, or NULL */
    bool restricted;                          /* a host may allow only the provider */
    bool down;                                /* a host could not reach its backend */
};

static void list_add(char list[LIST_MAX], const char *url, int code)
{
    size_t len = strlen(list);
    char suffix[16] = "";

    if (code != 0)
        snprintf(suffix, sizeof(suffix), " (%d)", code);
    if (snprintf(list + len, LIST_MAX - len, "%s%s%s", len > 0 ? ", " : "", url, suffix) >=
        (int)(LIST_MAX - len))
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
    char guide[CONF_PATH_MAX];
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
                      path, survey.forward);
    else if (survey.others[0] == '\0')
        doctor_report(d, DOCTOR_NOTE, "route", "%s is not checked: %s does not respond", path,
                      hosts->of[0].url);
    else
        doctor_report(
            d, exact && !survey.restricted ? DOCTOR_FAILED : DOCTOR_NOTE, "route",
            "the web server does not pass %s on to hookonce at %s. %s%sSee \"Which URLs hookonce takes\" in %s",
            path, survey.others, survey.down ? "Check that the responder runs. " : "",
            ADVICE(WEB_ROUTING_STEPS ". ", ""), installed_guide("deploy/servers.md", guide));
}

void doctor_find_hosts(struct doctor *d, const char *path)
{
    const struct web_server *server = web_server_of(path);

    vhosts_init(&d->hosts, server);
    d->uses_socket =
        server != NULL && web_server_uses(server, &server->responder, WEB_RESPONDER_SOCKET);
}

void doctor_routes(struct doctor *d, const struct conf *conf)
{
    struct vhost base = {0};
    const struct vhosts hosts = conf->base_url != NULL ? (struct vhosts){&base, 1} : d->hosts;

    if (conf->base_url != NULL)
        snprintf(base.url, sizeof(base.url), "%s", conf->base_url);
    for (int i = 0; hosts.count > 0 && i < conf->count; i++) {
        const struct conf_endpoint *e = &conf->endpoints[i];

        if (e->wrong == NULL && conf_has_path(e))
            check_route(d, conf, &hosts, e->path, conf->base_url != NULL || d->uses_socket);
    }
    base_url_prove(conf);
}
