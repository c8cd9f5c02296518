/* statement.h: turns events into the text and the parameters of the receive statement
 * (receive.sql), and reads its result. A text is joined once and kept for the process's life.
 * Never uses a session. */
#ifndef HOOKONCE_STATEMENT_H
#define HOOKONCE_STATEMENT_H

#include "common/compiler.h"
#include "common/status.h"
#include "inbox/receipt.h"
#include "postgres/db.h"

/* The numbers of some parameters; receive.sql lists them all. */
enum {
    PARAM_PROVIDER = 1,
    PARAM_REQUEST = 9,
    PARAM_RULES = 10,
    PARAM_LAST_OF_EFFECT = 24,
    PARAM_OLDER_ID = 31
};

/* What the statement is to do with an event. */
enum action {
    ACTION_APPLY,            /* run its handler; without one, ignore it */
    ACTION_QUEUE,            /* leave it to a worker */
    ACTION_QUEUE_IF_HANDLED, /* the same if it has a handler; without one, ignore it */
    ACTION_IGNORE,           /* ignore it: the endpoint filters it out */
    ACTION_FAIL,             /* record a failed first attempt */
    ACTION_PARK,             /* park it with a review */
};

/* The states of receive.sql for each kind of binding; NULL leaves the event out. */
struct item_states {
    const char *if_unbound, *if_bound, *if_shared;
};

/* The optional parts of a statement. */
struct statement_needs {
    bool binding;       /* look for a bound function */
    bool exact_only;    /* no pattern applies, because the event has a handler in C */
    bool renamed;       /* the type has a previous name, which may be the bound one */
    bool update;        /* the receipt is stored already */
    bool older_id;      /* look for a receipt under the event's older id */
    const char *effect; /* of a handler in C, or for a parked event; NULL: none */
    bool call;          /* call a bound function */
    bool forward;
};

/* One event in a statement. It owns no memory, but must not be moved after item_prepare. */
struct receive_item {
    /* Set by the caller: */
    struct receipt receipt;
    enum action action;
    const char *reason;        /* for ACTION_IGNORE and ACTION_FAIL */
    struct park parked;        /* for ACTION_PARK; item_prepare fills it for an unreadable event */
    int64_t delay_us;          /* until a worker may claim the receipt */
    bool has_no_older_receipt; /* the event's older id is known not to identify it */

    /* Set by item_prepare: */
    struct item_states states;
    struct statement_needs needs;
    char last_error[DB_ERROR_MAX + 8];
    struct db_params params;
    int last_of_effect; /* the number of the effect's last parameter */
    const char *sql;    /* the statement for this event alone */

    /* Set from the result: */
    bool done; /* false: the statement left the event out, or has not been committed */
    enum outcome outcome;
    bool forwarded, other_body;
    struct binding_run run;
};

/* Chooses the states and the effect, and lets the handler in C read the event. ST_NOMEM. */
enum status item_prepare(struct receive_item *item) MUST_CHECK;
/* Returns whether the statement parks the prepared item, unless a function is bound. */
bool item_parks(const struct receive_item *item) MUST_CHECK;
/* Reads the item's rows of a result. */
void item_read(struct receive_item *item, const struct db_rows *rows);
/* Marks the item as a duplicate that another statement has counted. */
void item_duplicate(struct receive_item *item, bool other_body);
/* Overwrites *result. An item that is not done counts as a duplicate. */
void item_result(const struct receive_item *item, struct receive_result *result);

/* A row of the receive statement's result. It points into the rows. */
struct receive_row {
    const char *event_id;
    bool forward; /* the row only says that the event has a forward */
    enum outcome outcome;
    bool paused; /* accepted, but held because its endpoint is paused */
    struct binding_run run;
};
struct receive_row receive_row(const struct db_rows *rows, int row);

/* Returns the text of a receive statement; NULL without memory. */
enum statement_input { INPUT_EVENT, INPUT_BATCH, INPUT_LIST };
const char *statement_text(enum statement_input input,
                           const struct statement_needs *needs) MUST_CHECK;

/* Sets $1 to $5: the key, the type and the payload. */
void statement_set_event(struct db_params *params, const struct receipt *receipt);
/* Adds the bytes that are to be stored beside the payload, or NULL. */
void statement_add_bytes(struct db_params *params, const struct receipt *receipt);
/* Adds NULLs up to the last parameter that an effect may use. */
void statement_pad_effect(struct db_params *params);

/* Returns a statement that chooses bindings as the receive statement does; NULL without memory.
 * before ends with a WITH query "hookonce_given" that has the columns provider, event_type and
 * has_c_handler. after reads the query "bound", which adds handler and shared_transaction. Both
 * must be constants. A binding to a type's previous name is not found. */
const char *statement_with_binding(const char *before, const char *after) MUST_CHECK;

#endif
