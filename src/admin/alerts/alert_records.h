/* alert_records.h: stores arrays of flat structs as members of a JSON file. */
#ifndef HOOKONCE_ALERT_RECORDS_H
#define HOOKONCE_ALERT_RECORDS_H

#include "admin/alert_state.h"

/* One member of a struct, which is stored under the same name. */
struct record_field {
    const char *name; /* NULL ends a table */
    size_t offset;
    size_t size; /* of a char array; 0: the field is an int64_t from 0 to max */
    int64_t max;
    bool optional; /* the files of an earlier release lack it */
};

/* clang-format off */
#define RECORD_TEXT(type, field)                                                                   \
    #field, offsetof(struct type, field), sizeof(((struct type *)0)->field), .max = 0
#define RECORD_NUMBER(type, field, top) #field, offsetof(struct type, field), 0, .max = (top)
#define RECORD_TIME(type, field)        RECORD_NUMBER(type, field, INT64_C(1) << 37)
/* clang-format on */

/* One array of the file. */
struct record_set {
    const char *name; /* NULL ends a table */
    const struct record_field *fields;
    size_t size; /* of one record */
    struct alert_list *list;
};

/* Appends a zeroed element. Returns NULL without memory. */
void *alert_list_add(struct alert_list *list, size_t size) MUST_CHECK;

/* Fills empty lists, which the caller frees. Fails like alert_state_load. */
enum status records_load(const struct conf *conf, const char *file, const struct record_set *sets,
                         char error[ALERT_ERROR_MAX]);
enum status records_save(const struct conf *conf, const char *file, const struct record_set *sets,
                         char error[ALERT_ERROR_MAX]);

#endif
