/* change_events.h: what retry and skip share: select, confirm, change, report. */
#ifndef HOOKONCE_COMMAND_CHANGE_EVENTS_H
#define HOOKONCE_COMMAND_CHANGE_EVENTS_H

#include "admin/events.h"
#include "cli/cmd.h"

/* The first options of both commands. */
enum { ENDPOINT, TYPE, STATE, CAUSE, NOTE, HANDLER_ONLY, SHARED_OPTIONS };

/* Refuses a --state that has one of the states in alone together with another. The action would
 * leave out the events of that state. alone is separated by spaces. */
enum status change_events_check_states(const struct command *c, const char *alone) MUST_CHECK;

/* hint is appended to the message that the options select nothing. */
enum status change_events(struct command *c, enum events_action action,
                          const char *hint) MUST_CHECK;

#endif
