#include "conf/session.h"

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
