/* Snoozes must work while the database is down, and must still reach the audit log. A change and
 * its audit entry are therefore saved in one file, from which the entry moves to the database
 * later. */
#include "admin/alerts.h"
#include "alert_files.h"
#include "alert_records.h"
#include "alert_store.h"
#include "common/clock.h"

#include <stdlib.h>
#include <string.h>
#include <unistd.h>

enum { LOCK_WAIT_MS = 15000, AUDIT_MS = 10000, NOTE_MAX = 1024 };

struct audit_entry {
    char who[ACTOR_NAME_MAX], command[ACTOR_COMMAND_MAX], note[NOTE_MAX];
    int64_t at;
};

struct snooze_file {
    struct alert_list snoozes, entries;
};

static const struct record_field snooze_fields[] = {
    {RECORD_TEXT(snooze, code)},  {RECORD_TEXT(snooze, subject)},
    {RECORD_TEXT(snooze, who)},   {RECORD_TEXT(snooze, note), .optional = true},
    {RECORD_TIME(snooze, until)}, {0},
};
static const struct record_field entry_fields[] = {
    {RECORD_TEXT(audit_entry, who)},
    {RECORD_TEXT(audit_entry, command)},
    {RECORD_TEXT(audit_entry, note)},
    {RECORD_TIME(audit_entry, at)},
    {0},
};

/* Loads or saves the file: action is records_load or records_save. */
static enum status transfer(__typeof__(records_load) *action, const struct conf *conf,
                            struct snooze_file *file, char *error)
{
    const struct record_set sets[] = {
        {"snoozes", snooze_fields, sizeof(struct snooze), &file->snoozes},
        {"unaudited", entry_fields, sizeof(struct audit_entry), &file->entries},
        {0},
    };

    return action(conf, "snoozes.json", sets, error);
}

static enum status load_file(const struct conf *conf, struct snooze_file *file, char *error)
{
    enum status status = transfer(records_load, conf, file, error);
    struct snooze *all = file->snoozes.of;
    int active = 0;

    for (int i = 0; i < file->snoozes.count; i++) {
        if (all[i].until > clock_wall())
            all[active++] = all[i];
    }
    file->snoozes.count = active;
    return status;
}

static void snooze_file_release(struct snooze_file *file)
{
    free(file->snoozes.of);
    free(file->entries.of);
}

enum status snoozes_load(const struct conf *conf, struct alert_list *snoozes,
                         char error[ALERT_ERROR_MAX])
{
    struct snooze_file file = {0};
    enum status status = load_file(conf, &file, error);

    *snoozes = file.snoozes;
    free(file.entries.of);
    return status;
}

static bool write_entry(struct db *db, const struct audit_entry *entry, bool *unlogged)
{
    struct actor actor = {.note = entry->note[0] != '\0' ? entry->note : NULL, .at = entry->at};
    enum status status;

    memcpy(actor.name, entry->who, sizeof(actor.name));
    memcpy(actor.command, entry->command, sizeof(actor.command));
    status = audit_record(db, &actor, 1);
    *unlogged = actor.unlogged;
    return status == ST_OK && !actor.unlogged;
}

/* Returns whether any entry was moved to the database. */
static bool flush_entries(struct db *db, struct alert_list *entries, bool *unlogged)
{
    struct audit_entry *all = entries->of;
    int done = 0;

    if (db == NULL || entries->count == 0)
        return false;
    db_until(db, clock_ms() + AUDIT_MS);
    while (done < entries->count && write_entry(db, &all[done], unlogged))
        done++;
    entries->count -= done;
    memmove(all, all + done, (size_t)entries->count * sizeof(*all));
    return done > 0;
}

void snoozes_maintain(const struct conf *conf, struct db *db)
{
    SCOPED(snooze_file) file = {0};
    char error[ALERT_ERROR_MAX];
    int lock = alert_file_lock(conf, SNOOZES_LOCK, 0);
    bool unlogged;

    if (lock < 0)
        return;
    if (load_file(conf, &file, error) == ST_JSON || flush_entries(db, &file.entries, &unlogged))
        (void)transfer(records_save, conf, &file, error); /* the next run tries again */
    close(lock);
}

