/* change_events.h: what retry and skip share: select, confirm, change, report. */
#ifndef HOOKONCE_COMMAND_CHANGE_EVENTS_H
#define HOOKONCE_COMMAND_CHANGE_EVENTS_H

#include "filter_options.h"

/* The options of both commands that follow the filters. */
enum { NOTE = FILTER_OPTION_COUNT, HANDLER_ONLY, SHARED_OPTIONS };
#define ACTION_STATE_HELP "only these states (default: retrying, dead-lettered)"

/* Validates the filters. Also refuses a --state that has one of the states in alone together with
 * another, because the action would leave out the events of that state. alone is separated by
 * spaces. */
enum status change_events_check(struct command *c, const char *alone);

/* hint is appended to the message that the options select nothing. */
enum status change_events(struct command *c, enum events_action action, const char *hint);

#endif
