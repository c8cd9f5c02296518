/* hookonce check-route: tests whether an application's route applies a forward exactly once. */
#include "checks.h"
#include "command/send/overrides.h"

enum { URL, COUNT, SECRET, ENDPOINT, ID, SET, EVENT, SINK };
static const struct cmd_option options[] = {
    [URL] = {"url", "URL", "the route, on a development or staging server"},
    [COUNT] = {"count", "COMMAND", "shell command that prints a count or a balance"},
    [SECRET] = {"secret", "SECRET", "value, env:NAME or file:PATH (default: the endpoint's)"},
    [ENDPOINT] = {"endpoint", "NAME", "endpoint to sign for (default: the provider's first)"},
    [ID] = {"id", "ID", "id of the first sample event (default: new)"},
    [SET] = OVERRIDES_OPTION,
    [EVENT] = {"event", "ID", "send this stored event instead of samples"},
    [SINK] = {"sink", "NAME", "with --event: use this forward's URL, secret and headers",
              .newer = "forward"},
    {0},
};

static enum status check_route_check(struct command *c)
{
    if (c->value[EVENT] == NULL && c->count != 2)
        return cmd_fail(ST_USAGE, "check-route needs a provider and an event type, or --event: see "
                                  "hookonce check-route --help");
    if (c->value[EVENT] != NULL && c->count > 0)
        return cmd_fail(ST_USAGE, "check-route takes either a provider and a type, or --event");
    if (c->value[EVENT] != NULL &&
        (c->value[SECRET] != NULL || c->value[ID] != NULL || c->value[SET] != NULL))
        return cmd_fail(ST_USAGE,
                        "--secret, --id and --set apply only to samples: omit them with --event");
    if (c->value[EVENT] == NULL && c->value[SINK] != NULL)
        return cmd_fail(ST_USAGE, "--forward needs --event ID");
    if (c->value[URL] == NULL && c->value[SINK] == NULL)
        return cmd_fail(ST_USAGE, "check-route needs the route: use --url URL");
    return ST_OK;
}

static enum status check_route_run(struct command *c)
{
    const struct route_options given = {.stored = {.event_id = c->value[EVENT],
                                                   .url = c->value[URL],
                                                   .endpoint = c->value[ENDPOINT],
                                                   .sink = c->value[SINK]},
                                        .provider = c->count > 0 ? c->args[0] : NULL,
                                        .type = c->count > 1 ? c->args[1] : NULL,
                                        .secret = c->value[SECRET],
                                        .id = c->value[ID],
                                        .overrides = &c->repeated};
    struct counter counter = {.command = c->value[COUNT]};
    SCOPED(route) route = {0};
    long double before = 0;
    enum status status;

    TRY(route_open(c, &given, &route));
    if (!cmd_confirmed(c, CHECKS_COUNT, "check",
                       "call the route and change its data, so it must not be in production",
                       &status))
        return status;
    if (counter.command != NULL)
        TRY(counter_read(&counter, &before));
    TRY(live_route_record(c, &route.stored.live, false));
    return checks_run(&route, counter.command != NULL ? &counter : NULL);
}

const struct cmd cmd_check_route = {
    .name = "check-route",
    .args = "[PROVIDER TYPE]",
    .summary = "test how an application's route handles keys and retries",
    .text = "Tries a bad signature, a forged key, a forced rollback, an ignored type, the event,\n"
            "its duplicate, a concurrent pair, two events at once, two customers at once and a\n"
            "burst. The route really runs, so use a development server. Only --count shows\n"
            "whether the effect is protected. Exits with 0 if all checks hold.",
    .options = options,
    .needs = CMD_CONFIG | CMD_YES,
    .check = check_route_check,
    .run = check_route_run,
};
