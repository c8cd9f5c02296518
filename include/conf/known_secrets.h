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

/* Adds only the secrets with which a sink's requests are verified or signed. */
void known_secrets_add_signing(struct redactor *r, const struct conf_sink *sink);
/* Adds those of all endpoints and sinks, but not their URLs and headers, whose ordinary words would
 * be masked in another URL. */
void known_secrets_add_keys(struct redactor *r, const struct conf *conf);
/* As redact_url, with those secrets. conf may be NULL. */
const char *known_secrets_redact_url(const struct conf *conf, const char *url,
                                     char out[REDACT_TEXT_MAX]);

/* Keeps the result of known_secrets_add_conf for a second, because a busy dispatcher would
 * otherwise read every secret file for each response. Starts zeroed;
 * redactor_release(&cache->secrets) must follow. */
struct known_secrets_cache {
    struct redactor secrets;
    const struct conf *conf; /* only compared: it may have been freed */
    int64_t until;           /* clock_ms */
};

/* Adds the secrets of a sink and of its configuration. tenant: the tenant of the sink's endpoint
 * whose secrets are read and added too; NULL: none. cache may be NULL. */
void known_secrets_add_sink(struct redactor *r, const struct conf_sink *sink, const char *tenant,
                            struct known_secrets_cache *cache);
/* Adds the credentials that the key "context" keeps in a forward's "Name: value" lines and its
 * query string. Either text may be NULL. */
void known_secrets_add_listed(struct redactor *r, const struct conf_sink *sink, const char *headers,
                              const char *query);

#endif
