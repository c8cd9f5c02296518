/* jsonobject.h: json-c's objects, and what "SCOPED(json_object) *object" needs to drop its
 * reference. */
#ifndef HOOKONCE_JSONOBJECT_H
#define HOOKONCE_JSONOBJECT_H

#include "common/compiler.h"
#include <json-c/json_object.h>

SCOPED_POINTER(json_object, json_object_put);

#endif
