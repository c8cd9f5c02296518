#include "traffic.h"

#include "html.h"

#include <inttypes.h>
#include <stdlib.h>
#include <string.h>

static void read_hours(const char *text, struct ui_bar hours[TRAFFIC_HOURS])
{
    while (text != NULL && *text != '\0') {
        char *at;
        long ago = strtol(text, &at, 10), events = strtol(at, &at, 10),
             unprocessed = strtol(at, &at, 10);

        if (ago >= 0 && ago < TRAFFIC_HOURS) {
            hours[TRAFFIC_HOURS - 1 - ago].value += events;
            hours[TRAFFIC_HOURS - 1 - ago].bad |= unprocessed > 0;
        }
        text = at + (*at == ',');
    }
}

static void read_events(const struct db_rows *rows, int row, struct traffic *t)
{
    t->known = true;
    t->provider = db_value(rows, row, TRAFFIC_PROVIDER);
    t->events += db_number(rows, row, TRAFFIC_DAY);
    t->duplicates += db_number(rows, row, TRAFFIC_REPEATS);
    t->pending += db_number(rows, row, TRAFFIC_WAITING);
    t->dead += db_number(rows, row, TRAFFIC_RESTING);
    read_hours(db_value(rows, row, TRAFFIC_BARS), t->hours);
}

static void read_responses(const struct db_rows *rows, int row, struct traffic *t)
{
    char age[TEXT_AGE_MAX];

    t->known = true;
    t->rejected += db_number(rows, row, HEALTH_REFUSED);
    t->failed += db_number(rows, row, HEALTH_FAILED);
    if (db_value(rows, row, HEALTH_LAST) != NULL)
        snprintf(t->last_event, sizeof(t->last_event), "%s ago",
                 text_age(db_number(rows, row, HEALTH_LAST), age));
}

void traffic_read(const struct health *health, const struct db_rows *rows, const char *endpoint,
                  struct traffic *traffic)
{
    const struct db_rows *responses = health->endpoints;
    const struct conf_endpoint *section =
        endpoint != NULL && health->conf != NULL ? conf_endpoint(health->conf, endpoint) : NULL;

    *traffic = (struct traffic){.known = section != NULL && !conf_lacks(health->conf, endpoint)};
    if (section != NULL && section->wrong == NULL)
        traffic->provider = section->policy.scheme->provider;
    for (int row = 0; row < db_rows_count(rows); row++) {
        if (endpoint == NULL || strcmp(db_value(rows, row, TRAFFIC_ENDPOINT), endpoint) == 0)
            read_events(rows, row, traffic);
    }
    for (int row = 0; responses != NULL && row < db_rows_count(responses); row++) {
        if (endpoint == NULL || strcmp(db_value(responses, row, HEALTH_ENDPOINT), endpoint) == 0)
            read_responses(responses, row, traffic);
    }
}

void traffic_stats(struct buf *out, const struct health *health, const struct traffic *traffic)
{
    char note[HTML_PHRASE_MAX];

    ui_stat_count(out, "Events, 24 h", traffic->events,
                  html_phrase("# duplicate{|s} suppressed", traffic->duplicates, NULL, note));
    ui_stat_count(out, "Pending", traffic->pending,
                  html_phrase("# worker{|s} running", health->queues.workers, NULL, note));
    ui_stat_count(out, "Dead-lettered", traffic->dead,
                  traffic->dead > 0 ? "waiting for a retry or a skip" : "nothing to retry");
    ui_stat_count(out, "Rejected, 24 h", traffic->rejected,
                  html_phrase("and # server error{|s}", traffic->failed, NULL, note));
}

void traffic_chart(struct buf *out, const struct traffic *traffic, bool with_axis)
{
    static const char *const axis[] = {"48 h ago", "24 h ago", "now", NULL};
    char summary[128];
    int64_t peak = 0;
    int unprocessed = 0;

    for (int i = 0; i < TRAFFIC_HOURS; i++) {
        peak = traffic->hours[i].value > peak ? traffic->hours[i].value : peak;
        unprocessed += traffic->hours[i].bad;
    }
    snprintf(summary, sizeof(summary),
             "Peak: %" PRId64 " events per hour; %d of 48 hours have unprocessed events.", peak,
             unprocessed);
    ui_chart(out,
             &(struct ui_chart){traffic->hours, TRAFFIC_HOURS, summary, with_axis ? axis : NULL});
    html_element(out, "small", with_axis ? summary : NULL);
}
