/* Deprecated: include messages.h. */
#include "admin/messages.h"
