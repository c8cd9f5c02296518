/* rotation_proof.h: whether an endpoint's old secret can end without harm. It is decided together
 * with the finding rotation_unfinished, in admin/health/rotation.c. */
#ifndef HOOKONCE_ADMIN_ROTATION_PROOF_H
#define HOOKONCE_ADMIN_ROTATION_PROOF_H

#include "admin/findings.h"
#include "conf/conf.h"
#include "postgres/db.h"

/* Writes why the endpoint's new secret is not known to work, as a clause that follows "the old
 * secret is still valid, because"; "" if it is known to work. */
enum status rotation_find_obstacle(struct db *db, const struct conf_endpoint *e,
                                   char obstacle[FINDING_DETAIL_MAX]) MUST_CHECK;

#endif
