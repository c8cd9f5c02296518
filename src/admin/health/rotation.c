/* The finding about an old secret that is still valid. It names the step that the rotation waits
 * for. It is a notice while the operator may still be at work, or while there is no traffic. */
#include "rules.h"

#include "admin/health/rotation.sql.h"
#include "admin/rotation_proof.h"
#include "common/text.h"
#include "worker/rotation_progress.h"

#include <stdio.h>
#include <sys/stat.h>

enum { GRACE_SECONDS = 15 * 60, OVERDUE_SECONDS = 86400 };
enum { STARTED, VERIFIED, OLD_USED, EXPIRED, ERROR, ACCEPTING, REJECTING, LAST_TEST, MAY_READ };
enum { RECENT_VERIFIED, RECENT_OLD_USED };

/* The step that a rotation waits for. */
struct step {
    char detail[FINDING_DETAIL_MAX]; /* why the old secret is still valid; "": it is not */
    const char *advice;
    int64_t since; /* 0: unknown */
    int patience;  /* the seconds from then until the finding is a warning */
    enum {
        UNPROVEN,   /* ending the old secret may reject deliveries or forwards */
        UNTESTABLE, /* only the operator can know that the remaining routes have the new secret */
        PROVEN
    } proof;
};

/* What the deliveries say about the new secret. */
struct evidence {
    int64_t verified_at; /* 0: it has verified none */
    bool old_was_used;
    bool is_current; /* includes the deliveries since a worker's last check */
};

static void set_step(struct step *s, int patience, const char *detail, const char *advice)
{
    snprintf(s->detail, sizeof(s->detail), "%s", detail);
    s->patience = patience;
    s->advice = advice;
}

/* A provider that signs with all of its secrets has used the new one from the start. */
static void await_delivery(struct step *s, const struct conf_endpoint *e,
                           const struct evidence *seen)
{
    if (seen->old_was_used)
        set_step(
            s, e->policy.scheme->signature_list ? 0 : GRACE_SECONDS,
            "deliveries match only that one: the new secret is mistyped, or the provider does not use it yet",
            "compare the new secret with the provider's, and if they differ, rotate again");
    else if (seen->is_current)
        set_step(s, OVERDUE_SECONDS, "the new one has verified no delivery yet",
                 "have the provider send an event");
    else
        set_step(
            s, OVERDUE_SECONDS, "the new one had verified no delivery when a worker last checked",
            "a worker checks every minute; if no event has arrived, have the provider send one");
}

/* Returns the first forward that has rejected the new secret, or else one that is untested, if
 * possible one that can be tested; NULL if all have accepted it. */
static const struct conf_sink *find_awaited(const struct conf_endpoint *e,
                                            const struct db_rows *rows)
{
    const struct conf_sink *untested = NULL;

    for (int i = 0; i < e->forwards.count; i++) {
        const struct conf_sink *sink = e->forwards.sinks[i];

        if (text_has_word(db_value(rows, 0, REJECTING), sink->name))
            return sink;
        if ((untested == NULL || untested->max_attempts == 1) && rotation_awaits(sink) &&
            !text_has_word(db_value(rows, 0, ACCEPTING), sink->name))
            untested = sink;
    }
    return untested;
}

static void await_route(struct step *s, const struct conf_sink *sink, const struct db_rows *rows)
{
    char detail[FINDING_DETAIL_MAX];

    if (text_has_word(db_value(rows, 0, REJECTING), sink->name)) {
        snprintf(detail, sizeof(detail), "the route of forward %s rejects the new one", sink->name);
        set_step(
            s, GRACE_SECONDS, detail,
            "give the route the new secret, also as HOOKONCE_SECRET if that is the old one; the next event tests it again");
    } else if (sink->max_attempts == 1) {
        snprintf(detail, sizeof(detail),
                 "forward %s has only one attempt, and so cannot test the new one", sink->name);
        set_step(s, GRACE_SECONDS, detail, "give each such route the new secret");
        s->proof = UNTESTABLE;
    } else {
        snprintf(detail, sizeof(detail), "forward %s has delivered no event with the new one alone",
                 sink->name);
        set_step(s, OVERDUE_SECONDS, detail,
                 "give the route the new secret, and wait for an event that it takes");
    }
}

/* The worker has had no time before the last proof arrived. */
static void await_expiry(struct step *s, const struct db_rows *rows, int64_t verified_at)
{
    if (verified_at > s->since)
        s->since = verified_at;
    if (db_number(rows, 0, LAST_TEST) > s->since)
        s->since = db_number(rows, 0, LAST_TEST);
    set_step(s, GRACE_SECONDS, "no worker on this host has made it expire yet",
             "the new secret works, and a worker or its cron job ends the old one within a minute");
    s->proof = PROVEN;
}

/* A worker notes the evidence only once a minute, so the latest receipts are read too, if the role
 * may read their requests. */
