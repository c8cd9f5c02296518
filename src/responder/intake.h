/* intake.h: turns a request into a verified event: path, length, body, signature, JSON, in this
 * order. Never touches the database. What it allocates belongs to the delivery. */
#ifndef HOOKONCE_INTAKE_H
#define HOOKONCE_INTAKE_H

#include "inbox/delivery.h"

/* Checks a POST. trusted: this process fetched the event from the provider's API, so it has no
 * signature. Sets *stores if there is an event to store. */
enum status intake_delivery(const struct conf *conf, struct delivery *d, bool trusted,
                            bool *stores) MUST_CHECK;

/* Checks a GET or HEAD. ST_OK: it is a provider's challenge; else ST_METHOD. */
enum status intake_challenge(const struct conf *conf, struct delivery *d) MUST_CHECK;

#endif
