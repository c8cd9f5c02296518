/* preset_fields.h: where a provider's events name their customer, their object and their amount.
 * Searches, erase and the CSV read these fields from stored payloads. Owns nothing.
 *
 * A preset declares a field with lines of KEY = PLACES, or KEY = for TYPES use PLACES. A place is
 * body:PATH, and a type may end in *. The first line that applies to an event's type counts, and of
 * its places the first that has a value. With "use off", those types lack the field. A comment says
 * where the places were checked. */
#ifndef HOOKONCE_CONF_PRESET_FIELDS_H
#define HOOKONCE_CONF_PRESET_FIELDS_H

#include <stddef.h>

enum preset_field {
    PRESET_CUSTOMER, /* customer: the customer's id */
    /* customer_email: the own address of that very customer. erase follows it to all events with
     * the id, so declare it only where the provider's types or documentation say so. An address for
     * a receipt, a card or a delivery may be somebody else's. */
    PRESET_CUSTOMER_EMAIL,
    PRESET_OBJECT_ID, /* object_id: the id of what the event is about */
    /* amount: that object's amount; needs amount_unit. Turn it off for a refund's event whose
     * object is the payment, because its amount would be taken for that of the refund. */
    PRESET_AMOUNT,
    PRESET_CURRENCY, /* currency: its ISO 4217 code */
};

struct preset_field_rule {
    const char *provider;
    enum preset_field field;
    const char *types; /* separated by spaces; NULL: all */
    const char *paths; /* without "body:", separated by spaces; NULL: off */
};

/* The key amount_unit, whose value is one of these:
 *   major            a decimal number, such as 12.50
 *   minor [CODE=N]   a whole number of minor units as in ISO 4217, or with N decimals for a CODE
 *   cents            a whole number of hundredths. It is not known what the provider does in a
 *                    currency that has no hundredths, so such an amount is not shown */
struct preset_amount_unit {
    const char *provider, *unit;
};

/* Both end without a provider. A provider's rules are together, in the order of its file. */
extern const struct preset_field_rule preset_field_rules[];
extern const struct preset_amount_unit preset_amount_units[];

#endif
