/* decoding.h: replaces the encoded members of a verified event with their content, as the scheme's
 * member "decode" lists them: "base64:message.data json:data token:data.signedInfo". The rules
 * apply in order, so a later one may reach into what an earlier one decoded. No content is an
 * error, because a verified event is never dropped for its shape. Owns nothing. */
#ifndef HOOKONCE_DECODING_H
#define HOOKONCE_DECODING_H

#include "provider/scheme.h"

#define DECODING_TOKEN "token:" /* begins a rule that only a scheme with a JWT can apply */

/* Returns whether a text is a list of such rules. */
bool decoding_valid(const char *rules) MUST_CHECK;

/* Decodes a valid JSON text into the empty buffer out, which stays empty if nothing is encoded. The
 * result is valid too, and jsonb can hold it. If a token is not valid, it becomes null, and
 * *problem is set to a static text. ST_NOMEM; statuses of verified_nested that ask for a retry. */
enum status decoding_apply(const struct verified *verified, const char *json, struct buf *out,
                           const char **problem);

#endif
