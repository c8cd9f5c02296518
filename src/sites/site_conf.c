/* Loads and reloads one site's configuration. */
#include "site_cache.h"

#include "common/clock.h"
#include "common/confine.h"
#include "common/log.h"
#include "conf/session.h"
#include "site_directory.h"

#include <stdio.h>
#include <string.h>

enum {
    LOOK_MS = 1000,  /* between two checks of the files */
    LOGIN_MS = 1000, /* to try a new database; doubles after each timeout */
    LOGIN_DOUBLINGS = 2,
    LOGIN_PAUSE = 5, /* times the duration of a failed login, which deliveries wait for */
};

void site_close(struct site *site)
{
    response_counts_release(&site->counts);
    db_free(site->db);
    conf_free(site->conf);
    site->db = NULL;
    site->conf = NULL;
    site->drained = ST_OK;
    site->sweep_receipts = site->sweep_messages = 0;
}

/* Returns whether a command runs after the answers. A command like sendmail may need all
 * rights. */
static bool runs_programs(const struct conf *conf)
{
    return (conf->drain_ms > 0 && conf_has_sink(conf, SINK_EXEC)) ||
           (conf->alerts.via_healthz && conf_alerts_run_programs(&conf->alerts));
}

/* Opens the log that the site's configuration names. Without a name, Apache and nginx get no lines
 * of successes. */
static void open_log(const struct site *site, const struct conf *conf)
{
    log_open(conf->log != NULL ? conf->log : site->quiet ? NULL : "stderr");
    log_site(conf->site);
}

void site_open_log(const struct site *site)
{
    open_log(site, site->conf);
}

/* Logs a mistake in the configuration once, not at every request. */
static void say_once(struct site *site, const char *error, const char *then)
{
    if (strcmp(error, site->error) != 0)
        log_say("%s%s", error, then);
    snprintf(site->error, sizeof(site->error), "%s", error);
}

/* Gives up the process's rights, unless a site needs them. Says when a site comes too late. */
static void adjust_rights(const struct sites *sites, const struct conf *conf)
{
    bool needed = false;

    for (int i = 0; i < sites->count; i++) {
        const struct conf *other = sites->entries[i].slot->site.conf;

        needed |= other != NULL && runs_programs(other);
    }
    if (sites->confines && conf->confine && !needed)
        confine();
    if (runs_programs(conf) && is_confined())
        log_say("%s: messages are not dispatched after responses, because this process is "
                "sandboxed and cannot run a sink's command: restart the responder, and set "
                "sandbox = off in other configurations that share its processes",
                conf->source);
}

/* Gives the site a configuration that was read, and a session: db, unless that is NULL. */
static enum status use_conf(struct sites *sites, struct site *site, struct conf *conf,
                            struct db *db)
{
    if (site->conf == NULL || !conf_same_session(site->conf, conf)) {
        db_free(site->db);
        site->db = db != NULL ? db : conf_session(conf, NULL);
        site->store = (struct store_state){0};
    }
    conf_free(site->conf);
    site->conf = conf;
    site->replay = (struct spool_replay){0};
    site->persistent = sites->waits;
    adjust_rights(sites, conf);
    if (db != NULL)
        site_reserve_connection(site);
    if (site->db != NULL)
        return ST_OK;
    site_close(site);
    return ST_NOMEM;
}

/* *conf may be NULL after a failure. */
static enum status read_conf(const struct conf_lookup *lookup, struct conf **conf,
                             char error[CONF_ERROR_MAX])
{
    char path[CONF_PATH_MAX];
    enum status status;

    *conf = NULL;
    conf_find(lookup, path);
    status = site_directory_admit(path, error);
    return status == ST_OK ? conf_load(path, lookup, conf, error) : status;
}

enum status site_load(struct sites *sites, const struct conf_lookup *lookup, struct slot *kept)
{
    struct site *site = &kept->site;
    char error[CONF_ERROR_MAX];
    struct conf *conf;
    const char *wrong;
    enum status status;

