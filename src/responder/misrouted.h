/* misrouted.h: tells a provider's delivery to a wrong path from a stranger's request. */
#ifndef HOOKONCE_MISROUTED_H
#define HOOKONCE_MISROUTED_H

#include "inbox/delivery.h"

/* For a POST whose path has no endpoint: reads the body, and sets d->meant_for and d->test. The
 * work is bounded, and uses neither the network nor the database. */
void misrouted_identify(const struct conf *conf, struct delivery *d);

#endif
