/* session.h: the one place where a configuration becomes a database session. */
#ifndef HOOKONCE_CONF_SESSION_H
#define HOOKONCE_CONF_SESSION_H

#include "conf/conf.h"
#include "postgres/db.h"

/* Returns a session that is not connected yet, NULL without memory. A url replaces the
 * configuration's database and schema; conf may then be NULL. */
struct db *conf_session(const struct conf *conf, const char *url) MUST_CHECK;

/* Logs in with a new session, which may be NULL, before a running program switches to it. source
 * names the configuration in error. The caller sets the deadline. */
enum status conf_try_login(struct db *db, const char *source, char error[CONF_ERROR_MAX]);

#endif
