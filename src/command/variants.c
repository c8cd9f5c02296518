#include "admin/variants.h"
#include "admin/view.h"
#include "cli/print.h"
#include "variant_apply.h"

#include <stdlib.h>

enum { ENDPOINT, ALL };
static const struct cmd_option options[] = {
    [ENDPOINT] = {"endpoint", "NAME", "only this endpoint"},
    [ALL] = {"all", NULL, "include variants that need no review"},
    {0},
};

static enum status list_run(struct command *c)
{
    const struct variant_filter filter = {c->value[ENDPOINT], c->value[ALL] != NULL, c->limit,
                                          c->offset};
    struct view view = variants_view;
    struct db_rows *rows = NULL;
    enum status status = variants_list(c->db, &filter, &rows);

    view.none = filter.all ? "no variants" : "no pending variants";
    if (status == ST_OK)
        view_print(c, &view, rows);
    db_rows_free(rows);
    return status;
}

enum { FORCE, NOTE };
static const struct cmd_option apply_options[] = {
    [FORCE] = {"force", NULL, "apply even a redelivery or undecodable text"},
    [NOTE] = {"note", "TEXT", "the reason, for the audit log"},
    {0},
};

static enum status apply_check(struct command *c)
{
    long id;

    if (c->count != 1)
        return cmd_fail(ST_USAGE, "usage: hookonce variants apply ID");
    return cmd_number(c->args[0], "apply", 1, INT64_MAX, &id);
}

static enum status apply_run(struct command *c)
{
    return variant_apply(c, strtoll(c->args[0], NULL, 10), c->value[FORCE] != NULL, c->value[NOTE]);
}

static const struct cmd variants_apply = {
    .name = "variants apply",
    .args = "ID",
    .summary = "process a variant as a separate event",
    .options = apply_options,
    .needs = CMD_CONFIG | CMD_URL | CMD_DB | CMD_YES | CMD_DRY,
    .seconds = 300,
    .check = apply_check,
    .run = apply_run,
};

const struct cmd cmd_variants = {
    .name = "variants",
    .summary = "list or apply bodies that reused another event's key",
    .text = "A duplicate with a different body is kept as a variant and never applied\n"
            "automatically. hookonce show EVENT prints the difference. apply runs a variant\n"
            "as a separate event; resolving a review dismisses its variants.",
    .options = options,
    .subcommands = (const struct cmd *const[]){&variants_apply, NULL},
    .needs = CMD_URL | CMD_DB | CMD_PAGES | CMD_JSON,
    .seconds = 300,
    .run = list_run,
};
