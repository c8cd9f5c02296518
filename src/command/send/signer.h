/* signer.h: signs and posts events for the testing commands, such as send and trigger. */
#ifndef HOOKONCE_SIGNER_H
#define HOOKONCE_SIGNER_H

#include "cli/cmd.h"
#include "command/setup/vhosts.h"
#include "common/buf.h"
#include "common/compiler.h"
#include "conf/conf.h"
#include "http/web.h"
#include "provider/scheme_sign.h"
#include "signed_call.h"
#include "trial_key.h"

/* Signs for --provider with --secret, or for an endpoint of the configuration. */
struct signer {
    struct scheme_policy policy; /* points into conf */
    struct conf *conf;
    const char *path;                     /* the endpoint's; NULL with --secret */
    const struct conf_endpoint *endpoint; /* NULL with --secret */
    /* If the target is the route of a sink with sign_url = sink: the URL that the route sees, and
     * the header lines that make it so. */
    struct buf route_url, route_headers;
    struct vhost host; /* the target, if it was found on this machine; else zeroed */
};
/* Reads the secret, or for NULL the configuration. Reports failures on stderr. The caller calls
 * signer_release in any case. */
enum status signer_init(struct signer *signer, const char *provider, const char *secret,
                        const char *endpoint, const char *config);
/* Like signer_init, for one provider: without a secret and an endpoint's name, takes the provider's
 * first endpoint. */
enum status signer_of(struct signer *signer, const char *provider, const char *secret,
                      const char *endpoint, const char *config);
/* What a command line says about the signer. Any member may be NULL. */
struct signer_options {
    const char *provider, *endpoint, *config;
    const char *secret; /* from cmd_read_secret */
};
/* Like signer_init. */
enum status signer_open(struct signer *signer, const struct signer_options *options);
/* The same for an event that another installation has received from a provider, at an endpoint. It
 * takes the provider's endpoint of that name, or else its first. A signature that only the provider
 * can make is no obstacle, because the event has one. ST_REFUSED: the options or the configuration
 * are for other providers. */
enum status signer_for_export(struct signer *signer, const struct signer_options *options,
                              const char *provider, const char *endpoint);
/* Fails, with the reason on stderr, if the endpoint has no secret to sign with. */
enum status signer_check(const struct conf_endpoint *e);
/* Loads a known provider's event format, without a secret. */
enum status signer_shape(struct signer *signer, const char *provider);
/* Warns about --id, --type and --time if the provider has no use for them. */
void signer_warn_unused(const struct signer *signer, const struct command *c);
void signer_release(struct signer *signer);
/* Returns the URL of the serve that the command uses; NULL if it uses none. */
const char *signer_served_url(void);
/* Writes the target to url: given, or else the endpoint's URL, at base_url or on this machine. url
 * must live as long as the signer, because some providers sign the URL. Reports on stderr if there
 * is neither. */
enum status signer_target_url(struct signer *signer, const char *given, struct buf *url);

/* Returns the secrets that sign the key for a route, as key_secrets.h chooses them. */
struct secrets signer_key_secrets(const struct signer *signer, const char *url) MUST_CHECK;

/* Like scheme_sign, but writes the time in the provider's format. */
enum status signer_sign(const struct scheme_signing *signing, struct buf *url, struct buf *lines);
/* Signs a body, after adding the secret to it if the provider sends it there. trial: the key to
 * add; NULL: none. The caller releases out in any case. */
enum status signer_request(const char *url, const struct scheme_signing *signing,
                           struct trial_key *trial, struct signed_call *out);
/* Signs a body and posts it. Returns ST_OK for any response; otherwise response->error has the
 * reason. line: as from signed_call_quote. The caller releases response->body. */
enum status signer_post(struct web *web, const char *url, const struct scheme_signing *signing,
                        struct web_response *response, char line[EXCERPT_MAX]);
/* Like signer_post, but also prints the response, followed by what. ST_REFUSED: the status is
 * neither 200 nor 204. trial: the key to send and report; NULL: none. */
enum status signer_send(struct web *web, const char *url, const struct scheme_signing *signing,
                        struct trial_key *trial, const char *what);
/* Warns on stderr if a file is not plain UTF-8 or is invalid JSON, which receivers reject. The file
 * is still sent unchanged, because the signature covers its exact bytes. Without must_be_json, only
 * a text that begins like JSON is checked as such. */
void signer_warn_malformed(const char *path, const char *text, size_t len, bool must_be_json);
/* Reports why a request to a URL has failed, without the URL's secrets. Returns status. */
enum status signer_fail_at(const struct scheme_policy *policy, const char *url, enum status status,
                           const char *reason);

#endif
