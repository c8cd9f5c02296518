/* rotation_uses.h: counts which secret has verified the latest events of an open rotation
 * (conf/rotation.h). The counts say who has sent something, and nothing about a sender that has
 * been silent, so they inform the operator but never end the old secret. */
#ifndef HOOKONCE_ADMIN_ROTATION_USES_H
#define HOOKONCE_ADMIN_ROTATION_USES_H

#include "conf/conf.h"
#include "postgres/db.h"

struct rotation_uses {
    int64_t with_new;     /* the events that the new secret has verified */
    int64_t with_old;     /* those that only an old one has verified */
    int64_t last_old_age; /* in seconds, if with_old is not 0 */
};

/* The endpoint's rotation must have an id, and the role must be able to read requests. */
enum status rotation_uses_count(struct db *db, const struct conf_endpoint *e,
                                struct rotation_uses *uses);

#endif
