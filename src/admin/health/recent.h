/* recent.h: runs the queries that examine a sample of recent events, :filters_recent of
 * filters.sql. Each of them reads thousands of events, and the check runs every minute. So one
 * survey reads them first, in the same snapshot, and shows which queries cannot find anything. */
#ifndef HOOKONCE_HEALTH_RECENT_H
#define HOOKONCE_HEALTH_RECENT_H

#include "common/jsonbuild.h"
#include "rules.h"

/* Adds the usable forwards to a JSON array, each as {"sink", "section", "filter", "rules"}. The
 * last two are the JSON texts of inbox/forward_rules.h. */
void recent_list_forwards(const struct conf *conf, struct jsonbuild list);

/* As health_query. only: the endpoint whose events are sampled; NULL: all. argument: a JSON
 * text for the query; NULL if it has none. */
enum status recent_query(struct health *h, struct db *db, const char *query,
                         const struct conf_endpoint *only, const struct buf *argument,
                         struct db_rows **rows);

/* Loads h->survey, if there is a configuration. */
enum status recent_survey(struct health *h, struct db *db);
/* Returns false if the survey shows that the query of that name leads to no finding. recent.sql
 * must have a condition for it. */
bool recent_may_find(const struct health *h, const char *query);
/* Returns whether an event of the endpoint has reached neither a handler nor a forward. */
bool recent_has_unreached(const struct health *h, const struct conf_endpoint *e);
/* Returns whether the sink takes a type of which a recent event has no forward to it. */
bool recent_lacks_forward(const struct health *h, const struct conf_sink *sink);

#endif
