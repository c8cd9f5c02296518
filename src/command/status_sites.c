#include "status_sites.h"

#include "admin/metrics.h"
#include "cli/cmd.h"
#include "cli/health_report.h"
#include "common/jsonobject.h"
#include "common/stop.h"
#include "status_check.h"

#include <inttypes.h>
#include <json-c/json_tokener.h>
#include <stdlib.h>
#include <string.h>

enum { SITES_IN_LINE = 8, FINDING_COLUMNS = 200 };

/* A site's process prints the columns from VERDICT on, separated by tabs. */
enum { SITE, VERDICT, PENDING, RETRYING, DEAD, REVIEWS, OUTBOX, WORKERS, FINDING, COLUMNS };
static const struct text_column columns[COLUMNS] = {
    [SITE] = {.title = "site"},
    [VERDICT] = {.title = "status"},
    [PENDING] = {.title = "pending", .right = 1},
    [RETRYING] = {.title = "retrying", .right = 1},
    [DEAD] = {.title = "dead-lettered", .right = 1},
    [REVIEWS] = {.title = "reviews", .right = 1},
    [OUTBOX] = {.title = "unsent", .right = 1},
    [WORKERS] = {.title = "workers", .right = 1},
    [FINDING] = {.title = "finding", .shrinks = 1, .own_line = 1},
};

/* The labels of the performance data, which scripts read. */
static const char *const check_labels[] = {
    [PENDING] = "waiting", [RETRYING] = "failing", [DEAD] = "resting",
    [REVIEWS] = "reviews", [OUTBOX] = "outbox",
};

struct row {
    const char *cells[COLUMNS];
    enum status state; /* for --check: ST_OK or ST_CHECK_* */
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

    printf("%s\t", findings_verdict(list));
    if (health->failure == ST_OK)
        printf("%" PRId64 "\t%" PRId64 "\t%" PRId64 "\t%" PRId64 "\t%" PRId64 "\t%" PRId64 "\t",
               q->unprocessed - q->dead - q->held, q->retrying, q->dead, q->reviews,
               q->outbox_unsent, q->workers);
    else
        fputs("-\t-\t-\t-\t-\t-\t", stdout);
    if (list->verdict == SEVERITY_OK && findings_failing(list, NULL) != NULL) {
        fputs(findings_failing(list, NULL), stdout);
    } else if (list->count > 0 && list->of[0].severity != SEVERITY_OK) {
        text_clean(shortened, sizeof(shortened),
                   format == STATUS_CHECK ? finding_check_summary(&list->of[0], summary)
                                          : finding_summary(&list->of[0], summary),
                   FINDING_COLUMNS, 0);
        printf("%s [%s]", shortened, finding_kinds[list->of[0].code].code);
        if (list->count > 1)
            printf(" and %d more", list->count - 1);
    }
    return format == STATUS_CHECK ? status_check_state(health) : health->failure;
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
    for (int column = PENDING; column < FINDING; column++)
        row->cells[column] = "-";
    row->cells[VERDICT] = severity_name(SEVERITY_CRITICAL);
    row->cells[FINDING] = site_error(site);
}

static const char *table_cell(const void *rows, int row, int column)
{
    return ((const struct row *)rows)[row].cells[column];
}

