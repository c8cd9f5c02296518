/* privileges.h: the privileges of each role. One table feeds db/roles.sql (make roles), hookonce
 * setup and hookonce doctor. Sessions as in db.h. */
#ifndef HOOKONCE_ADMIN_PRIVILEGES_H
#define HOOKONCE_ADMIN_PRIVILEGES_H

#include "common/buf.h"
#include "postgres/db.h"

enum role {
    ROLE_RESPONDER = 1 << 0,
    ROLE_OPERATOR = 1 << 1, /* "role" in db/roles.sql */
    ROLE_PURGE = 1 << 2,
    ROLE_MONITOR = 1 << 3,
    ROLE_APP = 1 << 4,
};

struct privilege {
    const char *kind; /* TABLE, SEQUENCE or FUNCTION; NULL: end of the table */
    const char *object;
    const char *action;
    unsigned roles;
    const char *columns; /* separated by ", "; NULL: the whole object */
};

/* The rows of one object are adjacent. */
extern const struct privilege privileges[];

/* Appends the GRANT statements for a set of roles. grantee: a quoted name. */
void privileges_write(unsigned roles, const char *grantee, struct buf *sql);

/* Finds out whether a role has been given any of the sets, itself or by a membership. */
enum status privileges_has_any(struct db *db, const char *name, bool *has_any);
/* Grants the services' role its privileges, and sets *is_first if it had none. A role that has been
 * given some of the sets gets no other: the administrator may have separated the roles. Granting
 * its own again restores what a dropped object has lost. The session must be the table owner's. */
enum status privileges_renew(struct db *db, const char *name, bool *is_first);
/* Takes the privileges on the objects of those sets from a role, in one transaction. Its other
 * privileges stay, because it may be an application's role too. */
enum status privileges_revoke(struct db *db, const char *name);

/* Columns of privileges_missing. */
enum { MISSING_PRIVILEGES /* separated by commas */, MISSING_ROLE };
/* Finds the privileges of a role that the session lacks on existing objects. With a user, finds
 * those that this database user lacks. *rows is NULL, or has one
 * row, which the caller frees. */
enum status privileges_missing(struct db *db, enum role role, const char *user,
                               struct db_rows **rows);

#endif
