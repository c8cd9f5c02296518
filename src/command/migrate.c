#include "cli/migrate.h"
#include "cli/cmd.h"

enum { MIGRATE_SECONDS = 600 };

enum { SECOND };
static const struct cmd_option options[] = {
    [SECOND] = {"second", NULL, "create an inbox even if another schema has one"},
    {NULL, NULL, NULL},
};

static enum status migrate_run(struct command *c)
{
    /* the sites of a directory may share a database, each with the schema that it names */
    bool shares = c->site != NULL && db_schema(c->db) != NULL;

    db_require_inbox(c->db, false);
    db_require_schema(c->db, false);
    return migrate_tables(c->db, c->cmd, c->value[SECOND] != NULL || shares);
}

const struct cmd cmd_migrate = {
    .name = "migrate",
    .summary = "create or upgrade the database schema",
    .text = "Applies pending migrations in one transaction. Safe to run at any time and from\n"
            "several hosts at once. Large inboxes are then indexed while deliveries continue.",
    .options = options,
    .needs = CMD_URL | CMD_DB,
    .seconds = MIGRATE_SECONDS,
    .run = migrate_run,
    .run_sites = cmd_sites_table,
};