/* Replaces |, which begins the performance data in a monitoring plugin's output. */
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

    for (size_t s = 0; s < ARRAY_LEN(states); s++) {
        for (const struct row *row = rows; row < rows + count; row++) {
            if (row->state != states[s].state ||
                (row->state == ST_OK && row->cells[FINDING][0] == '\0') ||
                ++problems > SITES_IN_LINE)
                continue;
            print_in_check(row->cells[SITE]);
            printf(" %s: ", row->state == ST_OK ? row->cells[VERDICT] : states[s].label);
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
    for (int column = PENDING; column <= OUTBOX; column++) {
        unsigned long long sum = 0;

        for (int i = 0; i < count; i++)
            sum += strtoull(rows[i].cells[column], NULL, 10);
        printf(" %s=%llu", check_labels[column], sum);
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
    SCOPED(json_object) *own = json_tokener_parse(site_stdout(site));
    const char *name = json_object_get_string(json_object_object_get(own, "status"));
    enum severity verdict = SEVERITY_OK;

    while (verdict < SEVERITY_CRITICAL &&
           (name == NULL || strcmp(name, severity_name(verdict)) != 0))
        verdict++;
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

enum { FAMILIES_MAX = 256 };

#define HELP "# HELP "

struct family {
    const char *name; /* points into its HELP line, where a space ends it */
    struct buf text;
    bool typed; /* text has the TYPE line */
};

struct families {
    struct family of[FAMILIES_MAX];
    int count;
};

/* Returns the family of a HELP line, which must outlive it; NULL if there are too many. */
static struct family *family_of(struct families *all, const char *help)
{
    const char *name = help + strlen(HELP);
    struct family *f = all->of;

    while (f < all->of + all->count && strncmp(f->name, name, strcspn(name, " ") + 1) != 0)
        f++;
    if (f < all->of + all->count)
        return f;
    if (all->count == FAMILIES_MAX)
        return NULL;
    all->count++;
    *f = (struct family){.name = name};
    f->text = BUF(INT32_MAX);
    buf_format(&f->text, "%s\n", help);
    return f;
}

static void add_series(struct buf *out, const char *site, const char *series)
{
    size_t len = strcspn(series, "{ ");

    buf_add(out, series, len);
    metrics_add_label(out, true, "site", site);
    buf_format(out, series[len] == '{' ? ",%s\n" : "}%s\n", series + len + (series[len] == '{'));
}

static void add_lines(struct families *all, const char *site, char *text)
{
    struct family *f = NULL;
    char *end;

    for (char *line = text; (end = strchr(line, '\n')) != NULL; line = end + 1) {
        *end = '\0';
        if (strncmp(line, HELP, strlen(HELP)) == 0) {
            f = family_of(all, line);
        } else if (f != NULL && line[0] != '#') {
            add_series(&f->text, site, line);
        } else if (f != NULL && !f->typed) {
            buf_format(&f->text, "%s\n", line);
            f->typed = true;
        }
    }
}

/* A site that could not be measured prints no metrics. This one keeps it from going unnoticed. */
static enum status print_site_up(const struct site_list *list)
{
    SCOPED(buf) out = BUF(INT32_MAX);

    buf_text(&out, HELP "hookonce_site_up 0 if the site could not be measured.\n"
                        "# TYPE hookonce_site_up gauge\n");
    for (int i = 0; i < list->count; i++)
        add_series(&out, list->of[i]->name,
                   list->of[i]->result.status == ST_OK ? "hookonce_site_up 1"
                                                       : "hookonce_site_up 0");
    return health_report_write(&out, sites_worst(list));
}

/* Prometheus requires the series of a metric family to be adjacent, so the sites' outputs are
 * merged. Every series gets the label site. Returns sites_worst. */
static enum status print_metrics(const struct site_list *list)
{
    struct families all = {0};
    enum status status = print_site_up(list);

    for (int i = 0; i < list->count; i++)
        add_lines(&all, list->of[i]->name, site_stdout(list->of[i]));
    for (int i = 0; i < all.count; i++)
        status = health_report_write(&all.of[i].text, status);
    return status;
}

enum status status_print_sites(const struct site_list *list, enum status_format format)
{
    if (stop_requested())
        return cmd_fail(format == STATUS_CHECK ? ST_CHECK_UNKNOWN : ST_REFUSED, "interrupted");
    if (format == STATUS_PROMETHEUS)
        return print_metrics(list);
    return format == STATUS_JSON ? print_json(list) : print_rows(list, format);
}
