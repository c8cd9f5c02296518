#include "provider/renamed_type.h"

#include <string.h>

static const char *const renamed_types[] = {
    /* The first "type" line of conf/presets/mercadopago.conf. */
    "subscription_preapproval:created",        "subscription_preapproval:updated",
    "subscription_preapproval_plan:created",   "subscription_preapproval_plan:updated",
    "subscription_authorized_payment:created", "subscription_authorized_payment:updated",
};

const char *renamed_type_at(size_t n)
{
    return n < ARRAY_LEN(renamed_types) ? renamed_types[n] : NULL;
}

const char *renamed_type_previous(const char *type)
{
    for (size_t n = 0; n < ARRAY_LEN(renamed_types); n++) {
        if (strcmp(type, renamed_types[n]) == 0)
            return strchr(renamed_types[n], ':') + 1;
    }
    return NULL;
}
