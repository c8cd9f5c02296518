/* table.h: renders rows as an HTML table, with the columns of a view. Ids link to their pages. Owns
 * nothing. */
#ifndef HOOKONCE_TABLE_H
#define HOOKONCE_TABLE_H

#include "admin/view.h"
#include "page.h"

/* Returns the index of the column with this name, or -1. */
int table_column(const struct view *view, const char *name);

/* Adds a link to the same page with a changed query. values are pairs of a name and a text, and
 * replace the values of the same names. A NULL text removes the value. */
void table_link(struct page *p, const char *text, const char *const (*values)[2], int count);
/* Adds tabs that set a field of the filter. Each is a value and its label; with a NULL label the
 * value is a state, and gets that state's label. */
void table_tabs(struct page *p, const char *field, const char *const (*tabs)[2], int count);
/* Adds a link to the next page by number, if there are more rows than the limit of this page. */
void table_next(struct page *p, const struct db_rows *rows, int limit);
/* Returns the number of the requested page, from 1. */
int table_page(const struct page *p);

#define TABLE_PAGE_ROWS 50
/* A list fetches one row more than it shows, to learn whether another page follows. */
#define TABLE_FETCHED_ROWS (TABLE_PAGE_ROWS + 1)

/* Returns how many of the rows a page shows. */
int table_shown(const struct db_rows *rows);
/* Returns the number of rows before the requested page. */
int table_offset(const struct page *p);
/* Adds all the rows to a card, or says that there are none. */
void table_whole(struct page *p, const char *caption, const struct view *view,
                 const struct db_rows *rows);
/* The same for the rows of one page. */
void table_list(struct page *p, const char *caption, const struct view *view,
                const struct db_rows *rows);
/* The same for a form. Each row in one of the states gets a checkbox, which sends its value of the
 * column as "id". states: separated by spaces; NULL: every row. */
void table_checklist(struct page *p, const char *caption, const struct view *view,
                     const struct db_rows *rows, const char *column, const char *states);
/* Returns whether any row of the page is in one of the states, so that an action on those can work.
 */
bool table_has_state(const struct view *view, const struct db_rows *rows, const char *states);

#endif
