/* restore.h: what the files of hookonce backup restore share.
 * A dump is restored as a copy beside the site's database. One transaction then renames both, and
 * nothing before it changes the site. The copy is named after the dump's digest, so a repeated
 * command continues with it, and no database is ever dropped. The events since the dump are then
 * stored again from their copies in the spool.
 * Except where noted, the functions are work for step_run. Their argument is a struct restoration,
 * and they write their failure to standard error. */
#ifndef HOOKONCE_BACKUP_RESTORE_H
#define HOOKONCE_BACKUP_RESTORE_H

#include "backup.h"

#include "admin/audit.h"
#include "outbox/restore.h"
#include "postgres/db_place.h"

/* A receiver that keeps no copies here is assumed to be at work for so long after it was seen. */
enum { RESTORE_EVIDENCE_SECONDS = 7 * 86400 };

/* What the configuration's user has found out. */
struct restore_site {
    struct db_place place;         /* with the user and the database filled in */
    char schema[BACKUP_NAME_MAX];  /* "": the configuration names none */
    char started[BACKUP_NAME_MAX]; /* identifies the server; "": the login has failed */
    char endpoints[RESTORE_ENDPOINTS_MAX], sinks[RESTORE_SINKS_MAX];
};

/* The last restore, as it is saved before the renaming. Only that renaming makes copy_id the id of
 * the site's database, so the record needs no update that a kill could prevent. */
struct restore_record {
    char copy_id[BACKUP_NAME_MAX];
    char copy[BACKUP_NAME_MAX];   /* the copy's name, which tells the dump's content */
    char dump[BACKUP_NAME_MAX];   /* the dump's name */
    char schema[BACKUP_NAME_MAX]; /* of the dump's inbox */
    char former[BACKUP_NAME_MAX]; /* the new name of the site's database; "": there was none */
    bool is_finished;             /* the command has run to its end */
};

/* What has come of the events since the dump. */
struct restore_results {
    bool are_known;           /* this run has stored the copies */
    int64_t returned;         /* events */
    int64_t without_effect;   /* events whose handlers cannot run again, for lack of a payload */
    int64_t unknown_messages; /* that handlers had sent, and that the database lacks */
    int64_t unknown_forwards; /* likewise, although it has their events */
    int64_t spooled;          /* copies that could not be stored, and are in the spool */
    int64_t stranded;         /* those that the spool could not take */
    int64_t only_in_former;   /* events */
};

struct restoration {
    struct restore_site site;
    struct restore_record record;
    struct actor actor;

    /* From the dump, and root's. */
    const char *contents;   /* as pg_restore lists them */
    const char *creation;   /* the copy's CREATE DATABASE */
    const char *properties; /* the statements that give it the dumped settings and privileges */
    const char *origin;     /* a script with the row of hookonce_origin, which names the server */
    int64_t dumped_at;      /* as from dumps_time */
    const char *notes;      /* as from spool_kept_read_notes */

    /* From the server. */
    char database_id[BACKUP_NAME_MAX]; /* of the site's database; "": it does not exist */
    char data_directory[CONF_PATH_MAX];
    bool is_dumped_database; /* it is the very one that was dumped */
    bool is_loaded;          /* the copy has the dump's content */

    /* From the steps after the renaming. */
    struct restore_results results;
    char gap_reason[512]; /* why events may be missing; "": none is */
};

/* restore_site.c: as the configuration's user. */

/* Fills site. */
enum status restore_read_site(void *restoration);
/* Writes the notes to standard output. */
enum status restore_read_notes(void *restoration);
/* After the renaming: lets the reviews' period end now, and stores the copies. */
enum status restore_enter_site(void *restoration);

/* restore_replay.c: the work of those two. Only a database's failure is left to the caller to
 * report. */

enum status restore_print_notes(const struct conf *conf);
/* Fills results and gap_reason. */
enum status restore_replay(struct restoration *r, const struct conf *conf, struct db *db);

/* restore_session.c: from here on, as BACKUP_ADMIN. These are not work for step_run. */

/* Writes the reason for a failure, and returns the status. */
enum status restore_fail(enum status status, const char *format, ...) PRINTF_LIKE(2, 3);
/* The same for a refusal, which also names the guide for a restore by hand. */
enum status restore_refuse(const char *format, ...) PRINTF_LIKE(1, 2);
/* The same with the session's error. Passes ST_OK on. */
enum status restore_db_result(struct db *db, enum status status);
/* Sets the environment in which PostgreSQL's programs reach the server. */
bool restore_set_environment(const struct restoration *r) MUST_CHECK;
/* The next three functions do not report a failure. The caller frees *db in any case. */
/* Opens a session whose search_path has only the catalogue, so that it finds none of a site's
 * functions or operators. database NULL: the server's own. */
enum status restore_open(const struct restoration *r, const char *database, struct db **db);
/* Opens a session with the inbox of the copy, to which only superusers have had access. */
enum status restore_open_copy(const struct restoration *r, struct db **db);
/* Runs a statement in which %I stands for the inbox's schema, and precedes each table's name. Fails
 * if such a table is not a superuser's, because reading it could run its owner's code. */
enum status restore_query(const struct restoration *r, struct db *db, const char *sql,
                          const struct db_params *params, struct db_rows **rows);

/* restore_check.c */

/* Refuses a server that is not this host's. Fills database_id and data_directory. */
enum status restore_find_server(void *restoration);
/* Refuses another owner's site, and an application's tables. Fills is_dumped_database, and the
 * record's schema and former. */
enum status restore_check(void *restoration);

/* restore_copy.c */

/* Creates the copy, unless it exists. Fills is_loaded, and the record's copy_id. */
enum status restore_create_copy(void *restoration);
/* Restores the dump on standard input, in one transaction. */
enum status restore_load_copy(void *restoration);
/* Migrates the copy, opens its reviews, pauses its sinks, and applies the notes. */
enum status restore_prepare_copy(void *restoration);
/* Gives the copy the settings and the name of the site's database. */
enum status restore_swap(void *restoration);

/* restore_report.c */

/* Notes a reason why events may be missing, unless there is one. This is not work for step_run. */
void restore_note_gap(struct restoration *r, const char *format, ...) PRINTF_LIKE(2, 3);
/* Resolves the reviews if there is no such reason, and prints the remaining steps. */
enum status restore_report(void *restoration);

/* restore_record.c: as root. These are not work for step_run. */

/* Returns false if there is no record. */
bool restore_record_load(struct restore_record *record) MUST_CHECK;
/* Replaces the record durably, in one step. Reports a failure. */
enum status restore_record_save(const struct restore_record *record);

#endif
