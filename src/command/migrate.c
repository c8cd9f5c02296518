#include "cli/migrate.h"
#include "cli/cmd.h"

enum { SECOND, RECREATE, RESTORED };
static const struct cmd_option options[] = {
    [SECOND] = {"second", NULL, "create an inbox even if another schema has one"},
    [RECREATE] = {"recreate", NULL, "create lost tables empty, although others have data"},
    [RESTORED] = {"restored", NULL, "the database was restored or rebuilt: never reuse an id"},
    {NULL, NULL, NULL},
};

static enum status migrate_run(struct command *c)
{
    /* the sites of a directory may share a database, each with the schema that it names */
    bool shares = c->site != NULL && db_schema(c->db) != NULL;
    const struct migrate_options wanted = {.second = c->value[SECOND] != NULL || shares,
                                           .recreate = c->value[RECREATE] != NULL,
                                           .restored = c->value[RESTORED] != NULL};

    db_require_inbox(c->db, false);
    db_require_schema(c->db, false);
    return migrate_tables(c->db, c->cmd, wanted);
}

const struct cmd cmd_migrate = {
    .name = "migrate",
    .summary = "create, upgrade or repair the database schema",
    .text = "Restores missing or replaced objects and applies pending migrations, in one\n"
            "transaction. Safe to run at any time and from several hosts at once. Large\n"
            "inboxes are then indexed while deliveries continue.",
    .options = options,
    .needs = CMD_URL | CMD_DB,
    .seconds = MIGRATE_SECONDS,
    .run = migrate_run,
    .run_sites = cmd_sites_table,
};
