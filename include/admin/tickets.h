/* tickets.h: lets a form of the dashboard act once. A ticket is the digest of a posted form. It is
 * kept in hookonce_signatures, beside the other things that are accepted once, until purge deletes
 * it after a year. No transaction may be open. */
#ifndef HOOKONCE_ADMIN_TICKETS_H
#define HOOKONCE_ADMIN_TICKETS_H

#include "postgres/db.h"

/* Uses up a ticket, which is given in hexadecimal. Of all callers with that ticket, also
 * simultaneous ones, exactly one gets *is_first. */
enum status ticket_use(struct db *db, const char *ticket, bool *is_first);
/* Finds out whether a ticket is used up, and changes nothing. */
enum status ticket_find(struct db *db, const char *ticket, bool *is_used);

#endif
