/* observe.h: notes the response time of a verified delivery, or a sample of a rejected request. */
#ifndef HOOKONCE_OBSERVE_H
#define HOOKONCE_OBSERVE_H

#include "inbox/delivery.h"
#include "stats/response_counts.h"

/* Call it when the reply is complete. conf may be NULL. */
void observe_response(const struct delivery *d, const struct conf *conf,
                      struct response_counts *counts);

#endif
