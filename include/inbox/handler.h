/* handler.h: what an event does to the business tables.
 * A handler in C has two halves: its effect, which is SQL over a relation named receipt, and a
 * function that reads the event and binds the effect's parameters. The effect becomes a part of the
 * statement that writes the receipt (receive_one.sql), so it never commits and never calls out.
 * receipt holds the event's row (provider, endpoint, event_id, account, livemode) exactly when the
 * statement is to apply the event.
 *
 * To add a handler: write a file src/inbox/handler_NAME.c that ends in a table, and give the table
 * a row in handler.c. */
#ifndef HOOKONCE_HANDLER_H
#define HOOKONCE_HANDLER_H

#include "common/compiler.h"
#include "common/status.h"
#include "postgres/db.h"
#include "provider/event.h"
#include <stdio.h>

/* Why an event can never be applied, for the operator. It never quotes the payload. */
struct park {
    char why[DB_ERROR_MAX];
};

struct handler {
    const char *type; /* NULL: end of the table */
    /* Further WITH queries, each ", name AS (…)", over receipt and the parameters $11 to $24;
     * NULL: only the receipt is written. */
    const char *effect;
    /* Adds the effect's parameters; needed without an effect too. ST_PARK with *park filled when
     * the event cannot be read exactly. */
    enum status (*bind)(const struct event *event, struct db_params *params, struct park *park);
};

/* Returns the handler for a provider's event type, NULL when there is none. */
const struct handler *handler_find(const char *provider, const char *type);

/* Returns the n-th of all handlers, and its provider; NULL after the last. */
const struct handler *handler_nth(size_t n, const char **provider);

/* Returns whether a handler, which may be NULL, is one of the built-in ones that together keep the
 * invoices and the ledger. */
bool handler_keeps_invoices(const struct handler *handler);

/* Adds the handler's parameters. ST_PARK with *park filled, ST_NOMEM. */
enum status handler_bind(const struct handler *handler, const struct event *event,
                         struct db_params *params, struct park *park);

/* Fills park with "FIELD WHY". Always returns ST_PARK. */
static inline enum status handler_park(struct park *park, const char *field, const char *why)
{
    snprintf(park->why, sizeof(park->why), "%s %s", field, why);
    return ST_PARK;
}

#endif
