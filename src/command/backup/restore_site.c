/* The steps of a restore that read the configuration, and log in as hookonce's programs do. */
#include "restore.h"

#include "command/backup/restore.sql.h"
#include "common/clock.h"
#include "conf/session.h"
#include "outbox/review_reasons.h"
#include "reconcile/reconcile.h"

#include <stdio.h>

enum { SESSION_MS = 30000 };

static enum status load_session(struct conf **conf, struct db **db)
{
    const struct conf_lookup lookup = {.need = CONF_NO_SECRETS};
    char error[CONF_ERROR_MAX];
    const enum status status = conf_load(BACKUP_CONF, &lookup, conf, error);

    if (status != ST_OK)
        return restore_fail(status, "%s", error);
    *db = conf_session(*conf, NULL);
    if (*db == NULL)
        return restore_fail(ST_NOMEM, "out of memory");
    db_until(*db, clock_ms() + SESSION_MS);
    return ST_OK;
}

static enum recovery recovery_of(const struct conf_endpoint *e)
{
    if (e->rule == RULE_FRONT)
        return RECOVERY_UNSAFE;
    if (e->policy.scheme == NULL || !reconcile_supports(e))
        return RECOVERY_NONE;
    return RECOVERY_RECONCILE;
}

static void name_missing_keys(const struct conf_endpoint *e, struct restore_section *section)
{
    const char *api = reconcile_missing_api(e);
    const bool lacks_key = e->written_key.count == 0;

    snprintf(section->missing_keys, sizeof(section->missing_keys), "%s%s%s%s",
             lacks_key ? "api_key = file:/PATH" : "", lacks_key && api != NULL ? " and " : "",
             api != NULL ? "api = " : "", api != NULL ? api : "");
}

static void read_sections(const struct conf *conf, struct restore_site *site)
{
    restore_endpoints(conf, site->endpoints);
    restore_sinks(conf, site->sinks);
    for (int i = 0; i < conf->count; i++) {
        snprintf(site->sections[i].name, sizeof(site->sections[i].name), "%s",
                 conf->endpoints[i].name);
        site->sections[i].recovery = recovery_of(&conf->endpoints[i]);
        site->sections[i].has_tenants = conf->endpoints[i].has_tenants;
        if (site->sections[i].recovery == RECOVERY_RECONCILE)
            name_missing_keys(&conf->endpoints[i], &site->sections[i]);
    }
}

/* Behind a pooler, only the server knows the real names. The login fails if the database is gone or
 * damaged, which leaves the names of the connection string. */
static void ask_server(struct db *db, struct restore_site *site)
{
    enum { DATABASE, ROLE, PORT, STARTED };
    SCOPED(db_rows) *rows = NULL;

    db_require_schema(db, false);
    if (db_ready(db) != ST_OK || db_query(db, restore_login_sql, NULL, &rows) != ST_OK)
        return;
    snprintf(site->place.dbname, DB_PLACE_MAX, "%s", db_value(rows, 0, DATABASE));
    snprintf(site->place.user, DB_PLACE_MAX, "%s", db_value(rows, 0, ROLE));
    snprintf(site->place.port, DB_PLACE_MAX, "%s", db_value(rows, 0, PORT));
    snprintf(site->started, sizeof(site->started), "%s", db_value(rows, 0, STARTED));
}

enum status restore_read_site(void *restoration)
{
    struct restore_site *site = &((struct restoration *)restoration)->site;
    SCOPED(conf) *conf = NULL;
    SCOPED(db) *db = NULL;

    TRY(load_session(&conf, &db));
    if (!db_place_read(conf->database, &site->place))
        return restore_fail(ST_CONF, BACKUP_CONF " has an invalid connection string");
    if (site->place.user[0] == '\0')
        user_name(site->place.user);
    if (site->place.dbname[0] == '\0')
        snprintf(site->place.dbname, DB_PLACE_MAX, "%s", site->place.user);
    if (db_schema(db) != NULL)
        snprintf(site->schema, sizeof(site->schema), "%s", db_schema(db));
    site->keep_receipts = conf_retention(conf, KEEP_RECEIPTS);
    read_sections(conf, site);
    ask_server(db, site);
    return ST_OK;
}

enum status restore_enter_site(void *restoration UNUSED)
{
    SCOPED(conf) *conf = NULL;
    SCOPED(db) *db = NULL;

    TRY(load_session(&conf, &db));
    if (db_ready(db) == ST_OK &&
        db_query(db, SQL(restore_end_period, .reason = TEXT(REVIEW_RESTORE_GAP)), NULL) == ST_OK)
        return ST_OK;
    return restore_fail(ST_DB_SQL,
                        "the database is restored, but hookonce cannot use it: %s\nCorrect that, "
                        "and repeat this command, which will not restore it again",
                        db_error(db));
}
