/* certificate.h: gets the signing certificate for providers whose requests name it by URL. It is
 * trusted because one of the provider's own hosts has served it over HTTPS, without a redirect. Its
 * name and its validity period are checked, but not its issuer. It is cached in memory and in a
 * file, so that plain CGI also fetches it only once. */
#ifndef HOOKONCE_CERTIFICATE_H
#define HOOKONCE_CERTIFICATE_H

#include "common/buf.h"
#include "common/compiler.h"
#include "common/status.h"
#include "provider/scheme.h"

/* Appends the certificate in DER. hosts: the permitted hosts, ending with NULL; the policy's api
 * overrides them. ST_SIG_FORGED: the URL is not the provider's. ST_CERTIFICATE: the certificate
 * could not be fetched or is invalid; the log says why. */
enum status certificate_get(const struct scheme_policy *policy, const char *const *hosts,
                            const struct http_request *request, const char *url, struct buf *der);
/* Returns the path of a URL on a host such as "https://api.example"; NULL on any other host. */
const char *certificate_url_path(const char *url, const char *host) MUST_CHECK;

#endif
