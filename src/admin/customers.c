#include "admin/customers.h"

#include "admin/customers.sql.h"
#include "admin/sql.h"
#include "admin/word_pattern.h"

/* These further columns have the same values in all rows. */
enum { ALL_KEYS = CUSTOMERS_IS_AMBIGUOUS + 1, AMBIGUOUS_KEYS };

static enum status find(struct db *db, const char *sql, const struct db_params *params,
                        struct customers *found)
{
    TRY(sql_query(db, sql, params, &found->rows));
    found->count = db_rows_count(found->rows);
    if (found->count > 0) {
        found->keys = db_value(found->rows, 0, ALL_KEYS);
        found->ambiguous = db_value(found->rows, 0, AMBIGUOUS_KEYS);
    }
    return ST_OK;
}

enum status customers_search(struct db *db, const char *word, const char *since, const char *until,
                             struct customers *found)
{
    *found = (struct customers){0};
    if (!word_is_address(word))
        return ST_OK;
    return find(
        db, SQL(customers_search, .word = TEXT(word), .since = TEXT(since), .until = TEXT(until)),
        found);
}

enum status customers_scan(struct db *db, const char *word, const char *endpoint,
                           struct customers *found)
{
    *found = (struct customers){0};
    if (!word_is_address(word))
        return ST_OK;
    return find(db, SQL(customers_scan, .word = TEXT(word), .endpoint = TEXT(endpoint)), found);
}

void customers_release(struct customers *found)
{
    db_rows_free(found->rows);
    *found = (struct customers){0};
}
