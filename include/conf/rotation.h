/* rotation.h: the key old_secret, which keeps an endpoint's previous secret valid until its line is
 * removed. Only the operator can know that every sender and every route has the new secret, so
 * nothing here ends the old one. Receipts note which of the two has verified them, and
 * admin/rotation_uses.h counts those notes. */
#ifndef HOOKONCE_CONF_ROTATION_H
#define HOOKONCE_CONF_ROTATION_H

#include "common/jsonbuild.h"
#include "conf/conf.h"

/* Returns whether an endpoint accepts an old secret, or may do so if its secrets are unreadable. */
bool rotation_is_open(const struct conf_endpoint *e) MUST_CHECK;

/* Notes in a request context which side of an open rotation has verified the request: the member
 * rotation_new or rotation_old gets its id. secret: as in struct scheme_facts, but not 0. */
void rotation_record(const struct conf_endpoint *e, int secret, struct jsonbuild context);

#endif
