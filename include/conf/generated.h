/* generated.h: the lines that a generated configuration gets although they are not the defaults.
 * The defaults cannot change, because an existing site would lose its ledger or its old records.
 * The archive's home.conf has the same lines. Owns nothing; all texts are constants. */
#ifndef HOOKONCE_CONF_GENERATED_H
#define HOOKONCE_CONF_GENERATED_H

#include "conf/preset.h"

/* For a new file. Sent messages and resolved reviews may contain personal data. */
#define GENERATED_RETENTION "keep_messages = 30d\nkeep_reviews = 90d\n"

/* Returns the lines for a new endpoint that forwards, which may be "". */
const char *generated_for_forward(const struct preset *preset);

#endif
