/* db_arrays.h: turns rows of parameters into one array parameter for each column, so that one
 * statement can take many rows. Owns a copy of the values. A zeroed struct is empty. */
#ifndef HOOKONCE_DB_ARRAYS_H
#define HOOKONCE_DB_ARRAYS_H

#include "common/buf.h"
#include "postgres/db.h"

struct db_arrays {
    int rows, columns;
    unsigned type[DB_PARAMS_MAX];
    bool has_value[DB_PARAMS_MAX];
    struct buf data[DB_PARAMS_MAX];
};

/* Appends a row. A column has the same type in all rows, and is NULL in a row that is too short. */
void db_arrays_add(struct db_arrays *arrays, const struct db_params *row);
/* Returns whether memory ran out while rows were added. */
bool db_arrays_failed(const struct db_arrays *arrays) MUST_CHECK;

/* Adds arrays that have not failed to params, which then points into them. An array of nothing but
 * NULLs is sent as NULL, which costs the server less. Subscripts and unnest beside another array
 * read the two alike. */
void db_arrays_bind(struct db_arrays *arrays, struct db_params *params);

void db_arrays_release(struct db_arrays *arrays);

#endif
