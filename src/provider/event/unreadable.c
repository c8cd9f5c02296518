#include "provider/unreadable.h"

#include "common/transcode.h"

#include <string.h>

static const struct unreadable reasons[] = {
    {UNREADABLE_NO_OBJECT, STEP_READ},     {UNREADABLE_NO_LIST, STEP_READ},
    {UNREADABLE_ACCOUNT, STEP_READ},       {UNREADABLE_NO_FIELD, STEP_READ},
    {UNREADABLE_FIELD_JSON, STEP_READ},    {UNREADABLE_FIELD_NAME, STEP_READ},
    {TRANSCODE_INVALID, STEP_READ},        {TRANSCODE_NO_MODULE, STEP_READ},
    {TRANSCODE_UNSUPPORTED, STEP_READ},    {UNREADABLE_MOLLIE_ID, STEP_READ},
    {UNREADABLE_SNS_HOST, STEP_READ},      {UNREADABLE_MOLLIE_UNKNOWN, STEP_FETCH},
    {UNREADABLE_SNS_FAILED, STEP_CONFIRM}, {UNREADABLE_TOKEN, STEP_READ},
    {UNREADABLE_NO_PACKAGE, STEP_READ},
};

struct unreadable unreadable_of(const char *reason)
{
    for (size_t i = 0; reason != NULL && i < ARRAY_LEN(reasons); i++) {
        if (strcmp(reasons[i].reason, reason) == 0)
            return reasons[i];
    }
    return (struct unreadable){NULL, STEP_HANDLER};
}
