/* db_named.h: binds the named parameters of the statements in .sql files.
 * The build turns src/PART/X.sql into the header "PART/X.sql.h", which includes this one. It has a
 * struct NAME_values for each statement or set with parameters, and the macros below fill it:
 *
 *     db_query(db, SQL(reviews_resolve, .id = INT(id), .note = TEXT(note)), &rows);
 *
 * A misspelt, missing or repeated name does not compile. Texts and bytes are the caller's, as in
 * db.h. What SQL and PARAMS return lives until the end of the enclosing block; the branch of an
 * "if" is a block even without braces. */
#ifndef HOOKONCE_DB_NAMED_H
#define HOOKONCE_DB_NAMED_H

#include "postgres/db.h"

/* The value of one parameter. */
struct db_arg {
    enum { DB_TEXT, DB_JSON, DB_BYTES, DB_INT, DB_INT_NULL, DB_BOOL } type;
    const void *data;
    int64_t number; /* or the length of bytes */
};

/* A NULL pointer is SQL's NULL, and so is BOOL(-1). */
#define TEXT(text)        ((struct db_arg){DB_TEXT, (const char *){text}, 0})
#define JSON(text)        ((struct db_arg){DB_JSON, (const char *){text}, 0})
#define BYTES(bytes, len) ((struct db_arg){DB_BYTES, (bytes), (int64_t)(len)})
#define INT(value)        ((struct db_arg){DB_INT, NULL, (value)})
#define INT_NULL          ((struct db_arg){DB_INT_NULL, NULL, 0})
#define BOOL(value)       ((struct db_arg){DB_BOOL, NULL, (value)})

/* The two arguments "sql, params" of a function, or the members of a struct db_statement. */
#define SQL(name, ...) SQL_TEXT(name), PARAMS(name, __VA_ARGS__)
/* Each of the two alone. PARAMS also takes the name of a set. */
#define SQL_TEXT(name)    name##_named_sql
#define PARAMS(name, ...) BIND(&(struct db_params){0}, name, __VA_ARGS__)
/* Like PARAMS, but appends to the caller's struct db_params. */
#define BIND(params, name, ...)                                                                    \
    db_bind(params, &VALUES(name, __VA_ARGS__), sizeof(struct name##_values))
/* The values of a set, which a statement with that set takes as one argument. */
#define VALUES(name, ...)                                                                          \
    (*(const struct name##_values[DB_COMPLETE(name, __VA_ARGS__)]){{                               \
        __VA_ARGS__,                                                                               \
    }})

/* Appends a struct NAME_values of that size, and returns params. */
const struct db_params *db_bind(struct db_params *params, const void *values, size_t size);

/* The compiler rejects an unknown member. As many arguments as members, none of them repeated,
 * therefore leave none out. */
#define DB_COMPLETE(name, ...)                                                                     \
    sizeof(struct {                                                                                \
        _Static_assert(DB_COUNT(__VA_ARGS__) == name##_members,                                    \
                       "each parameter of " #name " needs one value");                             \
        char one;                                                                                  \
    })
#define DB_COUNT(...)                                                                              \
    DB_21ST(__VA_ARGS__, 20, 19, 18, 17, 16, 15, 14, 13, 12, 11, 10, 9, 8, 7, 6, 5, 4, 3, 2, 1, 0)
#define DB_21ST(a, b, c, d, e, f, g, h, i, j, k, l, m, n, o, p, q, r, s, t, count, ...) count

#ifdef __clang__
#pragma clang diagnostic error "-Winitializer-overrides"
#define DB_BY_NAME
#else
#pragma GCC diagnostic error "-Woverride-init"
#pragma GCC diagnostic error "-Woverride-init-side-effects"
#define DB_BY_NAME __attribute__((designated_init))
#endif

#endif
