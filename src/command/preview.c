/* hookonce preview: shows what retrying a stored event would write. */
#include "preview.h"

#include "cli/cmd.h"
#include "cli/names.h"
#include "cli/print.h"
#include "common/jsonobject.h"
#include "common/text.h"

#include <stdio.h>
#include <string.h>

static const struct view_column columns[] = {
    {NULL, "table", NULL, VIEW_TEXT},
    {NULL, "what", NULL, VIEW_TEXT},
    {NULL, "row", NULL, VIEW_JSON},
    {0},
};
static const struct view written = {
    .columns = columns,
};

static const struct view_column sink_columns[] = {{NULL, "sink", NULL, VIEW_TEXT}, {0}};
static const struct view forwards = {
    .columns = sink_columns,
};

static void print_written(const struct db_rows *rows)
{
    char clean[8192];

    for (int row = 0; row < db_rows_count(rows); row++) {
        const char *what = db_value(rows, row, WRITTEN_WHAT);
        const char *text = db_value(rows, row, WRITTEN_ROW);

        if (text == NULL)
            text = "";
        text_clean(clean, sizeof(clean), text, sizeof(clean) / 4, 0);
        printf("  %-24s %s%s\n", db_value(rows, row, WRITTEN_TABLE), clean,
               strcmp(what, "deleted") == 0      ? " deleted"
               : strcmp(what, "unreadable") == 0 ? "modified, but not readable by this role"
                                                 : "");
    }
}

void preview_print(const struct preview *preview)
{
    char why[sizeof(preview->error)];

    text_clean(why, sizeof(why), preview->error, sizeof(why), 0);
    fputs(preview_word(preview), stdout);
    if (preview->handler == PREVIEW_NOT_RUN)
        puts(": no handler would run");
    else if (preview->outcome == OUTCOME_IGNORED)
        puts(": no handler is bound");
    else
        printf("%s%s\n", why[0] != '\0' ? ": " : "", why);
    if (preview->written == NULL || db_rows_count(preview->written) == 0) {
        puts("rolled back; no changes other than the receipt");
    } else {
        puts("rolled back; changes other than the receipt:");
        print_written(preview->written);
    }
    for (int row = 0; preview->forwards != NULL && row < db_rows_count(preview->forwards); row++)
        printf("would be forwarded to %s\n", db_value(preview->forwards, row, DB_ONLY_COLUMN));
}

/* Lays out the object itself, so that each row keeps its own line as in every other list. */
enum status preview_print_json(const struct preview *preview)
{
    SCOPED(json_object) *error = json_object_new_string(preview->error);
    const char *quoted = error == NULL ? NULL : json_object_to_json_string(error);

    if (quoted == NULL)
        return ST_NOMEM;
    printf("{\"outcome\": \"%s\", \"written\": ", preview_word(preview));
    if (preview->written != NULL)
        view_print_json(&written, preview->written);
    else
        fputs("[]", stdout);
    if (preview->forwards != NULL) {
        fputs(", \"forwards\": ", stdout);
        view_print_json(&forwards, preview->forwards);
    }
    if (preview->error[0] != '\0')
        printf(", \"error\": %s", quoted);
    puts("}");
    return ST_OK;
}

enum { TIMEOUT_MAX_MS = 300000 };

enum { ENDPOINT, TIMEOUT };
static const struct cmd_option options[] = {
    [ENDPOINT] = {"endpoint", "NAME", "the event's endpoint, if several have the id"},
    [TIMEOUT] = {"timeout", "TIME", "timeout for the handler", CMD_TIME, "5s"},
    {0},
};

static enum status preview_check(struct command *c)
{
    if (c->count != 1)
        return cmd_fail(ST_USAGE, "preview needs one event id: see hookonce preview --help");
    if (c->number[TIMEOUT] < 1 || c->number[TIMEOUT] > TIMEOUT_MAX_MS)
        return cmd_fail(ST_USAGE, "--timeout must be from 1ms to 5m");
    return ST_OK;
}

static enum status preview_run(struct command *c)
{
    SCOPED(preview) preview = {0};
    enum status status;

    (void)names_warn_endpoint(c, c->value[ENDPOINT]);
    status = preview_retry(c->db, c->conf, c->value[ENDPOINT], c->args[0], (int)c->number[TIMEOUT],
                           &preview);
    if (preview.obstacle != NULL)
        return cmd_fail(status, "event %s %s", c->args[0], preview.obstacle);
    TRY(status);
    if (c->json) {
        TRY(preview_print_json(&preview));
    } else {
        printf("event %s: ", c->args[0]);
        preview_print(&preview);
    }
    if (preview.error[0] != '\0')
        return cmd_fail(ST_REFUSED, "a retry would not process the event");
    return ST_OK;
}

const struct cmd cmd_preview = {
    .name = "preview",
    .args = "ID",
    .summary = "show what retrying an event would write",
    .text = "Runs the event's handler and rolls back, also while its endpoint is paused.\n"
            "Counts no attempt and sends nothing.",
    .options = options,
    .needs = CMD_URL | CMD_DB | CMD_JSON,
    .seconds = 3 * TIMEOUT_MAX_MS / 1000,
    .check = preview_check,
    .run = preview_run,
};
