/* intake.h: turns a request into a verified event: path, length, body, signature, JSON, in this
 * order. Never touches the database. What it allocates belongs to the request. */
#ifndef HOOKONCE_INTAKE_H
#define HOOKONCE_INTAKE_H

#include "inbox/request.h"

/* Checks a POST, or a request that intake_has_event has accepted. After ST_OK the request is
 * verified and ready to be stored, unless r->challenge is set: then the provider is only testing
 * the URL. skips_signature is for an event that this process has fetched from the provider's API,
 * and that therefore has no signature. conf NULL: the configuration is unusable, so ST_CONF. */
enum status intake_request(const struct conf *conf, struct request *r, bool skips_signature);

/* Checks a request that is not a POST. ST_OK: it is a provider's challenge. Otherwise ST_METHOD, or
 * for a tenant ST_PATH or ST_CONF. */
enum status intake_challenge(const struct conf *conf, struct request *r);
/* After that has returned ST_METHOD: returns whether the request comes from a provider, and not
 * from a browser, a monitor or a scanner. It must then be stored, or be counted as rejected. */
bool intake_has_event(const struct conf *conf, struct request *r) MUST_CHECK;

/* Returns whether the body that has been read is that of url_check.h. */
bool intake_is_url_check(const struct request *r) MUST_CHECK;

#endif
