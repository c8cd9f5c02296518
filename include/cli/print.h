/* print.h: prints a view's rows, or JSON, on standard output. */
#ifndef HOOKONCE_CLI_PRINT_H
#define HOOKONCE_CLI_PRINT_H

#include "admin/view.h"
#include "cli/cmd.h"
#include <json-c/json_object.h>

/* Print the rows as one JSON array of objects, or as a table that fits the terminal. */
void view_print_json(const struct view *view, const struct db_rows *rows);
void view_print_table(const struct view *view, const struct db_rows *rows);
/* Prints JSON with --json, else a table and, if it is full, a hint that more rows may follow. */
void view_print(const struct command *c, const struct view *view, const struct db_rows *rows);

/* Prints a document and a newline in one of json-c's layouts, such as JSON_C_TO_STRING_PRETTY, and
 * releases it. Reports a lack of memory. */
enum status print_json(struct buf *json, int layout);
/* Prints an element of an array on a line of its own, and releases it. print_json_end ends the
 * array after count elements. */
void print_json_element(struct buf *json, bool first);
void print_json_end(int count);

#endif
