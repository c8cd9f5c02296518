/* Deprecated: include events.h. */
#include "admin/events.h"
