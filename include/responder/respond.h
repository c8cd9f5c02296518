/* respond.h: one request in, one reply and one log line out. Checks a delivery in order (method,
 * path, length, body, signature, JSON) before anything is done; no delivery touches the database
 * before its signature holds. A bad configuration or a database that is down gets an answer and
 * never ends the process. */
#ifndef HOOKONCE_RESPOND_H
#define HOOKONCE_RESPOND_H

#include "common/compiler.h"
#include "http/http.h"

struct responder;
struct site;

/* Returns NULL without memory. Reads no configuration yet: mod_fcgid's SetEnv comes with the first
 * request. */
struct responder *responder_new(void) MUST_CHECK;
void responder_free(struct responder *rx);
/* Has the process confined (confine.h) once a configuration is read that allows it. */
void responder_confine(struct responder *rx);

/* Functions for struct http_handler; self is a struct responder. */
void *responder_take(void *self, struct http_request *request, struct http_reply *reply);
void responder_store(void *self, void *const *taken, int count);
bool responder_finish(void *self, void *taken, bool waits);
bool responder_has_room(void *self);
bool responder_joins(void *self, const struct http_request *request);

/* Takes, stores and answers one request. Never spools: ST_OK means committed. */
void responder_handle(struct responder *rx, struct http_request *request, struct http_reply *reply);
/* Likewise, without a signature, for an event that this process fetched from the provider's API. */
void responder_recover(struct responder *rx, struct http_request *request,
                       struct http_reply *reply);

/* Returns the site of the last request; NULL: none. */
const struct site *responder_site(const struct responder *rx);

/* Frees the memory that a large body took; call after the answers have left. Returns a site that
 * requests have named since the last call that returned it; NULL: no more. */
struct site *responder_after(struct responder *rx);

/* Writes the counted answers that are due, and replays spools: idle of struct http_handler. */
int responder_idle(void *self, bool kept);
/* Writes the rest of the counted answers, before the process ends. */
void responder_end(struct responder *rx);

#endif
