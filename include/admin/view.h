/* view.h: describes each column of an operator's query once: its SQL, its member in --json output
 * and its title in a table. The CLI and the dashboard run the query with view_select and print the
 * same columns. All SQL here may refer to the parts of sql.h. */
#ifndef HOOKONCE_VIEW_H
#define HOOKONCE_VIEW_H

#include "admin/sql.h"

/* The kind of a column's values, which decides how they are shown. */
enum view_kind {
    VIEW_TEXT,      /* may be cut where a table is too wide */
    VIEW_LINE,      /* the last column: gets a line of its own if there is no room */
    VIEW_WORD,      /* a text that is never cut */
    VIEW_NUMBER,    /* a number in JSON too */
    VIEW_AGE,       /* seconds: "3m 12s", in JSON a number */
    VIEW_TIME,      /* a timestamptz: local time, in JSON 2026-12-16T17:07:51Z; NULL for infinity */
    VIEW_TIME_TEXT, /* a time that is in that JSON form already, or words in place of a time */
    VIEW_JSON,      /* JSON itself */
};

struct view_column {
    const char *sql;   /* NULL if the query is not built by view_select */
    const char *name;  /* member of --json; NULL: not in JSON */
    const char *title; /* in the table; NULL: not in the table */
    enum view_kind kind;
};

struct view {
    const struct view_column *columns; /* ends with a row without a name and a title */
    const char *from;                  /* the statement after the columns: FROM ... */
    const char *none;                  /* printed instead of an empty table */
    const char *with;                  /* text before SELECT: WITH ...; may be NULL */
    const char *spare;            /* titles left out of a narrow table: "|del|att|"; may be NULL */
    const char *stand_in;         /* the title that only such a table has; may be NULL */
    const struct sql_part *parts; /* chosen at run time, as for sql_expand; may be NULL */
    /* A column whose member of --json is what convert appends for its value; may be NULL. */
    const struct view_column *converted;
    void (*convert)(const char *value, struct buf *json);
};

/* Returns the number of columns. */
int view_count(const struct view *view);
/* Appends SELECT and the first count columns. */
void view_add_select(struct buf *sql, const struct view_column *columns, int count);
/* Opens a transaction for queries over whole tables. It turns off JIT compilation and parallel
 * workers, which take longer to start than most of these queries run, and would take CPU from
 * requests. It also prefers index scans: once a purge has left free space among old receipts,
 * PostgreSQL overestimates the cost of the index on received_at. */
enum status view_begin(struct db *db);
/* The same with one snapshot for all queries. db_roll_back must follow. */
enum status view_begin_snapshot(struct db *db);
/* Runs the view's statement. The caller frees the rows. */
enum status view_select(struct db *db, const struct view *view, const struct db_params *params,
                        struct db_rows **rows);
/* Runs any other statement in the same way. */
enum status view_query(struct db *db, const char *sql, const struct db_params *params,
                       struct db_rows **rows);
/* Returns a cell for display; NULL for SQL's NULL. An age or a time is valid until the next
 * call. */
const char *view_cell(const struct view *view, const struct db_rows *rows, int row, int column);
/* Returns an error or a history entry for display, with a label in place of a code
 * (inbox/receipt_codes.h). Valid until the next call. */
const char *view_label(const char *stored);

#endif
