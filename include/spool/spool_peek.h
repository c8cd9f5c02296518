/* spool_peek.h: spool_peek is declared in spool_record.h. */
#include "spool/spool_record.h"