static void copy_text(char *to, size_t size, const char *text)
{
    text_clean(to, size, text != NULL ? text : "", size, 0);
}

static bool add_entry(struct alert_list *entries, const struct actor *actor)
{
    struct audit_entry *entry = alert_list_add(entries, sizeof(*entry));

    if (entry == NULL)
        return false;
    copy_text(entry->who, sizeof(entry->who), actor->name);
    copy_text(entry->command, sizeof(entry->command), actor->command);
    copy_text(entry->note, sizeof(entry->note), actor->note);
    entry->at = clock_wall();
    return true;
}

static enum status apply_change(struct snooze_file *file, struct snooze_change *change,
                                const struct actor *actor)
{
    struct snooze wanted = {.until = change->seconds > 0 ? clock_wall() + change->seconds : 0};
    struct snooze *all = file->snoozes.of, *slot = NULL;

    copy_text(wanted.code, sizeof(wanted.code), change->code);
    copy_text(wanted.subject, sizeof(wanted.subject), change->subject);
    copy_text(wanted.who, sizeof(wanted.who), actor->name);
    if (change->seconds > 0)
        copy_text(wanted.note, sizeof(wanted.note), actor->note);
    for (int i = 0; i < file->snoozes.count; i++) {
        if (strcmp(all[i].code, wanted.code) == 0 && strcmp(all[i].subject, wanted.subject) == 0)
            slot = &all[i];
    }
    if (slot == NULL && change->seconds == 0)
        return ST_OK;
    if (slot == NULL)
        slot = alert_list_add(&file->snoozes, sizeof(*slot));
    if (slot == NULL || !add_entry(&file->entries, actor)) {
        copy_text(change->error, ALERT_ERROR_MAX, status_text(ST_NOMEM));
        return ST_NOMEM;
    }
    *slot = wanted;
    change->changed = true;
    return ST_OK;
}

/* Returns what is wrong, or NULL. */
static const char *check_change(const struct snooze_change *change)
{
    if (change->seconds < 0 || change->seconds > SNOOZE_SECONDS_MAX)
        return "a snooze lasts from 1s to 365d";
    if (change->subject != NULL && change->subject[0] == '\0')
        return "the subject is empty: omit it to match every subject";
    for (int i = 0; i < FINDING_CODES; i++) {
        if (strcmp(finding_kinds[i].code, change->code) == 0)
            return NULL;
    }
    return strcmp(change->code, SNOOZE_ALL) == 0
               ? NULL
               : "unknown finding code: use one such as events_dead, or all";
}

static enum status change_file(const struct conf *conf, struct db *db, struct snooze_change *change,
                               struct actor *actor)
{
    SCOPED(snooze_file) file = {0};
    const enum status status = load_file(conf, &file, change->error);

    if (status != ST_OK && status != ST_JSON)
        return status;
    TRY(apply_change(&file, change, actor));
    TRY(transfer(records_save, conf, &file, change->error));
    if (flush_entries(db, &file.entries, &actor->unlogged))
        (void)transfer(records_save, conf, &file, change->error); /* the change is saved */
    return ST_OK;
}

enum status alerts_snooze(const struct conf *conf, struct db *db, struct snooze_change *change,
                          struct actor *actor)
{
    const char *wrong = check_change(change);
    enum status status;
    int lock;

    if (wrong != NULL) {
        copy_text(change->error, ALERT_ERROR_MAX, wrong);
        return ST_USAGE;
    }
    lock = alert_file_lock(conf, SNOOZES_LOCK, LOCK_WAIT_MS);
    if (lock < 0)
        return alert_file_error(conf, change->error);
    status = change_file(conf, db, change, actor);
    close(lock);
    return status;
}
