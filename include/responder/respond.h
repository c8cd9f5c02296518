/* respond.h: the responder, which turns each request into one response and one log line.
 *
 * No request reaches the database before its signature is verified, and none gets a 2xx response
 * before it is committed or flushed to the spool. An invalid configuration or a database that is
 * down causes an error response, and never ends the process. A responder owns its sites and their
 * database sessions (sites.h). No transaction is open between two calls. */
#ifndef HOOKONCE_RESPOND_H
#define HOOKONCE_RESPOND_H

#include "common/compiler.h"
#include "http/http.h"

struct responder;
struct site;

/* Returns NULL without memory. Reads no configuration yet: mod_fcgid's SetEnv comes with the first
 * request. */
struct responder *responder_new(void) MUST_CHECK;
void responder_free(struct responder *responder);
SCOPED_POINTER(responder, responder_free);
/* Sandboxes the process (confine.h) as soon as it has read a configuration that allows this. */
void responder_confine(struct responder *responder);

/* The members of struct http_handler, which describes them. self is a struct responder. */
void *responder_take(void *self, struct http_request *request, struct http_reply *reply);
bool responder_has_room(void *self);
bool responder_joins(void *self, const struct http_request *request);
void responder_store(void *self, void *const *taken, int count);
bool responder_finish(void *self, void *taken, bool may_block);
int responder_idle(void *self, bool supervised);
int responder_defer_ms(void *self);
extern const struct http_assistants responder_assistants;

/* Serves one request without a web server. Never spools, so ST_OK in the reply means committed. */
void responder_handle(struct responder *responder, struct http_request *request,
                      struct http_reply *reply);
/* Likewise, but checks no signature: for an event that this process has fetched from the provider's
 * API. arrived_us: when the event would have arrived, as for request_note_arrival; 0: unknown. */
void responder_recover(struct responder *responder, struct http_request *request,
                       int64_t arrived_us, struct http_reply *reply);

/* Returns the site of the last request; NULL: none. */
const struct site *responder_site(const struct responder *responder);

/* Call this after the responses are sent, until it returns NULL. Returns each site that has had a
 * request since, and hands the memory of a large body back to the system. */
struct site *responder_after(struct responder *responder);

/* Writes the remaining response counts, before the process exits. */
void responder_end(struct responder *responder);

#endif
