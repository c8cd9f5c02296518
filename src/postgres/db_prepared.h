/* db_prepared.h: which statements are prepared in the server's session, for the files db*.c alone.
 * A pooler may hand the session to another client after each transaction. PgBouncer with
 * max_prepared_statements prepares in each session what the clients need: no name is missing. Any
 * other pooler passes the names on, so a session has the statements that any client prepared there.
 * Then a transaction first asks the session for the names, until most sessions have them. */
#ifndef HOOKONCE_DB_PREPARED_H
#define HOOKONCE_DB_PREPARED_H

#include "db_session.h"

/* Asks for the prepared names. */
extern const char prepared_sql[];

/* Notes that a transaction begins. Returns whether the transaction may use names. A pooler closes
 * idle sessions, and a new session lacks the names: so after a pause it is asked again. */
bool prepared_worth(struct db *db) MUST_CHECK;
/* Returns whether the session must be asked for the names before this statement is sent. Call
 * prepared_unsure for each statement of a transaction: one answer serves all. */
bool prepared_unsure(struct db *db, const char *sql) MUST_CHECK;
/* Takes the answer to prepared_sql. */
void prepared_take(struct db *db, const PGresult *names);

/* Returns the entry of a statement that came before. NULL: send the text unprepared. A statement is
 * prepared when it comes the second time, so a process of one transaction pays nothing. */
struct prepared *prepared_recall(struct db *db, const char *sql) MUST_CHECK;
/* Gives a name to a statement that is about to be prepared. */
void prepared_name(struct db *db, struct prepared *prepared);
/* For a new connection to the same server: keeps only which statements came before. */
void prepared_forget_names(struct db *db);

/* Returns whether a transaction failed because a name was missing, or existed already. Then send
 * the transaction again: it asks for the names, or goes without. */
bool prepared_mistaken(struct db *db) MUST_CHECK;

#endif
