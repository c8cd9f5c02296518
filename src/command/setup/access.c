/* Checks that the services can connect to the database as root's setup does. They run as another
 * user, in another directory, so they may lack a certificate or a password file that root has. */
#include "setup.h"

#include "cli/cmd.h"
#include "common/clock.h"
#include "postgres/db_place.h"
#include "service.h"

#include <pwd.h>
#include <stdio.h>
#include <string.h>
#include <sys/wait.h>
#include <unistd.h>

enum { SECONDS = 60 };

static bool is_not_absolute(const char *path)
{
    return path[0] != '/';
}

/* The units have ProtectHome, which hides these directories whatever their modes. */
static bool is_hidden_from_units(const char *path)
{
    static const char *const hidden[] = {"/home/", "/root/", "/run/user/"};

    for (size_t i = 0; i < ARRAY_LEN(hidden); i++) {
        if (strncmp(path, hidden[i], strlen(hidden[i])) == 0)
            return true;
    }
    return false;
}

static enum status reject_file(const struct db_place_file *file, const char *why)
{
    const char *slash = strrchr(file->path, '/');
    const char *name = slash != NULL ? slash + 1 : file->path;

    name += name[0] == '.';
    return cmd_fail(ST_CONF,
                    "the services would not find %s=%s, because %s: copy it to /etc/hookonce.%s, "
                    "and write %s=/etc/hookonce.%s",
                    file->keyword, file->path, why, name, file->keyword, name);
}

enum status setup_check_paths(const struct setup *s)
{
    struct db_place_file file;

    if (!s->root)
        return ST_OK;
    if (db_place_find_file(s->database, is_not_absolute, &file))
        return reject_file(&file, "they run as another user, in another directory");
    if (!s->named && service_has_systemd() &&
        db_place_find_file(s->database, is_hidden_from_units, &file))
        return reject_file(&file, "systemd hides home directories from them");
    return ST_OK;
}

/* Changes the process's user for good. Reports failures. */
static enum status connect_as_user(const struct setup *s)
{
    SCOPED(db) *db = db_new(s->database);
    enum status status;

    if (db == NULL || !user_become(s->user) || chdir("/") != 0)
        return cmd_fail(ST_INTERNAL, "could not test the connection as the user %s", s->user);
    db_require_schema(db, false);
    db_until(db, clock_ms() + SECONDS * 1000);
    status = db_ready(db);
    if (status != ST_OK)
        return cmd_fail(status,
                        "root can connect to the database, but the services' user %s cannot: %s\n"
                        "Copy the connection's files into /etc, make %s their owner, and name them "
                        "in the connection string, as in sslrootcert=/etc/hookonce.ca.pem or "
                        "passfile=/etc/hookonce.pgpass",
                        s->user, db_error(db), s->user);
    return ST_OK;
}

enum status setup_check_access(const struct setup *s)
{
    pid_t pid;
    int code;

    if (!s->root || getpwnam(s->user) == NULL) /* a dry run has not created the user */
        return ST_OK;
    fflush(stdout);
    pid = fork();
    if (pid == 0)
        _exit((int)connect_as_user(s));
    if (pid < 0 || waitpid(pid, &code, 0) != pid || !WIFEXITED(code))
        return cmd_fail(ST_INTERNAL, "could not test the connection as the user %s", s->user);
    return (enum status)WEXITSTATUS(code);
}
