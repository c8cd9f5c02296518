/* Decides whether a command line is about a directory of sites. */
#include "options.h"

#include <string.h>
#include <sys/stat.h>

static bool has_config_option(const struct cmd *cmd)
{
    const struct cmd_option *options[CMD_ALL];

    cmd_options(cmd, options);
    for (int i = 0; i < CMD_ALL; i++) {
        if (options[i] != NULL && strcmp(options[i]->name, "config") == 0)
            return true;
    }
    return false;
}

/* Returns whether the command looks for a configuration although --config is absent. */
static bool reads_default(const struct command *c)
{
    static const char *const replacements[] = {"database", "secret", "print"};

    if ((c->cmd->needs & CMD_CONF) != 0)
        return true;
    if (strcmp(c->cmd->name, "config") == 0 && c->count > 0) /* explains keys */
        return false;
    for (size_t i = 0; i < ARRAY_LEN(replacements); i++) {
        if (options_value(c, replacements[i]) != NULL)
            return false;
    }
    return has_config_option(c->cmd);
}

enum status options_find_directory(struct command *c)
{
    static const struct conf_lookup lookup = {.need = CONF_NO_SECRETS};
    static char found[CONF_PATH_MAX];
    const char *path = options_value(c, "config");
    struct stat st;

    if (path == NULL && reads_default(c)) {
        conf_find(&lookup, found);
        path = found;
    }
    if (path == NULL || stat(path, &st) != 0 || !S_ISDIR(st.st_mode))
        return ST_OK;
    if (c->cmd->run_sites == NULL)
        return cmd_fail(ST_CONF,
                        "%s is a directory, but hookonce %s needs one site's file: use --config "
                        "%s%sSITE.conf",
                        path, c->cmd->name, path, path[strlen(path) - 1] == '/' ? "" : "/");
    if (options_value(c, "database") != NULL)
        return cmd_fail(
            ST_USAGE,
            "--database cannot be used with the directory %s: each site names its own database",
            path);
    c->directory = path;
    return ST_OK;
}
