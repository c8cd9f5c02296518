#include "db_gate.h"

#include "common/audience.h"
#include "common/digest.h"

#include <stdio.h>
#include <string.h>

extern const char db_gate_installed_sql[], db_gate_version_sql[], db_gate_catalogue_sql[];

enum { INBOX }; /* the column of the version check that identifies the inbox */

bool db_require_schema(struct db *db, bool required)
{
    bool previous = !db->gate.off;

    db->gate.off = !required;
    return previous;
}

static bool failed_with(const struct db *db, const char *sqlstate)
{
    return strncmp(db->error, sqlstate, 5) == 0;
}

/* Records the result of the version check, and returns the status for the caller. */
static enum status take_result(struct db *db, enum status status, struct db_rows **rows)
{
    if (status == ST_OK && db_rows_count(*rows) == 1 && db_value(*rows, 0, INBOX) != NULL)
        db->gate.inbox = digest_quick(db_value(*rows, 0, INBOX));
    db_rows_free(*rows);
    *rows = NULL;
    db->gate.passed = status == ST_OK;
    if (status != ST_DB_SQL && status != ST_DB_SCHEMA)
        return status;
    if ((failed_with(db, "42501") || failed_with(db, "22003")) && !db->gate.by_catalogue) {
        db->gate.by_catalogue = true;
        db->resend = true;
    }
    /* the failing cast, a missing hookonce_versions, a missing column: see db_gate.sql */
    if (!failed_with(db, "22P02") && !failed_with(db, "42P01") && !failed_with(db, "42703"))
        return status;
    snprintf(db->error, sizeof(db->error), "----- version %d or later is required%s",
             DB_SCHEMA_OLDEST, ADVICE(": run hookonce migrate", ""));
    return ST_DB_SCHEMA_OLD;
}

size_t gate_steps(const struct db *db, struct db_step *steps, struct db_params *params,
                  struct db_rows **rows)
{
    if (db->gate.off || db->gate.passed)
        return 0;
    db_int(params, DB_SCHEMA_OLDEST);
    steps[0] = (struct db_step){.sql = db_gate_installed_sql};
    steps[1] = (struct db_step){
        .sql = db->gate.by_catalogue ? db_gate_catalogue_sql : db_gate_version_sql,
        .params = params,
        .rows = rows,
        .on_result = take_result,
    };
    return DB_GATE_STEPS;
}
