#include "cli/migrate.h"
#include "cli/cmd.h"

enum { SECOND, RECREATE, RESTORED, PAUSE, MOVED };
static const struct cmd_option options[] = {
    [SECOND] = {"second", NULL, "create an inbox even if another schema has one"},
    [RECREATE] = {"recreate", NULL, "create lost tables empty, although others have data"},
    [RESTORED] = {"restored", NULL, "the database is from a backup, or was rebuilt"},
    [PAUSE] = {"pause", NULL, "with --restored: pause every forward and sink"},
    [MOVED] = {"moved", NULL, "the database is a complete copy of the previous one"},
    {NULL, NULL, NULL},
};

static enum status migrate_check(struct command *c)
{
    if (c->value[RESTORED] != NULL && c->value[MOVED] != NULL)
        return cmd_fail(ST_USAGE, "give either --restored or --moved");
    if (c->value[PAUSE] != NULL && c->value[RESTORED] == NULL)
        return cmd_fail(ST_USAGE, "--pause needs --restored");
    return ST_OK;
}

static enum restore_kind kind_of_copy(const struct command *c)
{
    if (c->value[RESTORED] != NULL)
        return RESTORE_FROM_BACKUP;
    return c->value[MOVED] != NULL ? RESTORE_WHOLE : RESTORE_UNKNOWN;
}

static enum status migrate_run(struct command *c)
{
    char endpoints[RESTORE_ENDPOINTS_MAX], sinks[RESTORE_SINKS_MAX];
    /* the sites of a directory may share a database, each with the schema that it names */
    bool shares = c->site != NULL && db_schema(c->db) != NULL;
    const struct migrate_options wanted = {
        .second = c->value[SECOND] != NULL || shares,
        .recreate = c->value[RECREATE] != NULL,
        .copy = kind_of_copy(c),
        .endpoints = c->conf != NULL ? restore_endpoints(c->conf, endpoints) : NULL,
        .pauses = c->value[PAUSE] != NULL,
        .sinks = restore_sinks(c->conf, sinks)};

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
    .check = migrate_check,
    .run = migrate_run,
    .run_sites = cmd_sites_table,
};
