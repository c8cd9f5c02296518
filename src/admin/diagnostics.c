#include "admin/diagnostics.h"

#include "admin/diagnostics.sql.h"
#include "common/clock.h"

enum status diagnose_server(struct db *db, struct db_rows **rows)
{
    return db_query(db, SQL(diagnostics_server, .host_seconds = INT(clock_wall())), rows);
}

bool diagnose_has_inbox(struct db *db)
{
    int64_t count = 0;

    return db_count(db, "SELECT count(to_regclass('webhook_inbox'))", NULL, &count) == ST_OK &&
           count > 0;
}

enum status diagnose_livemodes(struct db *db, struct db_rows **rows)
{
    return db_query(db, diagnostics_livemodes_sql, NULL, rows);
}

enum status diagnose_standby(struct db *db, bool *standby)
{
    int64_t recovering = 0;
    enum status status = db_count(db, "SELECT pg_is_in_recovery()::int", NULL, &recovering);

    *standby = recovering != 0;
    return status;
}
