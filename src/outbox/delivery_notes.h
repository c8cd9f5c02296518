/* delivery_notes.h: notes in the spool's kept/ which messages were delivered, so that a restore
 * does not send them again. admin/kept.sql describes the notes. Talks to no database. */
#ifndef HOOKONCE_OUTBOX_DELIVERY_NOTES_H
#define HOOKONCE_OUTBOX_DELIVERY_NOTES_H

#include "attempt.h"

/* Notes those attempts of a list that are known to have delivered, each only once. */
void delivery_notes_keep(const struct conf *conf, struct attempt *list);

#endif