    log_site(NULL);
    kept->next_look = clock_ms() + LOOK_MS;
    status = read_conf(lookup, &conf, error);
    if (conf != NULL)
        open_log(site, conf);
    if (status == ST_PATH) /* anybody can cause this, so only the request's line reports it */
        memcpy(site->error, error, sizeof(error));
    if (status != ST_OK || conf == NULL) {
        say_once(site, error, "");
        conf_free(conf);
        return status;
    }
    for (int n = 0; (wrong = conf_wrong(conf, n)) != NULL; n++)
        log_say("%s", wrong);
    site->error[0] = '\0';
    return use_conf(sites, site, conf, NULL);
}

/* Returns whether a configuration has a mistake in a section [endpoint NAME]. */
static bool is_wrong(const struct conf *conf, const char *name)
{
    bool wrong = false;

    for (int i = 0; i < conf->count; i++)
        wrong |= conf->endpoints[i].wrong != NULL && strcmp(conf->endpoints[i].name, name) == 0;
    return wrong;
}

/* Returns the first mistake in a section that has none in the old configuration; NULL: there is no
 * such mistake. */
static const char *new_mistake(const struct conf *old, const struct conf *conf)
{
    for (int i = 0; i < conf->count; i++) {
        const struct conf_endpoint *e = &conf->endpoints[i];

        if (e->wrong != NULL && !is_wrong(old, e->name))
            return e->wrong;
    }
    return conf_wrong_sink(old) == NULL ? conf_wrong_sink(conf) : NULL;
}

/* Logs in to the database of a changed configuration. The caller frees *db. */
static enum status try_login(struct slot *kept, const struct conf *conf, struct db **db,
                             char error[CONF_ERROR_MAX])
{
    int64_t began = clock_ms();
    enum status status = ST_NOMEM;

    *db = conf_session(conf, NULL);
    if (*db != NULL) {
        db_until(*db, began + (LOGIN_MS << kept->login_timeouts));
        status = db_ready(*db);
    }
    if (status == ST_DB_TIMEOUT) {
        kept->login_timeouts += kept->login_timeouts < LOGIN_DOUBLINGS;
        kept->next_look = clock_ms() + LOGIN_PAUSE * (clock_ms() - began);
    }
    if (status != ST_OK)
        snprintf(error, CONF_ERROR_MAX, "%s: cannot log in to the new database: %s", conf->source,
                 *db != NULL ? db_error(*db) : status_text(status));
    return status;
}

/* A configuration with a new mistake, or with a new database that rejects the login, does not
 * replace the old one, and is tried again. */
void site_refresh(struct sites *sites, const struct conf_lookup *lookup, struct slot *kept)
{
    struct site *site = &kept->site;
    char error[CONF_ERROR_MAX];
    const char *mistake;
    struct db *db = NULL;
    struct conf *conf;
    enum status status;

    if (clock_left(kept->next_look) > 0)
        return;
    kept->next_look = clock_ms() + LOOK_MS;
    if (!conf_changed(site->conf))
        return;
    status = read_conf(lookup, &conf, error);
    if (status == ST_PATH) {
        log_say("%s was removed", site->conf->source);
        site_flush(sites, site, true);
        site_close(site);
        return;
    }
    mistake = status == ST_OK ? new_mistake(site->conf, conf) : NULL;
    if (mistake != NULL) {
        snprintf(error, sizeof(error), "%s", mistake);
        status = ST_CONF;
    }
    if (status == ST_OK && strcmp(conf->database, site->conf->database) != 0)
        status = try_login(kept, conf, &db, error);
    if (status != ST_OK) {
        say_once(site, error, " (the previous configuration stays in effect)");
        db_free(db);
        conf_free(conf);
        return;
    }
    site->error[0] = '\0';
    open_log(site, conf);
    log_say("%s has changed and was reloaded", conf->source);
    if (use_conf(sites, site, conf, db) != ST_OK)
        snprintf(site->error, sizeof(site->error), "out of memory");
}
