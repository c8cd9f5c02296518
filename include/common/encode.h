/* encode.h: bytes as text, in hex, in base64 (RFC 4648, with padding), or unchanged.
 * Reading is strict: decode takes only the text that encode writes, so that a signature has only
 * one valid spelling. ENCODE_HEX_EITHER alone takes capitals too. Owns nothing. */
#ifndef HOOKONCE_ENCODE_H
#define HOOKONCE_ENCODE_H

#include "common/buf.h"
#include "common/compiler.h"
#include <stdbool.h>
#include <stddef.h>

enum encoding {
    ENCODE_HEX, /* lower case: the official SDKs take no capitals */
    ENCODE_BASE64,
    ENCODE_HEX_EITHER, /* reads capitals too, which Authorize.Net writes */
    ENCODE_TEXT        /* the bytes are the text */
};

/* Returns a hex digit's value, -1 for any other character. either: takes capitals too. */
int encode_hex_digit(char c, bool either) MUST_CHECK;

/* Appends the text of len bytes. */
void encode(enum encoding encoding, const void *bytes, size_t len, struct buf *out);

#define ENCODE_UNRESERVED "-._~" /* RFC 3986 */
/* Appends a text, percent-encoding all but ASCII letters, digits and the characters of kept. */
void encode_percent(const char *text, const char *kept, struct buf *out);

/* Decodes a text into out. Returns false if it is malformed, or needs more than room bytes. */
bool decode(enum encoding encoding, const char *text, size_t len, unsigned char *out, size_t room,
            size_t *out_len) MUST_CHECK;

/* Appends bytes in base64url, without padding, as in a JWT. */
void encode_base64url(const void *bytes, size_t len, struct buf *out);
/* Appends the bytes of such a text. Returns false if it is malformed, or if out fails. */
bool decode_base64url(const char *text, size_t len, struct buf *out) MUST_CHECK;
/* The same for either alphabet of base64, with or without padding and line breaks. */
bool decode_any_base64(const char *text, size_t len, struct buf *out) MUST_CHECK;

#endif
