/* events_filter.h: the filter by which lists, exports and actions select events, in the CLI and in
 * the dashboard. Its conditions are :event_scope in sql_parts.sql, and :events_matching in
 * events.sql. A filter points to the caller's texts, and may be copied. */
#ifndef HOOKONCE_ADMIN_EVENTS_FILTER_H
#define HOOKONCE_ADMIN_EVENTS_FILTER_H

#include "postgres/db.h"

#define EVENTS_SECOND   INT64_C(1000000) /* times here are microseconds since 1970 */
#define EVENTS_TIME_MAX 64
#define EVENTS_WHEN_MAX 4096

/* NULL and 0 match everything. */
struct events_filter {
    const char *endpoint;
    /* The event has this forward, which may be NAME/TENANT. state and cause are then those of that
     * forward, and an action changes nothing else. */
    const char *forward;
    const char *type;     /* separated by commas; each may contain *: "invoice.*" */
    const char *state;    /* one or more of RECEIPT_STATES, separated by spaces */
    const char *cause;    /* a cause's name, or part of the error */
    bool failed;          /* has failed at some time (event_failures.h) */
    const char *word;     /* a search for it finds the event (search.h) */
    bool subjects_only;   /* for that search */
    const char *ids;      /* separated by newlines; "" matches nothing */
    bool ids_piped;       /* they are a query's result, not an operator's choice */
    int64_t since, until; /* of received_at; until is exclusive */
    const char *until_id; /* a cursor: also the events at until whose id is smaller */
    /* Conditions on the request, separated by newlines. events_filter_add_when writes them. */
    char when[EVENTS_WHEN_MAX];
    /* The keys that a search has found; no other event matches. Without them, a word matches
     * nothing. */
    const char *found;
    /* The customers whose address the word is. events_search looks them up if this is NULL. */
    const char *customers;
};

/* Adds a condition that is written as a forward's "when". Returns NULL, or what is wrong with it,
 * in words that follow the name of the option or field. */
const char *events_filter_add_when(struct events_filter *filter, const char *text) MUST_CHECK;
/* Copies the condition number n, from 0. Returns false after the last one. */
bool events_filter_when(const struct events_filter *filter, int n,
                        char out[EVENTS_WHEN_MAX]) MUST_CHECK;

/* Returns whether the filter matches every event. */
bool events_filter_is_empty(const struct events_filter *filter) MUST_CHECK;
/* Returns whether it has to read payloads, which takes long for many events. */
bool events_filter_reads_payloads(const struct events_filter *filter) MUST_CHECK;

/* Searches the filter's period for its word, if it has one, and adds the matches to filter->found.
 * That and filter->customers point into *keys, which must be NULL or from the previous call, and
 * which the caller frees. The caller has begun a transaction with view_begin. */
enum status events_search(struct db *db, struct events_filter *filter, struct db_rows **keys);

/* Returns the values of the set "filters" of sql_parts.sql, which point into filter and period,
 * so neither may be a copy that ends before them. period has EVENTS_PERIOD_MAX bytes; gcc 11 warns
 * wrongly if the declaration says so. */
enum { EVENTS_PERIOD_MAX = 2 * EVENTS_TIME_MAX + 4 };
struct filters_values events_bind(const struct events_filter *filter, char *period);
/* The same with a period that lives until the end of the enclosing block. */
#define EVENTS_FILTERS(...) events_bind(__VA_ARGS__, (char[EVENTS_PERIOD_MAX]){0})

/* Writes a time in UTC, or "" for 0. Returns out. */
const char *events_format_time(int64_t time, char out[EVENTS_TIME_MAX]);

#endif
