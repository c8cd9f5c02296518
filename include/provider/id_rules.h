/* id_rules.h: properties of a scheme's rules for event ids (the keys "id" and "previous_id"). When
 * the rules change between releases, an event's previous id may match the receipt of a different
 * event; the comparisons here tell the two cases apart. Owns nothing. */
#ifndef HOOKONCE_ID_RULES_H
#define HOOKONCE_ID_RULES_H

#include "common/jsondoc.h"
#include "provider/scheme.h"

/* Returns whether every request of a type (NULL: of any type) may get a new, random id. */
bool id_per_request(const struct scheme *scheme, const char *type) MUST_CHECK;
/* Returns whether the signature covers the body and the id, so that a replay is a duplicate. */
bool id_stops_replay(const struct scheme *scheme) MUST_CHECK;
/* Returns whether a payload has the provider's unique id, in a scheme that otherwise falls back on
 * a digest. */
bool id_needs_no_fallback(const struct scheme *scheme, const char *type,
                          const char *payload) MUST_CHECK;
/* Returns whether the previous id of a type came from headers alone, and so identified one
 * request. */
bool id_named_request(const struct scheme *scheme, const char *type) MUST_CHECK;
/* Returns whether a header tells apart events of a type that had one digest in the former scheme.
 * An equal payload then proves a redelivery only while the provider retries. */
bool id_splits_digest(const struct scheme *scheme, const char *type) MUST_CHECK;
/* Returns whether a payload's id comes from its members alone, whatever its headers and its exact
 * bytes are. */
bool id_follows_from_members(const struct scheme *scheme, const char *type,
                             const char *payload) MUST_CHECK;
/* Returns whether an id contains a digest that one of the scheme's rules makes of the body. */
bool id_is_digest(const struct scheme *scheme, const char *id) MUST_CHECK;
/* Writes the members that name a payload's object, each on a line. Returns false if it has none. */
bool id_read_object(const struct scheme *scheme, const char *type, const char *payload,
                    struct buf *out) MUST_CHECK;
/* Returns whether the recipient is appended to the id that one of scheme->id gives. A digest
 * covers it already, and an endpoint's own rule decides alone. */
bool id_takes_recipient(const struct scheme *scheme, const struct scheme_place *rule) MUST_CHECK;
/* Appends a colon and a payload's recipient (preset.h). Returns false, and appends nothing, if it
 * names none. doc is optional, as in place.h. */
bool id_add_recipient(const struct scheme *scheme, const char *payload, const struct jsondoc *doc,
                      struct buf *id);
/* If id ends in a payload's recipient, writes the part before that, which the copies share, and
 * returns true. An earlier release may have stored one of them under it. id may be NULL. */
bool id_without_recipient(const struct scheme *scheme, const char *payload,
                          const struct jsondoc *doc, const char *id, struct buf *out);
/* Sets *same to whether the current id rules would give a payload and a stored payload the same id.
 * Both must have been printed by PostgreSQL, so that their members are in the same order.
 * ST_NOMEM. */
enum status id_same_event(const struct scheme *scheme, const char *type, const char *payload,
                          const char *stored, bool *same);
/* Appends the id that the rule "content" gives a whole body's payload. */
void id_digest_content(const struct scheme *scheme, const char *payload, struct buf *out);
/* Appends the id of a whole body's payload if the rule for its type is "content", and otherwise
 * nothing. */
void id_of_content(const struct scheme *scheme, const char *type, const char *payload,
                   struct buf *out);
/* Writes the id that a scheme's previous_id gives a whole body's payload, if that consists of
 * members, and otherwise nothing. The rules must have no constants. */
void id_of_previous_members(const struct scheme *scheme, const char *type, const char *payload,
                            struct buf *out);

enum id_match { ID_SAME, ID_DIFFERENT, ID_AMBIGUOUS };

/* Decides whether a payload is the event of a purged receipt that is stored under its previous id.
 * other_digest: the receipt has a payload digest, and it differs from this payload's. ST_NOMEM. */
enum status id_match_purged(const struct scheme *scheme, const char *type, const char *payload,
                            bool other_digest, enum id_match *match);

#endif
