/* chain.h: checks a certificate against the authorities that the system trusts, or against pinned
 * roots. */
#ifndef HOOKONCE_CHAIN_H
#define HOOKONCE_CHAIN_H

#include "common/buf.h"
#include "common/compiler.h"
#include "common/digest.h"
#include <stdbool.h>
#include <stdint.h>

/* Verifies the first certificate of a text (keyfile.h), at the present time, and appends the DER.
 * further: intermediate certificates besides those in the text. names: a NULL-terminated list of
 * hosts; the certificate must have one of the names. Returns false with the reason in *why. */
bool chain_verify(const char *text, const char *further, const char *const *names, struct buf *der,
                  const char **why) MUST_CHECK;
/* Like chain_verify, but checks only the validity period: the caller trusts the text's origin. */
bool chain_current(const char *text, struct buf *der, const char **why) MUST_CHECK;

struct chain_pin {
    const char *roots; /* a text for keyfile.h; nothing else is trusted */
    int64_t time;      /* seconds since 1970, at which every certificate must be valid */
    /* The OIDs of extensions, ending with NULL: the leaf must have the first, its issuer the second
     * and so on, and the next issuer must be the root. NULL: any chain to a root will do. */
    const char *const *markers;
};

/* Verifies the first of count certificates in DER; the others may be its issuers. Revocation is not
 * checked. ST_SIG_FORGED: the certificate is not trusted. ST_NOMEM. *why: a constant reason. */
enum status chain_verify_pinned(const struct digest_part *certificates, size_t count,
                                const struct chain_pin *pin, const char **why) MUST_CHECK;

#endif