static enum status gather(struct db *db, const struct conf_endpoint *e, const struct db_rows *state,
                          struct evidence *seen)
{
    SCOPED(db_rows) *rows = NULL;

    *seen = (struct evidence){db_number(state, 0, VERIFIED), db_true(state, 0, OLD_USED), false};
    if (seen->verified_at != 0 || e->rotation.state != ROTATION_OPEN ||
        !db_true(state, 0, MAY_READ))
        return ST_OK;
    TRY(db_query(db,
                 SQL(rotation_recent, .endpoint = TEXT(e->name), .rotation = INT(e->rotation.id)),
                 &rows));
    seen->verified_at = db_number(rows, 0, RECENT_VERIFIED);
    seen->old_was_used |= db_true(rows, 0, RECENT_OLD_USED);
    seen->is_current = true;
    return ST_OK;
}

static enum status find_step(struct db *db, const struct conf_endpoint *e, struct step *s)
{
    const bool is_known = e->rotation.state == ROTATION_OPEN;
    SCOPED(db_rows) *rows = NULL;
    const struct conf_sink *awaited;
    struct evidence seen;

    *s = (struct step){0};
    TRY(db_query(db,
                 SQL(rotation_state, .endpoint = TEXT(e->name), .rotation = INT(e->rotation.id),
                     .is_known = BOOL(is_known)),
                 &rows));
    if (db_rows_count(rows) == 0) {
        set_step(s, OVERDUE_SECONDS, "no worker has checked the new one yet",
                 "a worker or its cron job does that every minute, if it can read the secrets");
        return ST_OK;
    }
    TRY(gather(db, e, rows, &seen));
    s->since = db_number(rows, 0, STARTED);
    awaited = find_awaited(e, rows);
    if (db_value(rows, 0, ERROR) != NULL) {
        set_step(s, 0, db_value(rows, 0, ERROR), "let the worker's user write in that directory");
        s->proof = awaited == NULL ? PROVEN : UNPROVEN;
    } else if (seen.verified_at == 0) {
        await_delivery(s, e, &seen);
    } else if (awaited != NULL) {
        await_route(s, awaited, rows);
    } else if (is_known || !db_true(rows, 0, EXPIRED)) {
        await_expiry(s, rows, seen.verified_at);
    }
    if (!is_known) /* the row may describe an earlier rotation */
        s->proof = UNPROVEN;
    return ST_OK;
}

enum status rotation_find_obstacle(struct db *db, const struct conf_endpoint *e,
                                   char obstacle[FINDING_DETAIL_MAX])
{
    struct step s = {.detail = "this command cannot read the secrets"};

    if (e->rotation.state == ROTATION_OPEN)
        TRY(find_step(db, e, &s));
    snprintf(obstacle, FINDING_DETAIL_MAX, "%s", s.proof == PROVEN ? "" : s.detail);
    return ST_OK;
}

/* The old secret is a safeguard, so the advice ends it only if nothing depends on it any more. */
static void write_advice(const struct step *s, const char *endpoint, char out[FINDING_DETAIL_MAX])
{
    const char *when = s->proof == PROVEN ? "To end the old secret at once" : "After that";

    if (s->proof == UNPROVEN)
        snprintf(out, FINDING_DETAIL_MAX, "%s", s->advice);
    else if (audience_get() == AUDIENCE_TERMINAL)
        snprintf(out, FINDING_DETAIL_MAX, "%s. %s, run hookonce rotate %s --revoke", s->advice,
                 when, endpoint);
    else
        snprintf(out, FINDING_DETAIL_MAX, "%s. %s, remove old_secret from the configuration",
                 s->advice, when);
}

static void add(struct health *h, const struct conf_endpoint *e, const struct step *s)
{
    char advice[FINDING_DETAIL_MAX];
    struct finding f = {.code = FINDING_ROTATION_UNFINISHED,
                        .subject = e->name,
                        .since = s->since,
                        .advice = advice};
    struct stat st;

    if (f.since == 0)
        f.since = stat(h->conf->source, &st) == 0 ? st.st_mtime : h->now;
    f.severity =
        s->patience == 0 || h->now - f.since >= s->patience ? SEVERITY_WARNING : SEVERITY_OK;
    write_advice(s, e->name, advice);
    findings_add(&h->findings, &f, "the old secret is still valid, because %s", s->detail);
}

enum status evaluate_rotations(struct health *h, struct db *db)
{
    for (int i = 0; h->conf != NULL && !awaits_migration(h) && i < h->conf->count; i++) {
        const struct conf_endpoint *e = &h->conf->endpoints[i];
        struct step step;

        if (e->wrong != NULL || e->rotation.state == ROTATION_NONE)
            continue;
        TRY(find_step(db, e, &step));
        if (step.detail[0] != '\0')
            add(h, e, &step);
    }
    return ST_OK;
}
