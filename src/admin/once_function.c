#include "admin/once_function.h"

#include "admin/once_function.sql.h"
#include "admin/schema.h"

#include <stdlib.h>
#include <string.h>

/* The columns of once_function_compare_sql. */
enum { EXISTS, INTACT };

/* Copies the function's last definition up to a schema version, without CREATE. The caller frees
 * it. Returns NULL without memory. */
static char *copy_definition(int version)
{
    static const char begin[] = "FUNCTION hookonce_once(sink text", end[] = "END $$";
    const char *last = "", *last_end = last;

    for (size_t i = 0; i < migrations_count && migrations[i].version <= version; i++) {
        const char *at = strstr(migrations[i].sql, begin);
        const char *at_end = at != NULL ? strstr(at, end) : NULL;

        if (at_end != NULL) {
            last = at;
            last_end = at_end + strlen(end);
        }
    }
    return strndup(last, (size_t)(last_end - last));
}

/* A later release may have changed the function. */
static const char newer_sql[] = "SELECT count(*) FROM hookonce_versions WHERE version > $1";

/* The caller frees *rows, which may stay NULL. */
static enum status compare(struct db *db, enum once_state *state, struct db_rows **rows)
{
    struct db_params newest = {0};
    int version = schema_version(db);
    int64_t newer = 0;
    enum status status;
    char *definition;

    *state = ONCE_UNKNOWN;
    if (version < DB_SCHEMA_OLDEST)
        return ST_OK;
    db_int(&newest, version);
    status = db_count(db, newer_sql, &newest, &newer);
    if (status != ST_OK || newer > 0)
        return status;
    definition = copy_definition(version);
    status = definition == NULL
                 ? ST_NOMEM
                 : db_query(db, SQL(once_function_compare, .definition = TEXT(definition)), rows);
    free(definition);
    if (status == ST_OK && db_rows_count(*rows) > 0)
        *state = db_true(*rows, 0, INTACT)   ? ONCE_INTACT
                 : db_true(*rows, 0, EXISTS) ? ONCE_REPLACED
                                             : ONCE_DROPPED;
    return status;
}

enum status once_function_check(struct db *db, enum once_state *state)
{
    struct db_rows *rows = NULL;
    enum status status = compare(db, state, &rows);

    db_rows_free(rows);
    return status;
}

enum status once_function_shadows(struct db *db, struct db_rows **rows)
{
    return db_query(db, once_function_shadows_sql, NULL, rows);
}
