#include "cli/print.h"

#include "common/jsonbuild.h"
#include "common/jsonobject.h"
#include "common/text.h"

#include <json-c/json_tokener.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

enum { COLUMNS_MAX = 24 };

enum status print_json(struct buf *json, int layout)
{
    SCOPED(json_object) *tree = buf_failed(json) ? NULL : json_tokener_parse(json->data);
    const char *text =
        json_object_to_json_string_ext(tree, layout | JSON_C_TO_STRING_NOSLASHESCAPE);

    buf_release(json);
    if (tree == NULL || text == NULL)
        return cmd_fail(ST_NOMEM, "out of memory");
    puts(text);
    return ST_OK;
}

void print_json_element(struct buf *json, bool first)
{
    if (buf_failed(json)) /* leaves the array invalid, so that no reader takes it for complete */
        (void)cmd_fail(ST_NOMEM, "out of memory");
    printf("%s\n%s", first ? "[" : ",", buf_failed(json) ? "?" : json->data);
    buf_release(json);
}

void print_json_end(int count)
{
    puts(count > 0 ? "\n]" : "[\n]");
}

static bool is_text(enum view_kind kind)
{
    return kind != VIEW_NUMBER && kind != VIEW_AGE && kind != VIEW_JSON;
}

void view_print_json(const struct view *view, const struct db_rows *rows)
{
    for (int row = 0; row < db_rows_count(rows); row++) {
        struct buf json = {};
        struct jsonbuild object = jsonbuild_new_object(&json);

        for (const struct view_column *c = view->columns; c < view->columns + view_count(view);
             c++) {
            const char *value = db_value(rows, row, (int)(c - view->columns));

            if (c->name == NULL)
                continue;
            if (c == view->converted) {
                view->convert(value, jsonbuild_begin(object, c->name));
                jsonbuild_end(object);
            } else if (is_text(c->kind)) {
                jsonbuild_text(object, c->name, value);
            } else {
                jsonbuild_json(object, c->name, value);
            }
        }
        print_json_element(&json, row == 0);
    }
    print_json_end(db_rows_count(rows));
}

/* The columns that have a title, and their indexes in the view. */
struct table {
    const struct view *view;
    const struct db_rows *rows;
    int place[COLUMNS_MAX];
};

static const char *table_cell(const void *from, int row, int column)
{
    const struct table *shown = from;

    return view_cell(shown->view, shown->rows, row, shown->place[column]);
}

static bool is_spare(const struct view *view, const char *title)
{
    char between[64];

    snprintf(between, sizeof(between), "|%s|", title);
    return view->spare != NULL && strstr(view->spare, between) != NULL;
}

void view_print_table(const struct view *view, const struct db_rows *rows)
{
    struct text_column columns[COLUMNS_MAX];
    struct table shown = {view, rows, {0}};
    const struct text_rows cells = {table_cell, &shown, db_rows_count(rows)};
    int count = 0;

    for (int i = 0; i < view_count(view) && count < COLUMNS_MAX; i++) {
        const struct view_column *c = &view->columns[i];

        if (c->title == NULL)
            continue;
        columns[count] = (struct text_column){
            .title = c->title,
            .right = c->kind == VIEW_NUMBER || c->kind == VIEW_AGE,
            .shrinks = c->kind == VIEW_TEXT || c->kind == VIEW_JSON || c->kind == VIEW_LINE,
            .spare = is_spare(view, c->title),
            .stand_in = view->stand_in != NULL && strcmp(c->title, view->stand_in) == 0,
            .whole = strcmp(c->title, "type") == 0, /* types often differ only at their end */
            .yields = text_has_word("endpoint aggregate att deliveries age", c->title),
            .own_line = c->kind == VIEW_LINE,
        };
        /* A row that is piped to an action takes its endpoint along. */
        if (strcmp(c->title, "endpoint") == 0 && isatty(STDOUT_FILENO) == 0)
            columns[count] = (struct text_column){.title = c->title};
        shown.place[count++] = i;
    }
    text_table(stdout, columns, count, &cells, text_width(stdout));
}

void view_print(const struct command *c, const struct view *view, const struct db_rows *rows)
{
    if (c->json)
        view_print_json(view, rows);
    else if (db_rows_count(rows) == 0 && c->offset > 0)
        printf("no rows on page %d: try an earlier page\n", c->offset / c->limit + 1);
    else if (db_rows_count(rows) == 0)
        puts(view->none);
    else
        view_print_table(view, rows);
    if (!c->json && c->limit > 0 && db_rows_count(rows) == c->limit)
        fputs("more rows may follow: use --page\n", isatty(STDOUT_FILENO) ? stdout : stderr);
}
