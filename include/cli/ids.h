/* ids.h: the events or messages named on a command line or on standard input. */
#ifndef HOOKONCE_IDS_H
#define HOOKONCE_IDS_H

#include "admin/description.h"
#include "admin/selection.h"
#include "cli/cmd.h"

/* Joins the arguments by newlines; the caller releases ids. The argument - stands for the list on
 * standard input: lines, a table or JSON. ids->data is NULL without arguments, and "" when no id is
 * named. */
enum status ids_read(struct command *c, enum ids_kind kind, struct buf *ids) MUST_CHECK;

/* Reports that the ids name nothing that meets the requirement, or that d's notes exclude all that
 * does. Returns ST_REFUSED. */
enum status ids_none(const struct command *c, const struct description *d, const char *noun,
                     const char *requirement) MUST_CHECK;

/* Returns whether id is a forward's, webhook:EVENT:PROVIDER:ENDPOINT:to:SINK, and then copies
 * EVENT. id may be NULL. event needs room for all of id. */
bool ids_event_of_forward(const char *id, char *event, size_t size) MUST_CHECK;

#endif
