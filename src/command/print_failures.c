#include "print_failures.h"

#include "cli/print.h"
#include "stats/response_counts.h"

#include <stdio.h>

bool print_failures(const struct command *c, const struct failure_filter *filter,
                    const struct db_rows *receipts, enum status *status)
{
    bool alone = db_rows_count(receipts) == 0;
    struct db_rows *rows;
    int count;

    response_counts_flush(c->conf, c->db);
    *status = failures_list(c->db, filter, &rows);
    if (*status != ST_OK)
        return true;
    count = db_rows_count(rows);
    if (count > 0 && c->json && !alone)
        (void)cmd_fail(ST_OK, "%d failed deliveries match too: see them without --json", count);
    else if (count > 0)
        view_print(c, &failures_view, rows);
    if (count > 0 && !c->json)
        puts("Not stored: fix the error, then resend from the provider or run hookonce reconcile.");
    db_rows_free(rows);
    return count > 0 && alone;
}
