/* renewal.h: which of a request's signatures hookonce can make again, and with which secrets. Both
 * the responder's record (original.c) and the dispatcher (resign.c) decide by it. Owns nothing. */
#ifndef HOOKONCE_RENEWAL_H
#define HOOKONCE_RENEWAL_H

#include "provider/field.h"
#include "provider/scheme.h"

enum { RENEWAL_MAX = 8, RENEWAL_STAMP_MAX = 64 };

/* Lists the signatures that a provider may send, with NULL after the last: the variants of its
 * scheme, then its companions. request selects among companions that share a header. */
void renewal_list(const struct scheme *scheme, const struct http_request *request,
                  const struct scheme *list[RENEWAL_MAX + 1]);

/* Returns whether to sign with a variant or companion if it is unknown which ones arrived. */
bool renewal_is_usual(const struct scheme *scheme, const struct scheme *variant) MUST_CHECK;

/* Returns a policy that borrows the secrets with which a variant or companion can sign. */
struct scheme_policy renewal_policy(const struct scheme_policy *policy,
                                    const struct scheme *variant);

/* Returns whether the provider's verifiers accept a header with several signatures. */
bool renewal_allows_list(const struct scheme *variant) MUST_CHECK;

/* Returns whether resign_in_body.h renews the signature and its timestamp. The preset must allow
 * it, since another provider's timestamp may be data, such as the time of a payment. And the
 * endpoint's own keys must leave both, and all that is signed, in the body. */
bool renewal_is_in_body(const struct scheme *scheme) MUST_CHECK;

/* Writes the present time in the format of a sample, which may be NULL: seconds, milliseconds or
 * RFC 3339. */
void renewal_format_now(const char *sample, char stamp[RENEWAL_STAMP_MAX]);

/* Returns a number by which a receipt remembers the n-th secret, wherever the configuration lists
 * it later. It differs from the other secrets', and holds about 8 bits of the secret, so that it
 * cannot confirm a guess. */
int renewal_secret_tag(const struct secrets *secrets, int n) MUST_CHECK;
/* Returns the position of the secret with a tag, from 0; -1: it is no longer configured. */
int renewal_find_secret(const struct secrets *secrets, int tag) MUST_CHECK;

/* Reduces a policy from renewal_policy to the secret for an attempt, counted from 1. own: the
 * position of the secret that signed the original, from 0. The route may have changed to another
 * one, so from the third attempt on the secrets take turns. */
void renewal_keep_secret(struct scheme_policy *policy, int own, int attempt);

/* The same with the secret that the record of original.h (may be NULL) names for an element (0
 * without a list), or else the first. An element that has its own secret keeps it. */
void renewal_choose_secret(struct scheme_policy *policy, struct json_object *original,
                           size_t element, int attempt);

#endif
