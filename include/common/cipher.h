/* cipher.h: block ciphers in CBC mode with a zero IV, with which a provider derives a key. That
 * mode is not fit to keep data confidential. Owns nothing. */
#ifndef HOOKONCE_CIPHER_H
#define HOOKONCE_CIPHER_H

#include "common/buf.h"

enum cipher {
    CIPHER_3DES,  /* pads with zeros */
    CIPHER_AES128 /* pads as in PKCS #7 */
};

enum { CIPHER_3DES_KEY = 24, CIPHER_AES128_KEY = 16 }; /* bytes */

/* Pads and encrypts a text in place. ST_NOMEM, ST_INTERNAL. */
enum status cipher_encrypt(enum cipher cipher, const unsigned char *key, struct buf *text);

#endif
