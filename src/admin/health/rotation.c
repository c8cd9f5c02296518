/* The finding about an old secret that is still valid. It names the step that the rotation waits
 * for. It is a notice while the operator may still be at work, or while there is no traffic. */
#include "rules.h"

#include "admin/health/rotation.sql.h"
#include "common/text.h"
#include "worker/rotation_progress.h"

#include <stdio.h>
#include <sys/stat.h>

enum { GRACE_SECONDS = 15 * 60, OVERDUE_SECONDS = 86400 };
enum { STARTED, VERIFIED, OLD_USED, EXPIRED, ERROR, ACCEPTING, REJECTING };

/* detail: why the old secret is still valid. patience: the seconds until that is a warning. */
static void add(struct health *h, struct finding f, int patience, const char *detail,
                const char *advice)
{
    char steps[FINDING_DETAIL_MAX];

    if (audience_get() == AUDIENCE_TERMINAL)
        snprintf(steps, sizeof(steps),
                 "%s. To end the old secret at once, run hookonce rotate %s --revoke", advice,
                 f.subject);
    else
        snprintf(steps, sizeof(steps),
                 "%s. To end the old secret at once, remove old_secret from the configuration",
                 advice);
    f.advice = steps;
    f.severity = patience == 0 || h->now - f.since >= patience ? SEVERITY_WARNING : SEVERITY_OK;
    findings_add(&h->findings, &f, "the old secret is still valid, because %s", detail);
}

/* A provider that signs with all of its secrets has used the new one from the start. */
static void add_unverified(struct health *h, struct finding f, const struct conf_endpoint *e,
                           bool old_was_used)
{
    if (!old_was_used)
        add(h, f, OVERDUE_SECONDS, "the new one has verified no delivery yet",
            "have the provider send an event");
    else
        add(h, f, e->policy.scheme->signature_list ? 0 : GRACE_SECONDS,
            "deliveries match only that one: the new secret is mistyped, or the provider does not use it yet",
            "compare the new secret with the provider's, and if they differ, rotate again");
}

/* Returns the first forward that has rejected the new secret, or else the first that is untested;
 * NULL if all have accepted it. */
static const struct conf_sink *find_awaited(const struct conf_endpoint *e,
                                            const struct db_rows *rows)
{
    const struct conf_sink *untested = NULL;

    for (int i = 0; i < e->forwards.count; i++) {
        const struct conf_sink *sink = e->forwards.sinks[i];

        if (text_has_word(db_value(rows, 0, REJECTING), sink->name))
            return sink;
        if (untested == NULL && rotation_awaits(sink) &&
            !text_has_word(db_value(rows, 0, ACCEPTING), sink->name))
            untested = sink;
    }
    return untested;
}

static void add_route(struct health *h, struct finding f, const struct conf_sink *sink,
                      const struct db_rows *rows)
{
    char detail[FINDING_DETAIL_MAX];

    if (text_has_word(db_value(rows, 0, REJECTING), sink->name)) {
        snprintf(detail, sizeof(detail), "the route of forward %s rejects the new one", sink->name);
        add(h, f, GRACE_SECONDS, detail,
            "give the route the new secret, also as HOOKONCE_SECRET if that is the old one; the next event tests it again");
    } else if (sink->max_attempts == 1) {
        snprintf(detail, sizeof(detail),
                 "forward %s has only one attempt, and so cannot test the new one", sink->name);
        add(h, f, GRACE_SECONDS, detail, "give the route the new secret");
    } else {
        snprintf(detail, sizeof(detail), "forward %s has delivered no event with the new one alone",
                 sink->name);
        add(h, f, OVERDUE_SECONDS, detail,
            "give the route the new secret, and wait for an event that it takes");
    }
}

static void classify(struct health *h, const struct conf_endpoint *e, const struct db_rows *rows)
{
    struct finding f = {.code = FINDING_ROTATION_UNFINISHED, .subject = e->name};
    const struct conf_sink *awaited;
    struct stat st;

    if (db_rows_count(rows) == 0) {
        f.since = stat(h->conf->source, &st) == 0 ? st.st_mtime : h->now;
        add(h, f, OVERDUE_SECONDS, "no worker has checked the new one yet",
            "a worker or its cron job does that every minute, if it can read the secrets");
        return;
    }
    f.since = db_number(rows, 0, STARTED);
    awaited = find_awaited(e, rows);
    if (db_value(rows, 0, ERROR) != NULL)
        add(h, f, 0, db_value(rows, 0, ERROR), "let the worker's user write in that directory");
    else if (!db_true(rows, 0, VERIFIED))
        add_unverified(h, f, e, db_true(rows, 0, OLD_USED));
    else if (awaited != NULL)
        add_route(h, f, awaited, rows);
    else if (e->rotation.state == ROTATION_OPEN || !db_true(rows, 0, EXPIRED))
        add(h, f, GRACE_SECONDS, "no worker on this host has made it expire yet",
            "the new secret works, so only a worker or its cron job must run here");
}

enum status evaluate_rotations(struct health *h, struct db *db)
{
    for (int i = 0; h->conf != NULL && !awaits_migration(h) && i < h->conf->count; i++) {
        const struct conf_endpoint *e = &h->conf->endpoints[i];
        SCOPED(db_rows) *rows = NULL;

        if (e->wrong != NULL || e->rotation.state == ROTATION_NONE)
            continue;
        TRY(db_query(db,
                     SQL(rotation_state, .endpoint = TEXT(e->name), .rotation = INT(e->rotation.id),
                         .is_known = BOOL(e->rotation.state == ROTATION_OPEN)),
                     &rows));
        classify(h, e, rows);
    }
    return ST_OK;
}
