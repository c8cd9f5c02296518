/* migrate.h: runs the migrations and explains failures, for hookonce migrate and setup. */
#ifndef HOOKONCE_MIGRATE_H
#define HOOKONCE_MIGRATE_H

#include "cli/cmd.h"
#include "outbox/restore.h"
#include <stdbool.h>

#define MIGRATE_SECONDS 600

struct migrate_options {
    bool second;            /* create an inbox even if another schema has one */
    bool recreate;          /* create lost tables empty, even if other tables have data */
    enum restore_kind copy; /* what the operator says about the database's origin */
    const char *endpoints;  /* from restore_endpoints; NULL: the configuration is unknown */
    bool pauses;            /* pause every forward and sink of that copy */
    const char *sinks;      /* from restore_sinks; may be NULL */
};

/* Repairs the schema, applies the missing migrations, and prints what it did. Reports failures. cmd
 * is the command for the audit log. */
enum status migrate_tables(struct db *db, const struct cmd *cmd, struct migrate_options options);

#endif
