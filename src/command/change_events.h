/* change_events.h: what retry and skip share: select, confirm, change, report. */
#ifndef HOOKONCE_COMMAND_CHANGE_EVENTS_H
#define HOOKONCE_COMMAND_CHANGE_EVENTS_H

#include "admin/events.h"
#include "cli/cmd.h"

/* The first options of both commands. */
enum { ENDPOINT, TYPE, STATE, CAUSE, NOTE, HANDLER_ONLY, SHARED_OPTIONS };

/* hint is appended to the message that the options select nothing. */
enum status change_events(struct command *c, enum events_action action,
                          const char *hint) MUST_CHECK;

#endif
