/* chain.h: checks a certificate against the authorities that the system trusts. */
#ifndef HOOKONCE_CHAIN_H
#define HOOKONCE_CHAIN_H

#include "common/buf.h"
#include "common/compiler.h"
#include <stdbool.h>

/* Verifies the first certificate of a PEM text, at the present time, and appends the DER. further:
 * intermediate certificates in PEM, besides those in the text. names: a NULL-terminated list of
 * hosts; the certificate must have one of the names. Returns false with the reason in *why. */
bool chain_verify(const char *pem, const char *further, const char *const *names, struct buf *der,
                  const char **why) MUST_CHECK;
/* Like chain_verify, but checks only the validity period: the caller trusts the text's origin. */
bool chain_current(const char *pem, struct buf *der, const char **why) MUST_CHECK;
/* Appends the DER of the first certificate, unverified: the caller trusts the text. Returns false
 * when there is none. */
bool chain_read(const char *pem, struct buf *der) MUST_CHECK;

#endif
