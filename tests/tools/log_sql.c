/* A library for LD_PRELOAD that appends each statement that a program sends to the file in SQL_LOG,
 * with typed literals in place of its parameters, so that psql can run it. The server's log cannot
 * give that, because it lacks the parameters' types. See "Write SQL" in src/contributing.md. */
#define _GNU_SOURCE
#include <ctype.h>
#include <dlfcn.h>
#include <err.h>
#include <libpq-fe.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/file.h>

#define REAL(function) ((__typeof__(&function))dlsym(RTLD_NEXT, #function))

/* The types of postgres/db_params.c. */
enum { BOOL = 16, BYTEA = 17, BIGINT = 20, TEXT = 25, JSONB = 3802 };
static const struct type {
    Oid oid, array_oid;
    const char *name;
} types[] = {{BOOL, 1000, "boolean"},
             {BYTEA, 1001, "bytea"},
             {BIGINT, 1016, "bigint"},
             {TEXT, 1009, "text"},
             {JSONB, 3807, "jsonb"}};

struct prepared {
    char *name, *sql;
    Oid *oids;
    struct prepared *next;
};
static struct prepared *all_prepared;

static const struct type *find_type(Oid oid)
{
    for (size_t i = 0; i < sizeof(types) / sizeof(types[0]); i++) {
        if (types[i].oid == oid || types[i].array_oid == oid)
            return &types[i];
    }
    errx(1, "log_sql.c does not know the type %u", oid);
}

static int64_t big_endian(const char *bytes, int len)
{
    uint64_t number = 0;

    for (int i = 0; i < len; i++)
        number = number << 8 | (unsigned char)bytes[i];
    return (int64_t)number;
}

static void print_text(FILE *out, const char *text, int len)
{
    fputc('\'', out);
    for (int i = 0; i < len; i++) {
        if (text[i] == '\'')
            fputc('\'', out);
        fputc(text[i], out);
    }
    fputc('\'', out);
}

static void print_binary(FILE *out, Oid oid, const char *value, int len)
{
    if (oid == TEXT) {
        print_text(out, value, len);
    } else if (oid == JSONB) {
        print_text(out, value + 1, len - 1); /* after the format's version */
    } else if (oid == BYTEA) {
        fputs("'\\x", out);
        for (int i = 0; i < len; i++)
            fprintf(out, "%02x", (unsigned char)value[i]);
        fputc('\'', out);
    } else {
        fprintf(out, "'%lld'", (long long)big_endian(value, len));
    }
}

/* In a binary array, each element follows its length, which is -1 for NULL. */
static void print_array(FILE *out, Oid element, const char *array, int len)
{
    enum { HEADER = 20, LENGTH = 4 };

    fputs("ARRAY[", out);
    for (int at = HEADER; at < len;) {
        int32_t size = (int32_t)big_endian(array + at, LENGTH);

        if (at > HEADER)
            fputs(", ", out);
        at += LENGTH;
        if (size < 0) {
            fputs("NULL", out);
        } else {
            print_binary(out, element, array + at, size);
            at += size;
        }
    }
    fputc(']', out);
}

static void print_parameter(FILE *out, Oid oid, const char *value, int len)
{
    const struct type *type = find_type(oid);

    fputc('(', out);
    if (value == NULL)
        fputs("NULL", out);
    else if (oid == type->array_oid)
        print_array(out, type->oid, value, len);
    else if (oid == BYTEA)
        print_binary(out, oid, value, len);
    else
        print_text(out, value, (int)strlen(value));
    fprintf(out, "::%s%s)", type->name, oid == type->array_oid ? "[]" : "");
}

/* Returns the length of the literal, quoted name or comment that begins sql, or else 1. */
static size_t token_length(const char *sql)
{
    size_t delimiter = 1;
    const char *end;

    if (strncmp(sql, "--", 2) == 0)
        return strcspn(sql, "\n");
    if (sql[0] == '$')
        delimiter = strspn(sql + 1, "abcdefghijklmnopqrstuvwxyz_") + 2;
    if (strchr("'\"$", sql[0]) == NULL || sql[delimiter - 1] != sql[0])
        return 1;
    end = memmem(sql + delimiter, strlen(sql + delimiter), sql, delimiter);
    return end == NULL ? 1 : (size_t)(end - sql) + delimiter;
}

static void log_statement(const char *sql, int count, const Oid *oids, const char *const *values,
                          const int *lengths)
{
    const char *path = getenv("SQL_LOG");
    FILE *out = path == NULL ? NULL : fopen(path, "ae");

    if (out == NULL)
        errx(1, "SQL_LOG must name a file that this user can write");
    flock(fileno(out), LOCK_EX);
    while (*sql != '\0') {
        int number = sql[0] == '$' && isdigit((unsigned char)sql[1]) ? atoi(sql + 1) : 0;

        if (number >= 1 && number <= count) {
            print_parameter(out, oids[number - 1], values[number - 1], lengths[number - 1]);
            sql += 1 + strspn(sql + 1, "0123456789");
        } else {
            size_t len = token_length(sql);

            fwrite(sql, 1, len, out);
            sql += len;
        }
    }
    fputs(";\n\n", out);
    fclose(out);
}

/* hookonce loads libpq at run time. It gets the whole process instead, in which the functions below
 * precede those of libpq. */
void *dlopen(const char *file, int mode)
{
    return REAL(dlopen)(file != NULL && strcmp(file, "libpq.so.5") == 0 ? NULL : file, mode);
}

int PQsendQuery(PGconn *conn, const char *sql)
{
    log_statement(sql, 0, NULL, NULL, NULL);
    return REAL(PQsendQuery)(conn, sql);
}

int PQsendQueryParams(PGconn *conn, const char *sql, int count, const Oid *oids,
                      const char *const *values, const int *lengths, const int *formats, int result)
{
    log_statement(sql, count, oids, values, lengths);
    return REAL(PQsendQueryParams)(conn, sql, count, oids, values, lengths, formats, result);
}

static void *copy(const void *data, size_t size)
{
    void *to = malloc(size + 1);

    if (to == NULL)
        err(1, "log_sql.c");
    return memcpy(to, data, size);
}

int PQsendPrepare(PGconn *conn, const char *name, const char *sql, int count, const Oid *oids)
{
    const struct prepared statement = {copy(name, strlen(name) + 1), copy(sql, strlen(sql) + 1),
                                       copy(oids, (size_t)count * sizeof(*oids)), all_prepared};

    all_prepared = copy(&statement, sizeof(statement));
    return REAL(PQsendPrepare)(conn, name, sql, count, oids);
}

int PQsendQueryPrepared(PGconn *conn, const char *name, int count, const char *const *values,
                        const int *lengths, const int *formats, int result)
{
    const struct prepared *statement = all_prepared;

    while (statement != NULL && strcmp(statement->name, name) != 0)
        statement = statement->next;
    if (statement == NULL)
        errx(1, "another process has prepared %s: connect without the pooler", name);
    log_statement(statement->sql, count, statement->oids, values, lengths);
    return REAL(PQsendQueryPrepared)(conn, name, count, values, lengths, formats, result);
}
