/* pubkey.h: verifies signatures by a public key. Wraps OpenSSL as digest.h does, in the same
 * library context. Owns nothing. */
#ifndef HOOKONCE_PUBKEY_H
#define HOOKONCE_PUBKEY_H

#include "common/buf.h"
#include "common/compiler.h"
#include "common/digest.h"
#include "common/status.h"
#include <stdbool.h>
#include <stddef.h>

#define PUBKEY_SIGNATURE_MAX 512 /* bytes of an RSA signature with 4096 bits */
#define PUBKEY_PLAIN_LEN     32  /* bytes of a raw Ed25519 key */

/* How a signature is made. HMAC has no public key. */
enum algorithm { ALGORITHM_HMAC, ALGORITHM_RSA, ALGORITHM_ECDSA, ALGORITHM_ED25519 };

/* Returns whether the bytes are a public key for the algorithm: a key or a certificate in DER, or
 * the 32 bytes of an Ed25519 key. */
bool pubkey_good(enum algorithm algorithm, const unsigned char *key, size_t len) MUST_CHECK;

/* Verifies a signature over the parts, one after the other. RSA (PKCS #1 v1.5) and ECDSA (signature
 * in DER) use the hash. Of several keys in DER, one after the other, any may have signed.
 * ST_SIG_FORGED: the signature does not match. ST_INTERNAL, ST_NOMEM: the check failed. */
enum status pubkey_verify(enum algorithm algorithm, enum digest_hash hash, const unsigned char *key,
                          size_t key_len, const struct digest_part *parts, size_t count,
                          const unsigned char *signature, size_t len);

/* Returns NULL, or why a key, as for pubkey_good, does not fit the algorithm: a constant that can
 * follow "the file". A JWT needs RSA with 2048 to 8192 bits, or the curve P-256 (RFC 7518). */
const char *pubkey_problem(enum algorithm algorithm, bool jwt, const void *key,
                           size_t len) MUST_CHECK;
/* Like pubkey_verify, for RS256 and ES256, whose signature is the two numbers without DER. A key
 * that has a pubkey_problem matches no signature. */
enum status pubkey_verify_jwt(enum algorithm algorithm, const unsigned char *key, size_t key_len,
                              const struct digest_part *text, const unsigned char *signature,
                              size_t len);
/* Appends a public key in DER, made of big-endian numbers: n and e for RSA, x and y on P-256 for
 * ECDSA. Appends nothing if they are no key. */
void pubkey_from_numbers(enum algorithm algorithm, const struct buf *a, const struct buf *b,
                         struct buf *der);

#endif
