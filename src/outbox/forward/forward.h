/* forward.h: reads what the database knows about forwards, before they are sent and afterwards, and
 * gets their verdicts. Each call takes a list of attempts. */
#ifndef HOOKONCE_OUTBOX_FORWARD_H
#define HOOKONCE_OUTBOX_FORWARD_H

#include "sdk_notes.h"

/* Builds the signed request of each claimed forward. A forward that was applied, is superseded or
 * cannot be built is ended instead. If this fails, the caller must not start any of them. */
enum status forward_prepare(struct db *db, struct attempt *list);

/* Gives each ended attempt its verdict, also one that is no forward. May be repeated. If this
 * fails, the caller must not record any result. notes is indexed like conf->sinks. */
enum status forward_confirm(struct db *db, struct attempt *list, const struct conf *conf,
                            struct sdk_notes *notes);

#endif
