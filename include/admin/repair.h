/* repair.h: finds and repairs what other tools have done to hookonce's database objects: a dump
 * without data, dropped or emptied tables, a replaced function. schema_objects.sql, which the
 * build generates, lists what must exist. A repair never drops a row or another application's
 * object.
 *
 * The caller holds a transaction with the schema gate off, in which the tables' schema is the
 * current one. schema.h has the functions that open such a transaction. */
#ifndef HOOKONCE_ADMIN_REPAIR_H
#define HOOKONCE_ADMIN_REPAIR_H

#include "common/compiler.h"
#include "common/status.h"
#include "postgres/db.h"
#include <stdbool.h>

#define REPAIR_TEXT_MAX   1024
#define REPAIR_REPORT_MAX 65536

/* Why nothing may be changed. repair_damage.sql uses these numbers. */
enum repair_obstacle {
    REPAIR_NO_OBSTACLE,
    REPAIR_NAME_TAKEN,    /* another application's relations have names that hookonce needs */
    REPAIR_NEWER,         /* the version is not recorded, and some tables are of a later release */
    REPAIR_TABLE_DAMAGED, /* tables lack a column or key, and have rows or dependent objects */
    REPAIR_TABLE_LOST,    /* tables are missing while others have data */
};

struct repair {
    bool recreate; /* input: the operator accepts that lost tables are created empty */
    enum repair_obstacle obstacle;
    char schema[REPAIR_TEXT_MAX];   /* quoted */
    char objects[REPAIR_TEXT_MAX];  /* those of the obstacle, else the first to repair; "": none */
    char remedy[REPAIR_TEXT_MAX];   /* SQL that removes the obstacle; may be "" */
    char report[REPAIR_REPORT_MAX]; /* lines: every repaired object, every replaced definition */
    bool lost_grants;               /* an object was created anew, without its earlier grants */
    /* schema_migrate also gives hookonce's objects to the inbox's owner. */
    char owner[REPAIR_TEXT_MAX];  /* that role, quoted */
    int64_t handed_over;          /* how many objects it has got */
    char strays[REPAIR_TEXT_MAX]; /* those that the session's role may not give away; "": none */
    char handover[REPAIR_REPORT_MAX]; /* lines of SQL with which a superuser can give them away */
    char kept[REPAIR_TEXT_MAX];       /* those that may be another role's own work; "": none */
};

/* Fills in *repair and changes nothing. Reads only the catalogue and the version. Does not find the
 * obstacles that depend on the tables' rows. */
enum status repair_check(struct db *db, struct repair *repair);

/* Restores the objects of the applied migrations and, if it is lost, the record of which were
 * applied. ST_REFUSED: see repair->obstacle; the caller must roll back. */
enum status repair_run(struct db *db, struct repair *repair);

/* Like db_query, for a statement that continues the WITH clause of schema_objects.sql. */
enum status repair_query(struct db *db, const char *sql, const struct db_params *params,
                         struct db_rows **rows);

#endif
