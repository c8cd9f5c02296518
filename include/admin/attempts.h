/* attempts.h: the history of failed attempts to deliver a message or a forward. For a role that
 * may not read it, the history is empty. */
#ifndef HOOKONCE_ADMIN_ATTEMPTS_H
#define HOOKONCE_ADMIN_ATTEMPTS_H

#include "admin/view.h"

/* Like view_select, for a view that refers to the parts in attempts.sql. */
enum status attempts_select(struct db *db, const struct view *view, const struct db_params *params,
                            struct db_rows **rows);

/* The columns of attempts_list. */
extern const struct view attempts_view;
/* Lists the failed attempts of the message with this id, by sink. The caller frees the rows. */
enum status attempts_list(struct db *db, const char *id, struct db_rows **rows);

#endif
