#include "inbox/handler.h"

#include "provider/renamed_type.h"

#include <string.h>

/* The tables of handlers: the provider, and the name of the table. */
#define TABLES(ROW) ROW("stripe", handler_invoice)

#define DECLARE(provider, name) extern const struct handler name[];
TABLES(DECLARE)

static const struct {
    const char *provider;
    const struct handler *rows;
} tables[] = {
#define TABLE_ROW(provider, name) {provider, name},
    TABLES(TABLE_ROW)};

static const struct handler *find_exact(const char *provider, const char *type)
{
    const struct handler *handler;
    const char *whose;

    for (size_t n = 0; (handler = handler_nth(n, &whose)) != NULL; n++) {
        if (strcmp(whose, provider) == 0 && strcmp(handler->type, type) == 0)
            return handler;
    }
    return NULL;
}

const struct handler *handler_find(const char *provider, const char *type)
{
    const struct handler *handler = find_exact(provider, type);
    const char *previous = renamed_type_previous(type);

    return handler != NULL || previous == NULL ? handler : find_exact(provider, previous);
}

const struct handler *handler_nth(size_t n, const char **provider)
{
    for (size_t t = 0; t < ARRAY_LEN(tables); t++) {
        *provider = tables[t].provider;
        for (const struct handler *row = tables[t].rows; row->type != NULL; row++) {
            if (n-- == 0)
                return row;
        }
    }
    return NULL;
}

static bool is_built_in(const struct handler *handler)
{
    const struct handler *row = handler_invoice;

    while (row->type != NULL && row->bind != handler->bind)
        row++;
    return row->type != NULL;
}

bool handler_keeps_invoices(const struct handler *handler)
{
    return handler != NULL && handler->effect != NULL && is_built_in(handler);
}

/* A user's handler may read any part of event->json. */
static enum status bind_with_tree(const struct handler *handler, const struct event *event,
                                  struct db_params *params, struct park *park)
{
    struct event with_tree = *event;

    with_tree.json = jsondoc_tree(event->doc);
    return jsondoc_status(event->doc) != ST_OK ? ST_NOMEM : handler->bind(&with_tree, params, park);
}

enum status handler_bind(const struct handler *handler, const struct event *event,
                         struct db_params *params, struct park *park)
{
    enum status status = is_built_in(handler) ? handler->bind(event, params, park)
                                              : bind_with_tree(handler, event, params, park);

    return jsondoc_status(event->doc) == ST_OK ? status : ST_NOMEM;
}
