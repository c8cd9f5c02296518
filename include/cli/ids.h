/* ids.h: the events or messages named on a command line or on standard input. */
#ifndef HOOKONCE_IDS_H
#define HOOKONCE_IDS_H

#include "admin/description.h"
#include "admin/selection.h"
#include "cli/cmd.h"

enum { IDS_FORWARD_MAX = 2048 }; /* bytes; more than any forward's id has */

struct ids {
    struct buf lines;  /* an id on each; data is NULL without arguments, and "" if none is named */
    struct buf scopes; /* a line for each id, as selection_resolve_scopes describes */
    bool scoped;       /* some row may have named its event's endpoint, or its message's sink */
    bool has_others;   /* some id is not from a row that shows a dead letter */
    char sink[CONF_ENDPOINT_MAX + 1]; /* holds the result of ids_choose_sink */
};

/* Reads the arguments. The argument - stands for the list on standard input: lines, a table or
 * JSON. ids_release must follow. */
enum status ids_read(struct command *c, enum ids_kind kind, struct ids *ids);
void ids_release(struct ids *ids);

/* Finds the endpoints that a list of events has named. *named is then the value SCOPES_ROWS, which
 * *rows owns, or NULL if the list has named none. */
enum status ids_find_endpoints(const struct command *c, const struct ids *ids,
                               struct db_rows **rows, const char **named);

/* Keeps an action on messages to the sink that their rows name. With a *sink, removes the rows of
 * other sinks. Otherwise sets it to that of the rows, or reports that they differ. */
enum status ids_choose_sink(const struct command *c, struct ids *ids, const char **sink);

/* Reports that the ids name nothing that meets the requirement, or that d's notes exclude all that
 * does. Returns ST_REFUSED. */
enum status ids_none(const struct command *c, const struct description *d, const char *noun,
                     const char *requirement);

/* Returns whether id is a forward's, webhook:EVENT:PROVIDER:ENDPOINT:to:SINK, and then copies
 * EVENT. id may be NULL. event needs room for all of id. */
bool ids_event_of_forward(const char *id, char *event, size_t size) MUST_CHECK;

#endif
