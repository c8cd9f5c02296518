/* migrate.h: runs the migrations and explains failures, for hookonce migrate and setup. */
#ifndef HOOKONCE_MIGRATE_H
#define HOOKONCE_MIGRATE_H

#include "cli/cmd.h"
#include <stdbool.h>

/* Applies the missing migrations and prints how many. Refuses where another schema has an inbox,
 * unless second is true. Reports failures. cmd is the command for the audit log. */
enum status migrate_tables(struct db *db, const struct cmd *cmd, bool second) MUST_CHECK;

#endif
