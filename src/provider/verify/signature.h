/* signature.h: parses the signatures and the signed timestamp of a request. The result points into
 * the request. */
#ifndef HOOKONCE_SIGNATURE_H
#define HOOKONCE_SIGNATURE_H

#include "common/compiler.h"
#include "provider/event/place.h"
#include "provider/scheme.h"

#define SIGNATURES_MAX 16

/* The time of signing, and the signatures that could be decoded. */
struct signature {
    const char *t; /* the timestamp exactly as it is signed */
    size_t t_len;
    char body_time[64];    /* holds t, if the time is in the body */
    int64_t time, time_ms; /* since 1970, in seconds and in milliseconds */
    int count;
    struct {
        unsigned char bytes[PUBKEY_SIGNATURE_MAX];
        size_t len;
    } of[SIGNATURES_MAX];
};

/* Reads the signatures and the time. header: the text at the signature's place.
 * ST_SIG_MALFORMED, ST_SIG_T_TWICE. */
enum status signature_read(const struct scheme *scheme, const struct http_request *request,
                           const struct place_body *body, const char *header,
                           struct signature *signature);

/* Returns whether a scheme with also_sha256 has used that hash. */
bool signature_is_sha256(const struct scheme *scheme, const struct signature *signature) MUST_CHECK;

#endif
