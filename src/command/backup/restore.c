/* hookonce backup restore: root's part, which reads the dump and orders the steps. */
#include "restore.h"

#include "cli/cmd.h"
#include "cli/installed.h"
#include "common/fd.h"
#include "common/text.h"

#include <errno.h>
#include <pwd.h>
#include <stdarg.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>
#include <unistd.h>

#define COPY_PREFIX "hookonce_restore_"

enum { DIGEST_DIGITS = 16, OUTPUT_MAX = 1 << 30 };

static const struct backup_step admin = {.user = BACKUP_ADMIN};

/* What the dump's table of contents and its database entry say. */
struct dump {
    int file;
    struct buf contents, creation, properties, origin;
};

static void dump_release(struct dump *dump)
{
    buf_release(&dump->contents);
    buf_release(&dump->creation);
    buf_release(&dump->properties);
    buf_release(&dump->origin);
}

static enum status rewind_dump(int file)
{
    return lseek(file, 0, SEEK_SET) == 0 ? ST_OK
                                         : backup_fail(ST_IO, BACKUP_DUMPS ": %s", strerror(errno));
}

static enum status read_dump(int file, struct step_call call, struct buf *output)
{
    struct backup_step step = admin;

    step.input = file;
    TRY(rewind_dump(file));
    return step_capture(step, step_exec_call, &call, output);
}

static enum status name_copy(int file, char name[BACKUP_NAME_MAX])
{
    SCOPED(buf) digest = BUF(OUTPUT_MAX);

    TRY(read_dump(file, (struct step_call){.function = "digest"}, &digest));
    snprintf(name, BACKUP_NAME_MAX, COPY_PREFIX "%.*s", DIGEST_DIGITS, digest.data);
    return ST_OK;
}

/* Returns the line of the database's privileges in a table of contents; "" if it has none. */
static const char *find_privileges(const char *contents)
{
    static const char entry[] = "; 0 0 ACL - DATABASE ";
    const char *line = contents;

    while (*line != '\0' && strncmp(line + strspn(line, "0123456789"), entry, strlen(entry)) != 0)
        line = text_next_line(line);
    return line;
}

static enum status describe_dump(struct restoration *r, struct dump *dump)
{
    const char *copy = r->record.copy;
    char entry[24];

    if (read_dump(dump->file, (struct step_call){.function = "list_contents"}, &dump->contents) !=
        ST_OK)
        return dumps_suggest(ST_IO, "that dump cannot be read");
    snprintf(entry, sizeof(entry), "%ld", strtol(find_privileges(dump->contents.data), NULL, 10));
    TRY(read_dump(dump->file, (struct step_call){"creation", copy, NULL}, &dump->creation));
    TRY(read_dump(dump->file, (struct step_call){"properties", copy, entry}, &dump->properties));
    TRY(read_dump(dump->file, (struct step_call){.function = "origin"}, &dump->origin));
    r->origin = dump->origin.data;
    r->contents = dump->contents.data;
    r->creation = dump->creation.data;
    r->properties = dump->properties.data;
    return ST_OK;
}

/* Runs a step, and prints its output. */
static enum status run_aloud(enum status (*work)(void *), struct restoration *r)
{
    SCOPED(buf) output = BUF(OUTPUT_MAX);

    TRY(step_capture(admin, work, r, &output));
    step_print(output.data);
    return ST_OK;
}

static enum status run_as_site(enum status (*work)(void *), struct restoration *r)
{
    char user[USER_NAME_MAX];

    return step_run(&(struct backup_step){.user = database_user(user)}, work, r);
}

/* Finds the site and its server. Returns in *last the restore that has made the site's database;
 * its copy_id is "" if none has. */
static enum status locate(struct restoration *r, struct restore_record *last)
{
    char guide[CONF_PATH_MAX];

    if (getpwnam(BACKUP_ADMIN) == NULL)
        return backup_fail(ST_REFUSED,
                           "this host has no user " BACKUP_ADMIN ", so the database is hosted "
                           "elsewhere. Nothing was changed. Follow \"Restore by hand\" in %s",
                           installed_guide(RESTORE_GUIDE, guide));
    TRY(run_as_site(restore_read_site, r));
    TRY(step_run(&admin, restore_find_server, r));
    if (!restore_record_load(last) || strcmp(last->copy_id, r->database_id) != 0)
        *last = (struct restore_record){0};
    return ST_OK;
}

PRINTF_LIKE(1, 2) static void say(const char *format, ...)
{
    char line[1024];
    va_list args;

    va_start(args, format);
    vsnprintf(line, sizeof(line), format, args);
    va_end(args);
    step_print(line);
}

