/* signer.h: events signed and posted by hand: sign, send, trigger, selftest. */
#ifndef HOOKONCE_SIGNER_H
#define HOOKONCE_SIGNER_H

#include "cli/cmd.h"
#include "common/buf.h"
#include "common/compiler.h"
#include "conf/conf.h"
#include "http/web.h"
#include "provider/scheme_sign.h"

/* Signs for --provider with --secret, or for an endpoint of the configuration. */
struct signer {
    struct scheme_policy policy; /* points into conf */
    struct conf *conf;
    const char *path; /* the endpoint's; NULL with --secret */
};
/* Reads the secret, or for NULL the configuration. Reports failures on stderr. The caller calls
 * signer_release in any case. */
enum status signer_init(struct signer *signer, const char *provider, const char *secret,
                        const char *endpoint, const char *config) MUST_CHECK;
/* Like signer_init, for one provider: without a secret and an endpoint's name, takes the provider's
 * first endpoint. */
enum status signer_of(struct signer *signer, const char *provider, const char *secret,
                      const char *endpoint, const char *config) MUST_CHECK;
/* Says on stderr why an endpoint has no secret to sign with, if so. */
enum status signer_check(const struct conf_endpoint *e) MUST_CHECK;
/* Says on stderr that the provider is unknown, and which provider may be meant. */
void signer_unknown(const char *provider);
/* Reads how a known provider writes events, without any secret. */
enum status signer_shape(struct signer *signer, const char *provider) MUST_CHECK;
/* Warns about --id, --type and --time if the provider has no use for them. */
void signer_warn_unused(const struct signer *signer, const struct command *c);
void signer_release(struct signer *signer);
/* Writes the address to url: given, or the endpoint's path on this machine. url must live as long
 * as the signer, for some providers sign the address. Says on stderr if both are missing. */
enum status signer_where(struct signer *signer, const char *given, struct buf *url) MUST_CHECK;

/* Signs a body and posts it. Returns ST_OK for any answer; else answer->error says the reason. The
 * caller releases answer->body. */
enum status signer_post(struct web *web, const char *url, const struct scheme_signing *signing,
                        struct web_response *answer) MUST_CHECK;
/* Like signer_post, but also prints the answer, followed by what. ST_REFUSED: neither 200 nor
 * 204. */
enum status signer_send(struct web *web, const char *url, const struct scheme_signing *signing,
                        const char *what) MUST_CHECK;
/* Returns the first line of the answer's body, or the outcome if the provider wants another body;
 * without characters that could drive a terminal. */
const char *signer_answer(struct web_response *answer);
/* Warns on stderr if a file is not plain UTF-8, which receivers refuse. The file is signed and sent
 * unchanged, for a signature is over the bytes. */
void signer_doubt(const char *path, const struct buf *file);

#endif
