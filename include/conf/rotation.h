/* rotation.h: the key old_secret, which keeps an endpoint's previous secret valid until the new one
 * works. worker/rotation_progress.h decides when that is.
 *
 * A responder must know which secrets are valid without asking the database, and may not change the
 * configuration. So an old secret expires by a mark: an empty file in the state directory, which
 * counts as one of the configuration's files. A secret with a mark is not loaded. */
#ifndef HOOKONCE_CONF_ROTATION_H
#define HOOKONCE_CONF_ROTATION_H

#include "common/jsonbuild.h"
#include "conf/conf.h"

/* Returns whether an endpoint of a configuration, which may be NULL, has an open rotation. */
bool rotation_any_open(const struct conf *conf) MUST_CHECK;

/* Notes in a request context which side of an open rotation has verified the request: the member
 * rotation_new or rotation_old gets its id. secret: as in struct scheme_facts, but not 0. */
void rotation_record(const struct conf_endpoint *e, int secret, struct jsonbuild context);
/* Returns whether the endpoint's rotation is open, and a stored request context (may be NULL) says
 * that its new secret has verified the request. */
bool rotation_is_recorded_as_new(const struct conf_endpoint *e, const char *context) MUST_CHECK;

/* Writes the marks of an open rotation. Returns false, with the reason in error, if it cannot. */
bool rotation_expire(const struct conf_endpoint *e, char error[CONF_ERROR_MAX]) MUST_CHECK;

#endif
