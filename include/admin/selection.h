/* selection.h: the exact rows that an action was confirmed for.
 * An action has two steps. X_select(db, filter, &selection) records the keys of the matching rows.
 * After confirmation, X_change(db, filter, &selection, actor) updates the rows that still match the
 * filter and are in the selection. No lock is held in between. A form carries only the fingerprint:
 * the dashboard selects again, and asks again if the fingerprint differs.
 * Statements test a key with "(key IN (SELECT unnest((SELECT $keys::text[])))) IS TRUE". This form
 * forces a hash lookup, whatever the statistics and work_mem are. */
#ifndef HOOKONCE_ADMIN_SELECTION_H
#define HOOKONCE_ADMIN_SELECTION_H

#include "postgres/db.h"

struct selection {
    int64_t count;
    const char *keys;        /* a text[] literal, to be bound with db_text */
    const char *fingerprint; /* equal for equal sets of keys */
    const char *missing;     /* up to 20 requested ids that matched no row; NULL: none */
    const char *at;          /* when the rows were selected, by the database's clock */
    struct db_rows *rows;    /* owns the texts */
};

/* Runs sql, which returns two columns for each row: its key (:event_key of sql_parts.sql, or a
 * message's id), and the id by which users name it.
 * ids: the requested ids, separated by newlines, or NULL. selection_release must follow. */
enum status selection_load(struct db *db, const char *sql, const struct db_params *params,
                           const char *ids, struct selection *selection);
/* Legal on a zeroed struct. */
void selection_release(struct selection *selection);

#define SCOPE_ANY "*"
enum {
    SCOPES_ROWS,   /* the array of "ENDPOINT ID", for the member rows of struct events_change */
    SCOPES_UNKNOWN /* those of the endpoints that have no event at all, as a text; or null */
};
/* Finds the endpoint that each of a list's events belongs to. scopes has a line for each line of
 * ids, with names that are separated by spaces. The first name that is an endpoint or a forward of
 * that event counts, or else the last one, which may be SCOPE_ANY. Returns one row, which the
 * caller frees. */
enum status selection_resolve_scopes(struct db *db, const char *ids, const char *scopes,
                                     struct db_rows **rows);

/* Returns one value: the sinks of the messages whose ids are the lines, separated by spaces. The
 * caller frees the rows. */
enum status selection_find_sinks(struct db *db, const char *ids, struct db_rows **rows);

enum ids_kind { IDS_MESSAGES, IDS_EVENTS };
/* Counts the stored events or messages, in any state, whose id is one of the lines. */
enum status known_ids_count(struct db *db, enum ids_kind kind, const char *lines, int64_t *count);

#endif
