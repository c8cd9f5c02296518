/* Describes a command line for the audit log. */
#include "cli/cmd.h"

#include <pwd.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

/* Finds the user's name: the web server's login, the user who ran sudo, or the process's user. */
static void name_person(char out[ACTOR_NAME_MAX])
{
    const char *name = getenv("GATEWAY_INTERFACE") != NULL ? getenv("REMOTE_USER") : NULL;
    const struct passwd *user;

    if (name == NULL)
        name = getenv("SUDO_USER");
    if (name == NULL) {
        user = getpwuid(getuid());
        name = user != NULL ? user->pw_name : NULL;
    }
    if (name != NULL)
        snprintf(out, ACTOR_NAME_MAX, "%s", name);
    else
        snprintf(out, ACTOR_NAME_MAX, "uid %d", (int)getuid());
}

/* Returns whether an option is recorded in the audit log. The command's own options are, except
 * --note, which has its own column. Of the common options, only --since and --until are. */
static bool option_is_logged(const struct cmd_option *o, int place)
{
    return place < CMD_OPTIONS_MAX ? strcmp(o->name, "note") != 0 : o->kind == CMD_MOMENT;
}

static void append_option(struct command *c, const struct cmd_option *o, const char *value)
{
    for (int i = 0; o->repeatable && i < c->repeated.count - 1; i++)
        actor_append(&c->actor, o->name, c->repeated.of[i]);
    actor_append(&c->actor, o->name, o->arg != NULL ? value : NULL);
}

struct actor *cmd_actor(struct command *c, const char *note)
{
    const struct cmd_option *options[CMD_ALL];

    c->actor.truncated = false;
    snprintf(c->actor.command, sizeof(c->actor.command), "%s", c->cmd->name);
    for (int i = 0; i < c->count; i++)
        actor_append(&c->actor, NULL, c->args[i]);
    cmd_options(c->cmd, options);
    for (int i = 0; i < CMD_ALL; i++) {
        if (c->value[i] != NULL && option_is_logged(options[i], i))
            append_option(c, options[i], c->value[i]);
    }
    name_person(c->actor.name);
    c->actor.note = note;
    c->actor.conf = c->url == NULL ? c->conf : NULL;
    return &c->actor;
}
