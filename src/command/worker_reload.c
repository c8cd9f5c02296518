#include "worker_reload.h"

#include "common/clock.h"
#include "common/log.h"

#include <string.h>

enum { CHECK_MS = 450 };

static const struct conf_lookup lookup = {.need = CONF_SINKS_SECRETS};

/* Returns whether the files have changed since they were last read, and prepares to read them. */
static bool is_outdated(struct reload_source *s, const struct conf *used)
{
    if (used == NULL || !conf_changed(s->next != NULL ? s->next : used))
        return false;
    conf_free(s->next);
    s->next = NULL;
    s->judged = false;
    return true;
}

static bool same_sink_names(const struct conf *a, const struct conf *b)
{
    int same = 0;

    for (int i = 0; i < a->sink_count; i++) {
        for (int n = 0; n < b->sink_count; n++)
            same += strcmp(a->sinks[i].name, b->sinks[n].name) == 0;
    }
    return same == a->sink_count && same == b->sink_count;
}

/* Returns why the job cannot switch to s->next; NULL if it can. Removing a sink drops its
 * deliveries, so that waits for a restart, unless the old session is given up anyway. */
static const char *objection(const struct job *job, const struct reload_source *s)
{
    if (s->status != ST_OK)
        return s->error;
    if (!job->dispatches)
        return NULL;
    if (conf_wrong_sink(s->next) != NULL)
        return conf_wrong_sink(s->next);
    if (s->next->sink_count == 0 ||
        conf_has_sink(s->next, SINK_STDOUT) != conf_has_sink(job->conf, SINK_STDOUT) ||
        (!same_sink_names(s->next, job->conf) && conf_same_session(s->next, job->conf)))
        return "sinks were added or removed: restart the dispatcher to use it";
    return NULL;
}

static void check_conf(struct reload_source *s, const struct job *job)
{
    const char *why;

    if (is_outdated(s, job->conf)) {
        s->status = conf_load(job->conf->source, &lookup, &s->next, s->error);
    } else if (s->next != NULL && !s->judged) {
        why = objection(job, s);
        if (why != NULL)
            log_say("keeping the previous configuration: %s", why);
        s->judged = true;
        s->accepted = why == NULL;
    }
}

/* An invalid value leaves no configuration to watch, so it is read again each time. */
static void check_url(struct reload_source *s, const struct conf *used)
{
    if (is_outdated(s, used))
        s->status = conf_database(used->written_database.text, &lookup, &s->next, s->error);
    else
        s->accepted = s->next != NULL;
}

static bool has_change(void *self)
{
    struct worker_reload *r = self;

    if (!r->conf.accepted && !r->url.accepted && clock_left(r->next_check) == 0) {
        check_conf(&r->conf, r->job);
        check_url(&r->url, r->job->url_source);
        r->next_check = clock_ms() + CHECK_MS;
    }
    return r->conf.accepted || r->url.accepted;
}

void worker_reload_init(struct worker_reload *reload, struct job *job)
{
    *reload = (struct worker_reload){.job = job, .observer = {has_change, NULL, reload}};
    if (!job->drain)
        job->observer = &reload->observer;
}

static bool take(struct reload_source *s, const struct conf **into)
{
    if (!s->accepted)
        return false;
    conf_free(s->used);
    *s = (struct reload_source){.used = s->next};
    *into = s->used;
    return true;
}

bool worker_reload_apply(struct worker_reload *reload)
{
    struct job *job = reload->job;
    bool conf = take(&reload->conf, &job->conf), url = take(&reload->url, &job->url_source);

    if (url)
        job->url = job->url_source->database;
    if (conf)
        log_open(job->conf->log != NULL ? job->conf->log : "stderr");
    if (conf || url)
        log_say("reloaded the configuration");
    return conf || url;
}

void worker_reload_release(struct worker_reload *reload)
{
    conf_free(reload->conf.used);
    conf_free(reload->conf.next);
    conf_free(reload->url.used);
    conf_free(reload->url.next);
}
