#include "rotate_database.h"

#include "admin/rotation_proof.h"
#include "common/clock.h"
#include "common/user.h"
#include "conf/session.h"

#include <stdio.h>
#include <sys/wait.h>
#include <unistd.h>

enum { DATABASE_MS = 3000 };
enum result { YES, NO, UNAVAILABLE };

typedef enum result task_fn(struct command *c, const struct conf_endpoint *e);

static enum result connect_and_run(task_fn *task, struct command *c, const struct conf_endpoint *e)
{
    char user[USER_NAME_MAX];

    if (geteuid() == 0 && user_of_file(c->conf->source, user) && !user_become(user))
        return UNAVAILABLE;
    c->db = conf_session(c->conf, NULL);
    if (c->db == NULL)
        return UNAVAILABLE;
    db_until(c->db, clock_ms() + DATABASE_MS);
    return db_ready(c->db) == ST_OK ? task(c, e) : UNAVAILABLE;
}

static enum result run_in_child(task_fn *task, struct command *c, const struct conf_endpoint *e)
{
    pid_t pid;
    int code;

    fflush(stdout);
    pid = fork();
    if (pid == 0) {
        const enum result result = connect_and_run(task, c, e);

        db_free(c->db);
        fflush(stdout);
        _exit((int)result);
    }
    if (pid < 0 || waitpid(pid, &code, 0) != pid || !WIFEXITED(code) ||
        WEXITSTATUS(code) > UNAVAILABLE)
        return UNAVAILABLE;
    return (enum result)WEXITSTATUS(code);
}

static enum result check_proof(struct command *c, const struct conf_endpoint *e)
{
    char obstacle[FINDING_DETAIL_MAX];

    if (rotation_find_obstacle(c->db, e, obstacle) != ST_OK)
        return UNAVAILABLE;
    if (obstacle[0] == '\0')
        return YES;
    printf("The old secret is still valid, because %s.\n", obstacle);
    return NO;
}

bool rotate_is_proven(struct command *c, const struct conf_endpoint *e)
{
    const enum result result = run_in_child(check_proof, c, e);

    if (result == UNAVAILABLE)
        puts("The database cannot be asked whether the new secret works.");
    return result == YES;
}

static enum result write_entry(struct command *c, const struct conf_endpoint *e UNUSED)
{
    return audit_record(c->db, &c->actor, 1) == ST_OK && !c->actor.unlogged ? YES : NO;
}

void rotate_log(struct command *c)
{
    cmd_actor(c, NULL); /* before the user changes */
    if (run_in_child(write_entry, c, NULL) != YES)
        cmd_warn("the change has been made, but could not be written to the audit log");
}
