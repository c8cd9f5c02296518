/* customers.h: finds the customers whose own e-mail address a word is, so that a search or an
 * erasure can include their events without that address. It follows one step: from an event's field
 * customer_email to the same event's field customer (conf/preset_fields.h).
 * The caller has begun a transaction with view_begin. */
#ifndef HOOKONCE_ADMIN_CUSTOMERS_H
#define HOOKONCE_ADMIN_CUSTOMERS_H

#include "postgres/db.h"

/* The columns of the rows, of which there is one for each customer at each endpoint. A customer is
 * ambiguous if another one at the same endpoint has the address too. */
enum { CUSTOMERS_PROVIDER, CUSTOMERS_ENDPOINT, CUSTOMERS_ID, CUSTOMERS_IS_AMBIGUOUS };

struct customers {
    struct db_rows *rows; /* NULL: the word is no address */
    int count;
    const char *keys;      /* a text[] of each row's :fields_customer_key; NULL: there is none */
    const char *ambiguous; /* the same, of only the ambiguous customers */
};

/* For a search: uses the search index. since and until are times, or NULL or "" for no limit, and
 * limit the receipts that are read because the index lacks them. customers_release must follow. */
enum status customers_search(struct db *db, const char *word, const char *since, const char *until,
                             struct customers *found);
/* For an erasure, which must not overlook a second customer: reads all receipts of the endpoint, or
 * with NULL of all endpoints. customers_release must follow. */
enum status customers_scan(struct db *db, const char *word, const char *endpoint,
                           struct customers *found);
/* Legal on a zeroed struct. */
void customers_release(struct customers *found);

#endif
