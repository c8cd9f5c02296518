#include "admin/rotation_uses.h"

#include "admin/rotation_uses.sql.h"

enum status rotation_uses_count(struct db *db, const struct conf_endpoint *e,
                                struct rotation_uses *uses)
{
    enum { WITH_NEW, WITH_OLD, LAST_OLD_AGE };
    SCOPED(db_rows) *rows = NULL;

    TRY(db_query(db, SQL(rotation_uses, .endpoint = TEXT(e->name), .rotation = INT(e->rotation.id)),
                 &rows));
    *uses = (struct rotation_uses){.with_new = db_number(rows, 0, WITH_NEW),
                                   .with_old = db_number(rows, 0, WITH_OLD),
                                   .last_old_age = db_number(rows, 0, LAST_OLD_AGE)};
    return ST_OK;
}
