/* generated.h: the line that a generated configuration gets although it is not the default.
 * The default cannot change, because an existing site would lose its ledger.
 * The archive's home.conf has the same line. Owns nothing; all texts are constants. */
#ifndef HOOKONCE_CONF_GENERATED_H
#define HOOKONCE_CONF_GENERATED_H

#include "conf/preset.h"

/* Returns the line for a new endpoint that forwards, or "". Not for one that has had a ledger. */
const char *generated_for_forward(const struct preset *preset);

#endif
