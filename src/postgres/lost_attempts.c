#include "postgres/lost_attempts.h"

#include "common/clock.h"

extern const char lost_attempts_process_sql[];

void lost_attempts_record(struct db *db, const char *sql, const struct db_params *params,
                          bool drain)
{
    static const struct db_limits limits = {
        .statement_ms = 2000, .lock_ms = 500, .by_index = true, .expendable = true};
    const int left = clock_left(db_deadline(db));
    struct db_rows *leases = NULL;
    enum status status = db_transaction(db, &limits, sql, params, &leases);

    for (int row = 0; status == ST_OK && row < db_rows_count(leases); row++) {
        struct db_params lease = {0};
        struct db_rows *none = NULL;

        db_text(&lease, drain ? "killed with drain" : "killed");
        db_text(&lease, db_value(leases, row, 0));
        db_text(&lease, db_value(leases, row, 1));
        status = db_transaction(db, &limits, lost_attempts_process_sql, &lease, &none);
        db_rows_free(none);
    }
    db_rows_free(leases);
    db_until(db, clock_ms() + left);
}
