/* endpoints.h: what the overview and /endpoint both show of an endpoint: its traffic of the last 48
 * hours, its response times, its status, and the form to pause it. */
#ifndef HOOKONCE_DASHBOARD_ENDPOINTS_H
#define HOOKONCE_DASHBOARD_ENDPOINTS_H

#include "admin/health.h"
#include "page.h"
#include "ui.h"

#define TRAFFIC_HOURS 48

struct traffic {
    bool known;           /* to the configuration or the database */
    bool has_real;        /* one of the events is from the provider, and no test event */
    const char *provider; /* may be NULL */
    int64_t events, duplicates, rejected, failed; /* within 24 hours */
    int64_t pending, dead;
    int64_t retrying_forwards;
    char last_event[TEXT_AGE_MAX + 8];  /* "3m 2s ago"; "" if there is none */
    struct ui_bar hours[TRAFFIC_HOURS]; /* the oldest first */
};

/* Sums the rows of health_traffic, and points into them. endpoint NULL: all endpoints. */
void traffic_read(const struct health *health, const struct db_rows *rows, const char *endpoint,
                  struct traffic *traffic);
/* Marks the endpoint's hours among the rows of event_failures_hours, which may be NULL. */
void traffic_mark_failures(const struct db_rows *rows, const char *endpoint,
                           struct traffic *traffic);
/* Adds the figures to a <div class="stats">. */
void traffic_stats(struct buf *out, const struct health *health, const struct traffic *traffic);
void traffic_chart(struct buf *out, const struct traffic *traffic, bool with_axis);

/* Adds a card with each endpoint's response time percentiles of the last 24 hours, beside its
 * provider's timeout. Adds nothing if there were no requests. */
void latency_table(struct page *p, const struct health *health);
/* The same for one endpoint, with a histogram. */
void latency_histogram(struct page *p, const struct health *health, const char *endpoint);

/* Adds the status that the endpoint's most severe finding gives it. */
void endpoint_badge(struct page *p, const struct health *health, const char *name,
                    const struct traffic *traffic);
/* Adds the status of a forward, or of another sink. */
void sink_badge(struct buf *out, const struct sink_backlog *sink, enum sink_state state);
/* Adds the Pause or Resume form, if the user and the database role may use it. */
void pause_form(struct page *p, const struct health *health, const char *endpoint);

#endif
