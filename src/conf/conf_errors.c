/* Records the errors and warnings of a configuration. Where an error is recorded decides what it
 * stops: one job, one section, or everything. */
#include "conf_keys.h"

#include <stdarg.h>

/* Returns where an error in the target is stored; NULL if it makes the whole file unusable. */
static const char **error_of(const struct conf_target *t)
{
    if (t->job == JOB_SEND)
        return t->endpoint != NULL ? &t->endpoint->send_error : &t->sink->send_error;
    if (t->job == JOB_RECONCILE)
        return &t->endpoint->api_error;
    if (t->job != JOB_RECEIVE)
        return &t->conf->errors[t->job];
    if (t->alerts != NULL)
        return &t->alerts->wrong;
    return t->endpoint != NULL ? &t->endpoint->wrong : t->sink != NULL ? &t->sink->wrong : NULL;
}

bool conf_reader_ok(const struct conf_reader *r)
{
    const char *const *wrong = error_of(&r->target);

    /* purge --database can run although the file is unusable. */
    return (r->status == ST_OK || r->target.job == JOB_PURGE) && (wrong == NULL || *wrong == NULL);
}

void conf_error(struct conf_reader *r, int line, const char *format, ...)
{
    const char *source = r->target.conf->source;
    const char **wrong = error_of(&r->target);
    char where[32] = "", own[CONF_ERROR_MAX] = "", *error = wrong == NULL ? r->error : own;
    va_list args;
    int len;

    if (!conf_reader_ok(r))
        return;
    if (line > 0 && r->file != NULL)
        snprintf(where, sizeof(where), ":%d", line);
    len = snprintf(error, CONF_ERROR_MAX, "%s%s: ", source, where);
    va_start(args, format);
    if (len >= 0 && len < CONF_ERROR_MAX)
        vsnprintf(error + len, (size_t)(CONF_ERROR_MAX - len), format, args);
    va_end(args);
    if (wrong == NULL)
        r->status = ST_CONF;
    else if ((*wrong = conf_keep(r->target.conf, own)) == NULL)
        r->status = ST_NOMEM;
}

void conf_note(struct conf_reader *r, int line, const char *what)
{
    struct conf *conf = r->target.conf;
    struct buf notes;

    buf_init(&notes, 1 << 16);
    buf_format(&notes, "%s# line %d: %s\n", conf->notes == NULL ? "" : conf->notes, line, what);
    if (!buf_failed(&notes))
        conf->notes = conf_keep(conf, notes.data);
    buf_release(&notes);
}
