#include "status_check.h"

#include <inttypes.h>

enum { FINDINGS_IN_LINE = 8, SUMMARY_COLUMNS = 400 };

static const struct plugin_state {
    const char *name;
    enum status status;
} states[] = {
    [SEVERITY_OK] = {"OK", ST_OK},
    [SEVERITY_WARNING] = {"WARNING", ST_CHECK_WARNING},
    [SEVERITY_CRITICAL] = {"CRITICAL", ST_CHECK_CRITICAL},
};

/* A plugin that cannot measure reports UNKNOWN, unless something else is known to be critical. A
 * schema that is too old is such knowledge: no request can be stored. */
static struct plugin_state state_of(const struct health *h)
{
    int critical = 0;

    for (int i = 0; i < h->findings.count; i++)
        critical += h->findings.of[i].severity == SEVERITY_CRITICAL;
    if (h->failure != ST_OK && h->failure != ST_DB_SCHEMA_OLD && critical <= 1)
        return (struct plugin_state){"UNKNOWN", ST_CHECK_UNKNOWN};
    return states[h->findings.verdict];
}

/* Replaces |, which begins the performance data in a monitoring plugin's output. */
static void print_finding(const struct finding *f)
{
    char summary[FINDING_LINE_MAX], shortened[FINDING_LINE_MAX];

    text_clean(shortened, sizeof(shortened), finding_check_summary(f, summary), SUMMARY_COLUMNS, 0);
    for (const char *c = shortened; *c != '\0'; c++)
        putchar(*c == '|' ? '/' : *c);
    printf(" [%s], ", finding_kinds[f->code].code);
}

static void print_findings(const struct findings *list)
{
    int count = 0;

    for (; count < list->count && list->of[count].severity != SEVERITY_OK; count++) {
        if (count < FINDINGS_IN_LINE)
            print_finding(&list->of[count]);
    }
    if (count > FINDINGS_IN_LINE)
        printf("%d more findings, ", count - FINDINGS_IN_LINE);
}

static void print_with_thresholds(const char *label, int64_t value, const char *unit,
                                  int64_t warning, int64_t critical)
{
    printf(" %s=%" PRId64 "%s;%" PRId64 ";%" PRId64, label, value, unit, warning, critical);
}

static void print_figures(const struct health *h)
{
    const struct queue_stats *q = &h->queues;
    const struct thresholds *t = &h->thresholds;
    const char *failing = findings_failing(&h->findings, NULL);
    char age[TEXT_AGE_MAX];

    printf("%" PRId64 " pending, due for %s, ", q->unprocessed - q->dead,
           text_age(q->due_seconds, age));
    printf("%" PRId64 " dead-lettered, %" PRId64 " open reviews, ", q->dead, q->reviews);
    printf("messages unsent for %s", text_age(q->unsent_seconds, age));
    if (h->findings.verdict == SEVERITY_OK && failing != NULL)
        printf(", but %s", failing);
    printf(" | waiting=%" PRId64, q->unprocessed - q->dead);
    print_with_thresholds("due", q->due_seconds, "s", t->warn_age, t->crit_age);
    printf(" failing=%" PRId64 " resting=%" PRId64, q->retrying, q->dead);
    print_with_thresholds("reviews", q->reviews, "", t->warn_reviews, t->crit_reviews);
    printf(" outbox=%" PRId64, q->outbox_unsent);
    print_with_thresholds("unsent", q->unsent_seconds, "s", t->warn_age, t->crit_age);
    print_with_thresholds("failed", h->hour_failed, "", t->warn_failed, t->crit_failed);
    printf(" refused=%" PRId64 ";%" PRId64, h->hour_rejected,
           t->warn_rejected < 0 ? HEALTH_REJECTED_MIN : t->warn_rejected);
}

static void print_spool_figures(const struct health *h)
{
    const struct spool_usage total = spool_health_total(&h->spools);

    if (h->spools.local.name == NULL && total.files + total.bad == 0)
        return;
    if (h->failure != ST_OK)
        printf(", %" PRId64 " spooled |", total.files);
    printf(" spool=%" PRId64 " spool_bytes=%" PRId64 "B", total.files, total.bytes);
    printf(" spool_age=%" PRId64 "s spool_bad=%" PRId64, total.oldest_seconds, total.bad);
}

enum status status_check_state(const struct health *health)
{
    return state_of(health).status;
}

enum status status_check_print(const struct health *health)
{
    const struct plugin_state state = state_of(health);

    printf("HOOKONCE %s - ", state.name);
    print_findings(&health->findings);
    if (health->failure == ST_OK)
        print_figures(health);
    else
        fputs("inbox not checked", stdout);
    print_spool_figures(health);
    puts("");
    return state.status;
}
