/* erase_stores.h: the tables and columns that hold content, and how erase treats each. */
#ifndef HOOKONCE_ERASE_STORES_H
#define HOOKONCE_ERASE_STORES_H

#include "postgres/db.h"

enum { ERASE_COLUMNS_MAX = 9 };

/* What a match in a column causes. */
struct erase_treatment {
    const char *name;    /* as erase_match in erase.sql knows it */
    const char *rewrite; /* SQL: the new value, from old_value and :erase_delimited; may be NULL */
};

struct erase_column {
    const char *name;
    const struct erase_treatment *treatment;
    bool is_bytes; /* the type is bytea */
};

/* A table to search. The SQL expressions are about a row v, and may be NULL. */
struct erase_store {
    const char *name, *table;
    const char *key;         /* indexed columns that identify a row */
    const char *endpoint;    /* SQL: the row's endpoint */
    const char *unprocessed; /* SQL: still needed, so erased only with --unprocessed */
    const char *has_content; /* SQL: not blanked yet */
    const char *source;      /* SQL: the endpoint, if the row derives from an erased receipt */
    const char *customer;    /* SQL: the key of the customer whose event the row is */
    /* Removes the content of rows; params are the set erase_rows of erase.sql. */
    enum status (*blank)(struct db *db, const struct db_params *params, int64_t *count);
    struct erase_column columns[ERASE_COLUMNS_MAX]; /* ends without a name */
};

/* Receipts come first. Ends without a name. */
extern const struct erase_store erase_stores[];

#endif
