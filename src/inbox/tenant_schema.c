#include "tenant_schema.h"

static const char migrated_sql[] =
    "SELECT EXISTS (SELECT FROM hookonce_versions WHERE name = 'tenants')";

enum status tenant_schema_check(struct db *db, struct store_state *state, struct delivery *d)
{
    struct db_rows *rows;
    enum status status;

    if (!d->endpoint->has_tenants || state->has_tenants)
        return ST_OK;
    status = db_transaction(db, &inbox_limits, migrated_sql, NULL, &rows);
    state->has_tenants = status == ST_OK && db_true(rows, 0, 0);
    db_rows_free(rows);
    if (status != ST_OK || state->has_tenants)
        return status;
    d->conf_error = "tenants need schema version 24: run hookonce migrate";
    return ST_DB_SCHEMA;
}
