/* elements.h: a list whose elements each carry the secret or a signature of their own, as with
 * Microsoft Graph and Adyen. A scheme has one if the place of its signature leads through the first
 * element of an array: "body:value.0.clientState". One element does not vouch for another, so each
 * is verified by itself. The text around the elements is the list's envelope.
 *
 * A struct elements points into the JSON text and the scheme, which must outlive it. */
#ifndef HOOKONCE_ELEMENTS_H
#define HOOKONCE_ELEMENTS_H

#include "provider/scheme.h"

/* Anybody can send elements, and each costs a verification. */
#define ELEMENTS_REJECTED_MAX 1000
/* Bytes of all copies of an envelope, where each element needs one. */
#define ELEMENTS_ENVELOPES_MAX (16 << 20)

struct elements {
    const char *json;  /* the whole text */
    const char *first; /* jsonpath_next finds the others */
    const char *after; /* the text after the last element */
    const char *path;  /* of the secret or signature in an element */
    size_t count;
    size_t envelope; /* bytes */
};

/* What is left of a list after verification. */
struct elements_kept {
    struct buf json;    /* the text without the rejected elements; empty if there were none */
    struct buf secrets; /* a byte for each element: the position of its secret, from 1 */
};

/* Returns the path of the signature inside an element: "token" for "body:items.0.token". NULL if
 * the scheme has no such list. */
const char *elements_signature_path(const struct scheme *scheme) MUST_CHECK;

/* Finds the list in a valid JSON text, which may be NULL. Returns false if the scheme has no such
 * list, or if the text has no elements there. */
bool elements_open(const struct scheme *scheme, const char *json, struct elements *list) MUST_CHECK;

/* Returns whether count copies of an envelope are within ELEMENTS_ENVELOPES_MAX. */
bool elements_envelopes_fit(size_t envelope, size_t count) MUST_CHECK;

/* Appends the envelope with one element in its list. */
void elements_wrap(const struct elements *list, const char *element, struct buf *out);

/* Returns whether, in a scheme without "each", an element in its envelope has the id that it would
 * have at the head of a longer list, and that no other element has. */
bool elements_have_own_ids(const struct scheme *scheme) MUST_CHECK;

/* Calls check for each element. Returns ST_OK if one passed, and sets facts to the first such
 * element's, with the counts. Otherwise, or if more than ELEMENTS_REJECTED_MAX failed, returns the
 * status of the first that failed. elements_kept_release must follow. */
enum status elements_verify(const struct elements *list,
                            enum status (*check)(void *self, const char *element,
                                                 struct scheme_facts *facts),
                            void *self, struct scheme_facts *facts, struct elements_kept *kept);
/* Legal on a zeroed struct. */
void elements_kept_release(struct elements_kept *kept);

#endif
