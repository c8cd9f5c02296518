/* sqlstate.h: what a SQLSTATE means for hookonce. Failures are classified by the SQLSTATE, never by
 * a message's text. Codes: PostgreSQL documentation, appendix A. */
#ifndef HOOKONCE_SQLSTATE_H
#define HOOKONCE_SQLSTATE_H

#include "common/status.h"
#include "postgres/db.h"
#include <stdbool.h>

/* Returns the status of a failed statement. sqlstate may be NULL: the connection broke. */
enum status sqlstate_classify(const char *sqlstate);

/* Takes the SQLSTATE out of a message that libpq wrote with PQERRORS_VERBOSE: "FATAL:  28P01: why"
 * becomes "FATAL:  why". Returns false, and an empty state, when the message has no SQLSTATE. */
bool sqlstate_take(char *message, char state[6]);

/* Sets a failure, from the first line of the message. sqlstate may be NULL or "". Messages of class
 * 22 quote the value that did not fit, which may be payload: such a message is cut before the
 * value. */
void sqlstate_describe(struct db_failure *failure, const char *sqlstate, const char *format, ...)
    PRINTF_LIKE(3, 4);

/* Returns whether an error's CONTEXT, which may be NULL, shows that it arose in a user's code: a
 * bound function or a trigger. */
bool sqlstate_in_handler(const char *context);

/* Appends the GRANT that the role needs to the record of a failure, if that denies access to
 * an object. Only the message names the object, so one in another language is left as it is. */
void sqlstate_add_grant(struct db_failure *failure, const char *role);

#endif
