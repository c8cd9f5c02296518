/* renamed_type.h: event types that an earlier release stored under a less specific name. Bindings,
 * filters and rules that select the previous name go on selecting the event.
 *
 * A type is renamed by putting a word and ":" before it. inbox/redelivery.sql relies on that, and
 * takes the previous name from the type itself. Owns nothing; all texts are constants. */
#ifndef HOOKONCE_RENAMED_TYPE_H
#define HOOKONCE_RENAMED_TYPE_H

#include "common/compiler.h"
#include <stddef.h>

/* Returns the n-th renamed type; NULL after the last. */
const char *renamed_type_at(size_t n) MUST_CHECK;
/* Returns the previous name of a type; NULL: it was not renamed. */
const char *renamed_type_previous(const char *type) MUST_CHECK;

#endif
