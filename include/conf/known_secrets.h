/* known_secrets.h: tells a redactor (redact.h) the secrets of a configuration. An application's
 * error may quote any of them, because it usually has them in its environment. */
#ifndef HOOKONCE_CONF_KNOWN_SECRETS_H
#define HOOKONCE_CONF_KNOWN_SECRETS_H

#include "common/redact.h"
#include "conf/conf.h"

void known_secrets_add_list(struct redactor *r, const struct secrets *secrets);
/* Adds the secrets of all endpoints and sinks, and the password of the database. Reads no tenant's
 * files. conf may be NULL. */
void known_secrets_add_conf(struct redactor *r, const struct conf *conf);
/* Adds the secrets of a sink and of its configuration. tenant: the tenant of the sink's endpoint
 * whose secrets are read and added too; NULL: none. */
void known_secrets_add_sink(struct redactor *r, const struct conf_sink *sink, const char *tenant);

#endif
