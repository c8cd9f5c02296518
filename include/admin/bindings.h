/* bindings.h: lists which handler, in C or bound in SQL, gets which events. hookonce handlers and
 * hookonce doctor show this list. */
#ifndef HOOKONCE_BINDINGS_H
#define HOOKONCE_BINDINGS_H

#include "common/compiler.h"
#include "common/status.h"
#include "conf/conf.h"
#include "postgres/db.h"

/* Columns of a binding. */
enum {
    BINDING_ENDPOINT, /* NULL: the provider has no endpoint */
    BINDING_PROVIDER,
    BINDING_TYPE, /* NULL: the endpoint has no handler */
    BINDING_KIND, /* C or SQL */
    BINDING_FUNCTION,
    BINDING_STATE,
    BINDING_TRANSACTION /* own or shared */
};

/* Lists the bindings of all endpoints, or of the named endpoint. Without a configuration, lists all
 * bindings, without their endpoints. The caller frees the rows. */
enum status bindings_list(struct db *db, const struct conf *conf, const char *endpoint,
                          struct db_rows **rows);
/* Returns what is wrong with a binding, as a message; NULL if nothing is. */
const char *bindings_trouble(const struct db_rows *rows, int row);

/* Returns whether a row is a built-in handler that was replaced while others of its set still run,
 * so that they keep the invoices from only some of the events. */
bool bindings_splits_built_in(const struct db_rows *rows, int row);
/* Says so; takes the provider, the event type and the path of handlers.md. */
#define BINDINGS_SPLIT_FORMAT                                                                        \
    "%s %s: its binding replaces one of the built-in handlers, so the invoices and the ledger miss " \
    "these events: use a trigger instead, or set builtin_handlers = off (see %s)"

/* Records the bound functions' OIDs anew, which a restore changes, so that a function is still
 * found if it is renamed later. Does nothing for a role that may not change bindings. */
enum status bindings_refresh(struct db *db);

#endif
