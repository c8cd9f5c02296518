/* Deprecated: include selection.h. */
#include "admin/selection.h"
