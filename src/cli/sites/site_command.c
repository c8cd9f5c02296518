/* Runs an ordinary command once for each site. */
#include "cli/cmd.h"
#include "common/stop.h"

enum { SPARE = 16 }; /* fewer than usual: these commands can load a server for minutes */

static enum status run_site(void *command, const struct site_turn *turn, struct site_result *result)
{
    struct command *c = command;

    c->config = turn->path;
    c->site = result;
    return cmd_execute(c);
}

enum status cmd_each_site(struct command *c, enum status (*print)(const struct command *c,
                                                                  const struct site_list *list))
{
    const struct site_plan plan = {.directory = c->directory,
                                   .jobs = SITES_JOBS,
                                   .spare = SPARE,
                                   .until_ms = INT64_MAX,
                                   .start_ms = SITE_START_MS,
                                   .run = run_site,
                                   .self = c};
    SCOPED(site_list) list = {0};

    TRY(sites_run(&plan, &list));
    TRY(print(c, &list));
    if (stop_requested())
        return cmd_fail(ST_REFUSED, "interrupted: run it again to continue");
    return ST_OK;
}

static enum status print_table(const struct command *c UNUSED, const struct site_list *list)
{
    return sites_print_table(list);
}

enum status cmd_sites_table(struct command *c)
{
    return cmd_each_site(c, print_table);
}
