/* A statement's parameters: single values (db.h), named ones (db_named.h), and arrays
 * (db_arrays.h). */
#include "postgres/db_arrays.h"
#include "postgres/db_named.h"

#include <arpa/inet.h>
#include <limits.h>
#include <stdlib.h>
#include <string.h>

/* Each parameter is sent with a type: the server cannot guess the type of a parameter that is not
 * used. The numbers are fixed in PostgreSQL's pg_type.dat. */
enum { OID_BOOL = 16, OID_BYTEA = 17, OID_INT8 = 20, OID_TEXT = 25, OID_JSONB = 3802 };
enum { OID_BOOLS = 1000, OID_BYTEAS = 1001, OID_INT8S = 1016, OID_TEXTS = 1009, OID_JSONBS = 3807 };
enum { FORMAT_TEXT, FORMAT_BINARY };

static void db_param(struct db_params *p, unsigned type, const char *value, size_t len, int format)
{
    if (p->count == DB_PARAMS_MAX) {
        p->overflow = true;
        return;
    }
    p->type[p->count] = type;
    p->value[p->count] = value;
    p->length[p->count] = (int)len; /* libpq reads the length of binary values alone */
    p->format[p->count] = format;
    p->count++;
}

void db_text(struct db_params *p, const char *text)
{
    db_param(p, OID_TEXT, text, 0, FORMAT_TEXT);
}

void db_json(struct db_params *p, const char *text, size_t len)
{
    db_param(p, OID_JSONB, text, len, FORMAT_TEXT);
}

void db_bytes(struct db_params *p, const void *bytes, size_t len)
{
    db_param(p, OID_BYTEA, bytes, len, FORMAT_BINARY);
}

/* Avoids printf, because every received event binds several numbers. */
void db_int(struct db_params *p, int64_t value)
{
    uint64_t rest = value < 0 ? -(uint64_t)value : (uint64_t)value;
    char *at;

    if (p->count >= DB_PARAMS_MAX) {
        p->overflow = true;
        return;
    }
    at = p->number[p->count] + sizeof(p->number[0]);
    *--at = '\0';
    do {
        *--at = (char)('0' + rest % 10);
        rest /= 10;
    } while (rest > 0);
    if (value < 0)
        *--at = '-';
    db_param(p, OID_INT8, at, 0, FORMAT_TEXT);
}

void db_int_null(struct db_params *p)
{
    db_param(p, OID_INT8, NULL, 0, FORMAT_TEXT);
}

void db_bool(struct db_params *p, int value)
{
    db_param(p, OID_BOOL, value < 0 ? NULL : value != 0 ? "t" : "f", 0, FORMAT_TEXT);
}

void db_params_append(struct db_params *p, const struct db_params *more)
{
    for (int i = 0; i < more->count; i++)
        db_param(p, more->type[i], more->value[i], (size_t)more->length[i], more->format[i]);
}

static void add_arg(struct db_params *p, const struct db_arg *arg)
{
    switch (arg->type) {
    case DB_TEXT:
        db_text(p, arg->data);
        break;
    case DB_JSON:
        db_json(p, arg->data, 0);
        break;
    case DB_BYTES:
        db_bytes(p, arg->data, (size_t)arg->number);
        break;
    case DB_INT:
        db_int(p, arg->number);
        break;
    case DB_INT_NULL:
        db_int_null(p);
        break;
    case DB_BOOL:
        db_bool(p, (int)arg->number);
        break;
    }
}

const struct db_params *db_bind(struct db_params *params, const void *values, size_t size)
{
    struct db_arg arg;

    for (size_t at = 0; at < size; at += sizeof(arg)) {
        memcpy(&arg, (const char *)values + at, sizeof(arg));
        add_arg(params, &arg);
    }
    return params;
}

/* Arrays are sent in PostgreSQL's binary format, which needs no quoting on either side. */
enum { LENGTH_AT = 12 }; /* offset of the number of elements */

static void add_int32(struct buf *out, uint32_t value)
{
    value = htonl(value);
    buf_add(out, &value, sizeof(value));
}

static void add_null(struct buf *out)
{
    add_int32(out, UINT32_MAX);
}

/* The header: dimensions, may have NULLs, element type, length, first index. */
static void add_column(struct db_arrays *arrays, unsigned type)
{
    const uint32_t header[] = {htonl(1), htonl(1), htonl(type), 0, htonl(1)};
    struct buf *out = &arrays->data[arrays->columns];

    arrays->has_value[arrays->columns] = false;
    arrays->type[arrays->columns++] = type;
    buf_reset(out, INT_MAX);
    buf_add(out, header, sizeof(header));
    for (int i = 0; i < arrays->rows; i++)
        add_null(out);
}

static void add_element(struct buf *out, unsigned type, const char *value, int bytes)
{
    if (type == OID_BOOL) {
        add_int32(out, 1);
        buf_add(out, value[0] == 't' ? "\1" : "", 1);
    } else if (type == OID_INT8) {
        uint64_t number = (uint64_t)strtoll(value, NULL, 10);

        add_int32(out, sizeof(number));
        add_int32(out, (uint32_t)(number >> 32));
        add_int32(out, (uint32_t)number);
    } else {
        size_t len = type == OID_BYTEA ? (size_t)bytes : strlen(value);

        add_int32(out, (uint32_t)len + (type == OID_JSONB));
        if (type == OID_JSONB)
            buf_add(out, "\1", 1); /* the format's version */
        buf_add(out, value, len);
    }
}

void db_arrays_add(struct db_arrays *arrays, const struct db_params *row)
{
    while (arrays->columns < row->count)
        add_column(arrays, row->type[arrays->columns]);
    for (int i = 0; i < arrays->columns; i++) {
        if (i >= row->count || row->value[i] == NULL)
            add_null(&arrays->data[i]);
        else
            add_element(&arrays->data[i], row->type[i], row->value[i], row->length[i]);
        arrays->has_value[i] |= i < row->count && row->value[i] != NULL;
    }
    arrays->rows++;
}

bool db_arrays_failed(const struct db_arrays *arrays)
{
    for (int i = 0; i < arrays->columns; i++) {
        if (buf_failed(&arrays->data[i]))
            return true;
    }
    return false;
}

static unsigned array_type(unsigned element)
{
    switch (element) {
    case OID_BOOL:
        return OID_BOOLS;
    case OID_BYTEA:
        return OID_BYTEAS;
    case OID_INT8:
        return OID_INT8S;
    case OID_JSONB:
        return OID_JSONBS;
    default:
        return OID_TEXTS;
    }
}

void db_arrays_bind(struct db_arrays *arrays, struct db_params *params)
{
    const uint32_t length = htonl((uint32_t)arrays->rows);

    for (int i = 0; i < arrays->columns; i++) {
        struct buf *array = &arrays->data[i];

        memcpy(array->data + LENGTH_AT, &length, sizeof(length));
        db_param(params, array_type(arrays->type[i]), arrays->has_value[i] ? array->data : NULL,
                 array->len, FORMAT_BINARY);
    }
}

void db_arrays_release(struct db_arrays *arrays)
{
    while (arrays->columns > 0)
        buf_release(&arrays->data[--arrays->columns]);
    arrays->rows = 0;
}
