/* audit.h: the audit log. A change and its entry are committed in one transaction. */
#ifndef HOOKONCE_ADMIN_AUDIT_H
#define HOOKONCE_ADMIN_AUDIT_H

#include "admin/view.h"
#include "conf/conf.h"
#include "postgres/db.h"

#define ACTOR_NAME_MAX    256
#define ACTOR_COMMAND_MAX 4096

/* Who makes a change, and why. */
struct actor {
    char name[ACTOR_NAME_MAX];
    char command[ACTOR_COMMAND_MAX]; /* the change as a command line: "retry --endpoint shop" */
    const char *note;                /* may be NULL */
    const struct conf *conf;         /* of the changed database, for admin/kept.h; may be NULL */
    int64_t at;                      /* when a change was made, in seconds since 1970; 0: now */
    bool unlogged;                   /* set when the role lacked the privilege to write the entry */
    bool truncated;                  /* command was too long, and ends in "..." */
};

/* Appends "--option value" to the command, quoted for a shell. One of the two may be NULL. */
void actor_append(struct actor *actor, const char *option, const char *value);

/* Opens the transaction of a change. The history of each receipt that it changes says "VERB by
 * NAME: NOTE". audit_end must follow ST_OK. */
enum status audit_begin(struct db *db, const struct actor *actor, const char *verb);
/* Changes the verb for the rest of that transaction. */
enum status audit_describe(struct db *db, const struct actor *actor, const char *verb);
/* Until the next audit_describe, changed receipts get no history entry. */
enum status audit_omit_history(struct db *db);
/* After ST_OK logs the number of changed rows, unless it is 0, commits, and wakes the daemons,
 * for which the change may have left work. After a failure rolls back. */
enum status audit_end(struct db *db, struct actor *actor, enum status status,
                      const int64_t *changed);
/* Logs a change that other transactions have made, even if it changed no rows. */
enum status audit_record(struct db *db, struct actor *actor, int64_t changed);
/* Logs an action on an event that changes no row, and adds "VERB by NAME" to the event's history.
 */
enum status audit_record_event(struct db *db, struct actor *actor, const char *verb,
                               const char *provider, const char *endpoint, const char *event_id);

struct audit_filter {
    const char *period; /* a tstzrange; NULL: any time */
    const char *who;    /* NULL: anybody */
    int limit, offset;
};

extern const struct view audit_view;
/* Lists entries, newest first. The caller frees the rows. */
enum status audit_list(struct db *db, const struct audit_filter *filter, struct db_rows **rows);

#endif