static enum status report(struct restoration *r)
{
    say("The database %s is restored from %s.\n", r->site.place.dbname, r->record.dump);
    if (r->record.former[0] != '\0')
        say("The former database was renamed to %s.\n", r->record.former);
    return run_aloud(restore_report, r);
}

static enum status finish(struct restoration *r)
{
    TRY(run_as_site(restore_enter_site, r));
    TRY(report(r));
    fflush(stdout);
    r->record.is_finished = true;
    return restore_record_save(&r->record);
}

static enum status repeat(struct restoration *r, const struct restore_record *last)
{
    r->record = *last;
    cmd_warn(
        "this restore has already replaced the database; to restore it once more, add --again");
    r->dumped_at = dumps_time(r->record.dump);
    return last->is_finished ? report(r) : finish(r);
}

static enum status confirm(const struct command *c, const struct restoration *r)
{
    say("This restores %s as the database %s, and pauses its forwards and sinks.\n", r->record.dump,
        r->site.place.dbname);
    if (r->record.former[0] != '\0')
        say("The present database stays as %s.\n", r->record.former);
    return cmd_ask(c, "Continue?");
}

static enum status build_copy(struct restoration *r, int file)
{
    struct backup_step writer = {.user = BACKUP_ADMIN, .fills = r->data_directory};
    char user[USER_NAME_MAX];
    SCOPED(buf) notes = BUF(OUTPUT_MAX);

    TRY(run_aloud(restore_create_copy, r));
    if (!r->is_loaded) {
        writer.input = file;
        TRY(rewind_dump(file));
        TRY(step_run(&writer, restore_load_copy, r));
    }
    TRY(step_capture((struct backup_step){.user = database_user(user)}, restore_read_notes, r,
                     &notes));
    r->notes = notes.data;
    TRY(step_run(&writer, restore_prepare_copy, r));
    return restore_record_save(&r->record);
}

static enum status replace_database(struct restoration *r, int file)
{
    enum status status = build_copy(r, file);

    if (status != ST_OK) {
        cmd_warn("the site's database is unchanged. Repeat the command to continue, or drop any "
                 "unfinished copy with sudo -u " BACKUP_ADMIN " dropdb --if-exists %s",
                 r->record.copy);
        return status;
    }
    status = step_run(&admin, restore_swap, r);
    if (status != ST_OK) {
        cmd_warn(
            "the renaming has not been confirmed: repeat the command, which renames only once");
        return status;
    }
    return finish(r);
}

/* After a kill, the daily backup may have made another dump the latest. */
static enum status restore(struct command *c, struct restoration *r)
{
    const char *given = c->count > 0 ? c->args[0] : NULL;
    const bool again = c->value[RESTORE_AGAIN] != NULL;
    SCOPED(dump) dump = {.contents = BUF(OUTPUT_MAX),
                         .creation = BUF(OUTPUT_MAX),
                         .properties = BUF(OUTPUT_MAX),
                         .origin = BUF(OUTPUT_MAX)};
    SCOPED_FD file = -1;
    struct restore_record last = {0};

    TRY(locate(r, &last));
    if (!again && given == NULL && last.copy_id[0] != '\0' && !last.is_finished)
        return repeat(r, &last);
    TRY(dumps_open(given, r->record.dump, &file));
    dump.file = file;
    r->dumped_at = dumps_time(r->record.dump);
    TRY(name_copy(file, r->record.copy));
    if (!again && strcmp(last.copy, r->record.copy) == 0)
        return repeat(r, &last);
    TRY(describe_dump(r, &dump));
    TRY(step_run(&admin, restore_check, r));
    TRY(confirm(c, r));
    return replace_database(r, file);
}

/* The steps return their results in shared memory. Returns NULL without memory. */
static struct restoration *restoration_new(void)
{
    void *r = mmap(NULL, sizeof(struct restoration), PROT_READ | PROT_WRITE,
                   MAP_SHARED | MAP_ANONYMOUS, -1, 0);

    return r != MAP_FAILED ? r : NULL;
}

enum status restore_run(struct command *c)
{
    struct restoration *r = restoration_new();

    if (r == NULL)
        return backup_fail(ST_NOMEM, "out of memory");
    r->actor = *cmd_actor(c, NULL);
    r->actor.conf = NULL; /* what the restore does to its copy needs no notes */

    const enum status status = restore(c, r);

    munmap(r, sizeof(*r));
    return status;
}

bool restore_is_unfinished(void)
{
    struct restore_record last;

    if (!restore_record_load(&last) || last.is_finished)
        return false;

    struct restoration *r = restoration_new();
    const bool may_have_renamed = r == NULL || locate(r, &last) != ST_OK || last.copy_id[0] != '\0';

    if (r != NULL)
        munmap(r, sizeof(*r));
    return may_have_renamed;
}
