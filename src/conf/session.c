#include "conf/session.h"

#include <stdio.h>

struct db *conf_session(const struct conf *conf, const char *url)
{
    struct db *db = db_new(url != NULL ? url : conf->database);

    if (db != NULL && url == NULL)
        db_set_schema(db, conf->schema);
    if (db != NULL && conf != NULL)
        db_set_prepare(db, conf->prepare);
    if (db != NULL && conf != NULL)
        db_require_inbox(db, conf->site != NULL);
    return db;
}

enum status conf_try_login(struct db *db, const char *source, char error[CONF_ERROR_MAX])
{
    enum status status = db != NULL ? db_ready(db) : ST_NOMEM;

    if (status != ST_OK)
        snprintf(error, CONF_ERROR_MAX, "%s: cannot log in to the new database: %s", source,
                 db != NULL ? db_error(db) : status_text(status));
    return status;
}
