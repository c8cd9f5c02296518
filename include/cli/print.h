/* print.h: prints a view's rows on standard output. */
#ifndef HOOKONCE_CLI_PRINT_H
#define HOOKONCE_CLI_PRINT_H

#include "admin/view.h"
#include "cli/cmd.h"

/* Print the rows as one JSON array of objects, or as a table that fits the terminal. */
void view_print_json(const struct view *view, const struct db_rows *rows);
void view_print_table(const struct view *view, const struct db_rows *rows);
/* Prints JSON with --json, else a table and, if it is full, a hint that more rows may follow. */
void view_print(const struct command *c, const struct view *view, const struct db_rows *rows);

#endif
