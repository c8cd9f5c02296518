/* stored.h: repeats a stored event as a dispatcher would forward it, for the commands send and
 * check-route. The event is in the inbox or in an export. Only reads from the database, and reports
 * failures on stderr. */
#ifndef HOOKONCE_SEND_STORED_H
#define HOOKONCE_SEND_STORED_H

#include "cli/cmd.h"
#include "live_route.h"
#include "signed_call.h"
#include "signer.h"
#include "trial_key.h"

struct stored_options {
    const char *event_id;
    const char *url;      /* NULL: the sink's */
    const char *endpoint; /* NULL: the one that has the event */
    const char *sink;     /* whose signature and headers are added; may be NULL */
};

/* Points into the command's configuration. */
struct stored {
    struct db *db;
    const struct stored_event *exported; /* NULL: the event is in db */
    const char *id;
    struct conf_sink target;
    struct secrets key_secrets; /* as from forward_key_secrets */
    struct live_route live;
    const char *address; /* as for web_new_local */
};

/* Opens c->conf and c->db, and finds the event's endpoint. ST_REFUSED: there is no such event. */
enum status stored_open(struct command *c, const struct stored_options *options,
                        struct stored *out);

/* Prepares an exported event for a URL, which is a route's or else that of the signer's endpoint.
 * out borrows all arguments. */
void stored_from_export(const struct stored_event *event, const struct signer *signer,
                        const char *url, bool to_route, struct stored *out);

/* Posts the request, and prints the response, followed by what. ST_REFUSED: the response is not a
 * success. */
enum status stored_post(const struct stored *stored, const struct signed_call *request,
                        const struct trial_key *trial, const char *what);

/* Builds the request, and sets trial->key. forged: its signatures are invalid, except the key's.
 * The caller releases out in any case. */
enum status stored_request(const struct stored *stored, struct trial_key *trial, bool forged,
                           struct signed_call *out);

#endif
