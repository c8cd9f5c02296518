/* export_follow.h: an export that goes on with new events. Each event is written once, as soon as
 * it matches the query. All state is in the client, so a poll may follow a failed one, on any
 * connection. These functions set the session's deadline. */
#ifndef HOOKONCE_ADMIN_EXPORT_FOLLOW_H
#define HOOKONCE_ADMIN_EXPORT_FOLLOW_H

#include "admin/export.h"

struct export_follower;

/* db, the query's texts and output must outlive the follower. Returns NULL without memory. */
struct export_follower *export_follower_new(struct db *db, const struct export_query *query,
                                            const struct export_output *output) MUST_CHECK;
void export_follower_free(struct export_follower *f);
SCOPED_POINTER(export_follower, export_follower_free);

/* Notes which events are stored. They are written only if the query has a start time. */
enum status export_follower_start(struct export_follower *f);
/* Writes the events that have come to match, in whole records. ST_IO: a write failed. */
enum status export_follower_poll(struct export_follower *f);

#endif
