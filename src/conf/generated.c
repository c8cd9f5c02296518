#include "conf/generated.h"

/* The application keeps its own books, so it needs no second copy of its customers' invoices. */
const char *generated_for_forward(const struct preset *preset)
{
    return preset_same(preset->name, "stripe") ? "builtin_handlers = off\n" : "";
}
