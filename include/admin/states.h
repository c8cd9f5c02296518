/* states.h: the states of events and messages. A state has a released name, which views, JSON, CSV
 * and metrics use, and a label, which is all that people are shown. Input may use either, or an
 * alias. known is a list of names such as RECEIPT_STATES. */
#ifndef HOOKONCE_STATES_H
#define HOOKONCE_STATES_H

/* The states that were released under another name. C and .sql files use these constants. */
#define STATE_PENDING   "waiting"
#define STATE_RUNNING   "working"
#define STATE_RETRYING  "failing"
#define STATE_DEAD      "resting"
#define STATE_BLOCKED   "behind"
#define STATE_DELIVERED "published"

/* What a retry takes by default. */
#define STATES_FAILED STATE_RETRYING " " STATE_DEAD

enum { STATES_MAX = 128 };

/* Returns the label of a state, and any other text unchanged. name may be NULL. */
const char *states_label(const char *name);

/* Writes the labels of the known states, separated by ", ". Returns out. */
const char *states_labels(const char *known, char out[STATES_MAX]);

/* Converts names, labels and aliases, in any case and separated by commas or spaces, to names
 * separated by spaces. Returns NULL, or the first word of text that is unknown or does not fit. */
const char *states_parse(const char *known, const char *text, char out[STATES_MAX]);

/* Returns the converted text in out, or text itself if it is NULL or invalid. */
const char *states_canonical(const char *known, const char *text, char out[STATES_MAX]);

#endif
