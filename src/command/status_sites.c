#include "status_sites.h"

#include "check.h"
#include "cli/cmd.h"
#include "common/stop.h"
#include "status_metrics.h"

#include <inttypes.h>
#include <json-c/json_tokener.h>
#include <stdlib.h>
#include <string.h>

enum { SITES_IN_LINE = 8, FINDING_COLUMNS = 200 };

/* A row has the columns from VERDICT on, separated by tabs. */
enum { SITE, VERDICT, WAITING, FAILING, RESTING, REVIEWS, OUTBOX, WORKERS, FINDING, COLUMNS };
static const struct text_column columns[COLUMNS] = {
    [SITE] = {.title = "site"},
    [VERDICT] = {.title = "status"},
    [WAITING] = {.title = "waiting", .right = 1},
    [FAILING] = {.title = "failing", .right = 1},
    [RESTING] = {.title = "resting", .right = 1},
    [REVIEWS] = {.title = "reviews", .right = 1},
    [OUTBOX] = {.title = "outbox", .right = 1},
    [WORKERS] = {.title = "workers", .right = 1},
    [FINDING] = {.title = "finding", .shrinks = 1, .own_line = 1},
};

struct row {
    const char *cells[COLUMNS];
    enum status state; /* of a check */
};

/* Worst first. As for one site, a failure to measure outranks a warning. */
static const struct {
    enum status state;
    const char *name, *label;
} states[] = {
    {ST_CHECK_CRITICAL, "CRITICAL", "critical"},
    {ST_CHECK_UNKNOWN, "UNKNOWN", "unknown"},
    {ST_CHECK_WARNING, "WARNING", "warning"},
    {ST_OK, "OK", "ok"},
};

enum status status_print_row(const struct health *health, enum status_format format)
{
    const struct queue_stats *q = &health->queues;
    const struct findings *list = &health->findings;
    char summary[FINDING_LINE_MAX], shortened[FINDING_LINE_MAX];

    printf("%s\t", severity_name(list->verdict));
    if (health->failure == ST_OK)
        printf("%" PRId64 "\t%" PRId64 "\t%" PRId64 "\t%" PRId64 "\t%" PRId64 "\t%" PRId64 "\t",
               q->unprocessed - q->dead - q->held, q->failing, q->dead, q->reviews,
               q->outbox_waiting, q->workers);
    else
        fputs("-\t-\t-\t-\t-\t-\t", stdout);
    if (list->count > 0 && list->of[0].severity != SEVERITY_OK) {
        text_clean(shortened, sizeof(shortened), finding_summary(&list->of[0], summary),
                   FINDING_COLUMNS, 0);
        printf("%s [%s]", shortened, finding_kinds[list->of[0].code].code);
        if (list->count > 1)
            printf(" and %d more", list->count - 1);
    }
    return format == STATUS_CHECK ? check_state(health) : health->failure;
}

static enum status state_of(const struct site_entry *site)
{
    enum status status = site->result.status;

    return site->finished && (status == ST_OK || status >= ST_CHECK_WARNING) ? status
                                                                             : ST_CHECK_UNKNOWN;
}

static void read_row(const struct site_entry *site, struct row *row)
{
    char *rest = site_stdout(site);

    row->state = state_of(site);
    row->cells[SITE] = site->name;
    for (int column = VERDICT; column < COLUMNS; column++)
        row->cells[column] = strsep(&rest, "\t");
    if (row->cells[FINDING] != NULL)
        return;
    for (int column = WAITING; column < FINDING; column++)
        row->cells[column] = "-";
    row->cells[VERDICT] = severity_name(SEVERITY_CRITICAL);
    row->cells[FINDING] = site_error(site);
}

static const char *table_cell(const void *rows, int row, int column)
{
    return ((const struct row *)rows)[row].cells[column];
}

/* A | would begin the performance data. */
static void print_in_check(const char *text)
{
    char clean[SITE_LINE_MAX];

    text_clean(clean, sizeof(clean), text, sizeof(clean), 0);
    for (const char *c = clean; *c != '\0'; c++)
        putchar(*c == '|' ? '/' : *c);
}

static void print_problems(const struct row *rows, int count)
{
    int problems = 0;

    for (size_t s = 0; states[s].state != ST_OK; s++) {
        for (const struct row *row = rows; row < rows + count; row++) {
            if (row->state != states[s].state || ++problems > SITES_IN_LINE)
                continue;
            print_in_check(row->cells[SITE]);
            printf(" %s: ", states[s].label);
            print_in_check(row->cells[FINDING]);
            fputs(", ", stdout);
        }
    }
    if (problems > SITES_IN_LINE)
        printf("%d more sites, ", problems - SITES_IN_LINE);
    printf("%d of %d sites ok", count - problems, count);
}

static int count_state(const struct row *rows, int count, enum status state)
{
    int found = 0;

    for (int i = 0; i < count; i++)
        found += rows[i].state == state;
    return found;
}

static enum status print_check(const struct row *rows, int count)
{
    size_t worst = 0;

    while (states[worst].state != ST_OK && count_state(rows, count, states[worst].state) == 0)
        worst++;
    printf("HOOKONCE %s - ", states[worst].name);
    print_problems(rows, count);
    printf(" | sites=%d", count);
    for (size_t s = 0; s < ARRAY_LEN(states); s++)
        printf(" %s=%d", states[s].label, count_state(rows, count, states[s].state));
    for (int column = WAITING; column <= OUTBOX; column++) {
        unsigned long long sum = 0;

        for (int i = 0; i < count; i++)
            sum += strtoull(rows[i].cells[column], NULL, 10);
        printf(" %s=%llu", columns[column].title, sum);
    }
    puts("");
    return states[worst].state;
}

static enum status print_rows(const struct site_list *list, enum status_format format)
{
    struct row *rows = calloc((size_t)list->count, sizeof(*rows));
    const struct text_rows cells = {table_cell, rows, list->count};
    enum status status = sites_worst(list);

    if (rows == NULL)
        return cmd_fail(format == STATUS_CHECK ? ST_CHECK_UNKNOWN : ST_NOMEM, "out of memory");
    for (int i = 0; i < list->count; i++)
        read_row(list->of[i], &rows[i]);
    if (format == STATUS_CHECK)
        status = print_check(rows, list->count);
    else
        text_table(stdout, columns, COLUMNS, &cells, text_width(stdout));
    free(rows);
    return status;
}

static enum severity verdict_in_json(const struct site_entry *site)
{
    struct json_object *own = json_tokener_parse(site_stdout(site));
    const char *name = json_object_get_string(json_object_object_get(own, "status"));
    enum severity verdict = SEVERITY_OK;

    while (verdict < SEVERITY_CRITICAL &&
           (name == NULL || strcmp(name, severity_name(verdict)) != 0))
        verdict++;
    json_object_put(own);
    return verdict;
}

static enum status print_json(const struct site_list *list)
{
    enum severity worst = SEVERITY_OK;

    for (int i = 0; i < list->count; i++) {
        enum severity verdict = verdict_in_json(list->of[i]);

        worst = verdict > worst ? verdict : worst;
    }
    return sites_print_json(list, severity_name(worst), severity_name(SEVERITY_CRITICAL));
}

enum status status_print_sites(const struct site_list *list, enum status_format format)
{
    if (stop_requested())
        return cmd_fail(format == STATUS_CHECK ? ST_CHECK_UNKNOWN : ST_REFUSED, "interrupted");
    if (format == STATUS_PROMETHEUS)
        return status_print_metrics(list);
    return format == STATUS_JSON ? print_json(list) : print_rows(list, format);
}
