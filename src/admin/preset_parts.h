/* preset_parts.h: the presets' fields (conf/preset_fields.h) as parts of SQL, which sql_expand
 * finds like those of a file. preset_fields.sql lists them. */
#ifndef HOOKONCE_PRESET_PARTS_H
#define HOOKONCE_PRESET_PARTS_H

#include "common/buf.h"

/* Appends the part whose name has that length, and returns true; false if there is no such part. */
bool preset_parts_add(struct buf *sql, const char *name, size_t len) MUST_CHECK;

#endif
