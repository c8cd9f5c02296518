/* outbox.h: what hookonce outbox shares with hookonce forward. */
#ifndef HOOKONCE_COMMAND_OUTBOX_H
#define HOOKONCE_COMMAND_OUTBOX_H

#include "conf/conf.h"

/* Returns the section of the sink with this name, or NULL. Either argument may be NULL. */
const struct conf_sink *outbox_sink_find(const struct conf *conf, const char *sink);

#endif
