#include "status_metrics.h"

#include "admin/metrics.h"
#include "cli/health_report.h"

#include <stdio.h>
#include <string.h>

enum { FAMILIES_MAX = 256 };

#define HELP "# HELP "

struct family {
    const char *name; /* ends with a blank */
    struct buf text;
    bool typed;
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
    buf_init(&f->text, INT32_MAX);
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

/* A site without metrics of its own must not just disappear. */
static enum status print_site_up(const struct site_list *list)
{
    struct buf out;

    buf_init(&out, INT32_MAX);
    buf_text(&out, HELP "hookonce_site_up 0 if the site could not be measured.\n"
                        "# TYPE hookonce_site_up gauge\n");
    for (int i = 0; i < list->count; i++)
        add_series(&out, list->of[i]->name,
                   list->of[i]->result.status == ST_OK ? "hookonce_site_up 1"
                                                       : "hookonce_site_up 0");
    return health_report_write(&out, sites_worst(list));
}

enum status status_print_metrics(const struct site_list *list)
{
    struct families all = {0};
    enum status status = print_site_up(list);

    for (int i = 0; i < list->count; i++)
        add_lines(&all, list->of[i]->name, site_stdout(list->of[i]));
    for (int i = 0; i < all.count; i++)
        status = health_report_write(&all.of[i].text, status);
    return status;
}
