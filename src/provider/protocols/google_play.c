/* Google Play's real-time developer notifications, which arrive as the data of Pub/Sub messages. */
#include "common/jsonpath.h"
#include "common/text.h"
#include "provider/field.h"
#include "provider/protocol.h"
#include "provider/unreadable.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#define NOTIFICATION "message.data"

enum { NUMBER_MAX = 22, SHOWN_MAX = 100 };

/* The kinds of notification. Each is a member with this name; some have a notificationType. */
static const struct kind {
    const char *member, *name;
    const char *types[NUMBER_MAX + 1];
} kinds[] = {
    {"subscriptionNotification",
     "SUBSCRIPTION",
     {[1] = "RECOVERED",
      [2] = "RENEWED",
      [3] = "CANCELED",
      [4] = "PURCHASED",
      [5] = "ON_HOLD",
      [6] = "IN_GRACE_PERIOD",
      [7] = "RESTARTED",
      [8] = "PRICE_CHANGE_CONFIRMED",
      [9] = "DEFERRED",
      [10] = "PAUSED",
      [11] = "PAUSE_SCHEDULE_CHANGED",
      [12] = "REVOKED",
      [13] = "EXPIRED",
      [17] = "ITEMS_CHANGED",
      [18] = "CANCELLATION_SCHEDULED",
      [19] = "PRICE_CHANGE_UPDATED",
      [20] = "PENDING_PURCHASE_CANCELED",
      [22] = "PRICE_STEP_UP_CONSENT_UPDATED"}},
    {"oneTimeProductNotification", "ONE_TIME_PRODUCT", {[1] = "PURCHASED", [2] = "CANCELED"}},
    {"voidedPurchaseNotification", "VOIDED_PURCHASE", {NULL}},
    {"testNotification", "TEST", {NULL}},
};

/* Appends the name of a notificationType, or its number if that is not known. */
static void add_number(const struct kind *kind, const char *value, struct buf *out)
{
    long number = value == NULL ? 0 : strtol(value + (*value == '"'), NULL, 10);

    if (number > 0 && number <= NUMBER_MAX && kind->types[number] != NULL)
        buf_format(out, "_%s", kind->types[number]);
    else if (number > 0)
        buf_format(out, "_%ld", number);
}

bool google_play_type(const char *json, struct buf *out)
{
    const char *notification = jsonpath_find(json, NOTIFICATION);

    for (size_t i = 0; notification != NULL && i < ARRAY_LEN(kinds); i++) {
        const char *member = jsonpath_find(notification, kinds[i].member);

        if (member != NULL) {
            buf_text(out, kinds[i].name);
            add_number(&kinds[i], jsonpath_find(member, "notificationType"), out);
            return true;
        }
    }
    return false;
}

enum status google_play_check(const struct protocol_delivery *d, struct scheme_facts *facts)
{
    char shown[SHOWN_MAX + 1];
    const char *package;
    enum field field =
        field_text_at(d->event->doc, NOTIFICATION ".packageName", EVENT_NAME_MAX, &package);

    if (field != FIELD_OK) {
        d->event->unreadable = UNREADABLE_NO_PACKAGE;
        return jsondoc_status(d->event->doc);
    }
    if (strchr(package, ' ') == NULL && text_has_word(d->policy->scheme->packages, package))
        return ST_OK;
    text_clean(shown, sizeof(shown), package, SHOWN_MAX, 0);
    snprintf(facts->detail, sizeof(facts->detail),
             "the packageName \"%s\" is not the endpoint's package_name", shown);
    return ST_SIG_CLAIM;
}
