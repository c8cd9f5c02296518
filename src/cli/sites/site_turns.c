/* Decides when each site has its turn. The site that has been due longest goes first. */
#include "cli/cmd.h"
#include "common/clock.h"
#include "common/digest.h"
#include "common/log.h"
#include "common/stop.h"
#include "postgres/queue.h"
#include "site_list.h"
#include "site_output.h"
#include "site_pool.h"

#include <errno.h>
#include <limits.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

enum {
    SCAN_MS = 2000,
    WAIT_MS = 250,    /* between two checks for a stop signal */
    CROWDED_MS = 25,  /* between two checks for room */
    PER_SITE_MS = 60, /* of the default idle interval, so that idle sites cost the same in sum */
    IDLE_MIN_MS = 2000,
    IDLE_MAX_MS = 60000,
    RETRY_FIRST_MS = 1000,
    RETRY_MAX_MS = 5000,   /* or the idle interval */
    DENIED_MAX_MS = 60000, /* hosts ban clients that keep failing to log in */
    FAREWELL_MS = 5000,    /* for the last turns of all sites */
    FAREWELL_TURN_MS = 5000,
};

struct turns {
    struct site_plan plan;
    struct site_list *list;
    struct site_pool pool;
    char directory[PATH_MAX]; /* absolute: children leave the working directory */
    bool last;
    bool scan_failed;
    int64_t next_scan;
};

static int idle_interval(const struct turns *t)
{
    int64_t ms = (int64_t)t->list->count * PER_SITE_MS;

    return ms < IDLE_MIN_MS ? IDLE_MIN_MS : ms > IDLE_MAX_MS ? IDLE_MAX_MS : (int)ms;
}

static int64_t retry_delay(const struct turns *t, const struct site_entry *site)
{
    int failures = site->schedule->failures;
    int64_t delay = (int64_t)RETRY_FIRST_MS << (failures < 8 ? failures - 1 : 7);
    int most = idle_interval(t) > RETRY_MAX_MS ? idle_interval(t) : RETRY_MAX_MS;

    if (site->result.status == ST_DB_DENIED) {
        delay *= 4;
        most = DENIED_MAX_MS;
    }
    return delay < most ? delay : most;
}

/* The pause equals the time since the site last had work. The first is spread, so that sites which
 * started together are not polled together ever after. */
static int64_t idle_delay(const struct site_entry *site)
{
    int64_t worked_at = site->schedule->worked_at, delay = site->result.next_ms;

    if (worked_at != 0 && clock_ms() - worked_at < delay)
        delay = clock_ms() - worked_at;
    else if (site->turns == 1 && delay > 0)
        delay = (int64_t)(digest_quick(site->file) % (uint64_t)delay);
    return delay > QUEUE_POLL_MS ? delay : QUEUE_POLL_MS;
}

static void note_health(struct site_entry *site)
{
    struct site_schedule *s = site->schedule;

    if (site->result.status == ST_OK && s->failures > 0) {
        s->logged_until = 0;
        site_log(site, LOG_NOTICE, "the site is working again");
    }
    s->failures = site->result.status == ST_OK ? 0 : s->failures + 1;
}

static void end_turn(const struct turns *t, struct site_entry *site, struct site_result result)
{
    struct site_schedule *s = site->schedule;

    site->result = result;
    site->turns++;
    s->running = false;
    if (!t->plan.repeat) {
        site->finished = result.status != ST_OK || !result.more;
        s->due = site->finished ? INT64_MAX : clock_ms();
        return;
    }
    site_output_free(site->output);
    site->output = NULL;
    note_health(site);
    if (result.worked)
        s->worked_at = clock_ms();
    if (result.status != ST_OK)
        s->due = clock_ms() + retry_delay(t, site);
    else
        s->due = clock_ms() + (result.more ? 0 : idle_delay(site));
}

static void start_turn(struct turns *t, struct site_entry *site)
{
    char path[PATH_MAX + NAME_MAX + 1], error[128];
    const struct site_turn turn = {path, site->turns, idle_interval(t), t->last};
    struct site_process *p = &t->pool.of[t->pool.count];

    snprintf(path, sizeof(path), "%s/%s", t->directory, site->file);
    *p = (struct site_process){.site = site, .retry = site->schedule->failures > 0};
    site->schedule->changed = false;
    site->schedule->running = site_process_start(p, &t->plan, &turn);
    if (site->schedule->running) {
        t->pool.count++;
        return;
    }
    snprintf(error, sizeof(error), "cannot start a process: %s", strerror(errno));
    site_log(site, LOG_ERR, error);
    end_turn(t, site, (struct site_result){.status = ST_IO});
}

/* Finds the next site among the working ones, and among the failed ones. */
static void find_next(const struct site_list *list, struct site_entry *next[2])
{
    next[0] = next[1] = NULL;
    for (int i = 0; i < list->count; i++) {
        const struct site_schedule *s = list->of[i]->schedule;
        struct site_entry **best = &next[s->failures > 0];

        if (!s->running && !s->removed && s->due != INT64_MAX &&
            (*best == NULL || s->due < (*best)->schedule->due))
            *best = list->of[i];
    }
}

/* Starts the site's turn if it can. Returns the milliseconds until it is worth trying again. */
static int offer_turn(struct turns *t, struct site_entry *site, bool retry)
{
    int left = site == NULL ? WAIT_MS : clock_left(site->schedule->due);

    if (left > 0)
        return left < WAIT_MS ? left : WAIT_MS;
    if (site_pool_has_room(&t->pool, retry)) {
        start_turn(t, site);
        return 0;
    }
    if (!retry)
        site_pool_make_room(&t->pool);
    return CROWDED_MS;
}

static void wait_for_turns(struct turns *t, int ms)
{
    struct site_process ended;

    site_pool_wait(&t->pool, ms);
    while (site_pool_reap(&t->pool, &ended))
        end_turn(t, ended.site, ended.result);
}

/* Changed sites are due at once. Turns that use an outdated file are ended. */
static void scan(struct turns *t)
{
    bool failed = !site_list_scan(t->list, t->directory);

    if (failed && !t->scan_failed)
        log_say("%s cannot be read: %s", t->directory, strerror(errno));
    t->scan_failed = failed;
    t->next_scan = clock_ms() + SCAN_MS;
    for (int i = 0; i < t->list->count; i++) {
        struct site_schedule *s = t->list->of[i]->schedule;

        if (s->changed && (s->due == 0 || s->due > clock_ms()))
            s->due = clock_ms();
    }
    for (struct site_process *p = t->pool.of; p < t->pool.of + t->pool.count; p++) {
        if (p->site->schedule->removed || p->site->schedule->changed)
            site_process_stop(p);
    }
}

static void run_turns(struct turns *t)
{
    struct site_entry *next[2];

    while (!stop_requested() && clock_left(t->plan.until_ms) > 0) {
        int ms, retry_ms;

        if (t->plan.repeat && clock_left(t->next_scan) == 0)
            scan(t);
        find_next(t->list, next);
        if (!t->plan.repeat && next[0] == NULL && t->pool.count == 0)
            return;
        ms = offer_turn(t, next[0], false);
        retry_ms = offer_turn(t, next[1], true);
        wait_for_turns(t, ms < retry_ms ? ms : retry_ms);
    }
}

/* Children watch until_ms themselves. */
static void finish_turns(struct turns *t)
{
    while (t->pool.count > 0) {
        for (int i = 0; i < t->pool.count && !t->last && (t->plan.repeat || stop_requested()); i++)
            site_process_stop(&t->pool.of[i]);
        wait_for_turns(t, WAIT_MS);
    }
}

/* Lets each working site record that this process has exited. Heartbeats expire in any case. */
static void run_last_turns(struct turns *t)
{
    int64_t until = clock_ms() + FAREWELL_MS;

    t->last = true;
    t->plan.start_ms = FAREWELL_TURN_MS;
    for (int i = 0; i < t->list->count && clock_left(until) > 0; i++) {
        struct site_entry *site = t->list->of[i];

        if (site->turns == 0 || site->schedule->failures > 0 || site->schedule->removed)
            continue;
        while (t->pool.count > 0 && !site_pool_has_room(&t->pool, false))
            wait_for_turns(t, CROWDED_MS);
        start_turn(t, site);
    }
    finish_turns(t);
}

/* With a time limit the order starts anywhere, or the same sites would be left out of each run. */
static void order_first_turns(const struct turns *t)
{
    int count = t->list->count;
    int first = t->plan.until_ms == INT64_MAX || count == 0 ? 0 : (int)(clock_us() % count);
    int64_t now = clock_ms();

    for (int i = 0; i < count; i++)
        t->list->of[(first + i) % count]->schedule->due = now - count + i;
}

static bool make_absolute(const char *path, char out[PATH_MAX])
{
    char here[PATH_MAX] = "";
    int len = (int)strlen(path);

    while (len > 1 && path[len - 1] == '/')
        len--;
    if (path[0] != '/' && getcwd(here, sizeof(here)) == NULL)
        return false;
    errno = ENAMETOOLONG;
    return snprintf(out, PATH_MAX, "%s%s%.*s", here, here[0] != '\0' ? "/" : "", len, path) <
           PATH_MAX;
}

enum status sites_run(const struct site_plan *plan, struct site_list *list)
{
    struct turns t = {.plan = *plan, .list = list, .next_scan = clock_ms() + SCAN_MS};

    if (!make_absolute(plan->directory, t.directory) || !site_list_scan(list, t.directory))
        return cmd_fail(ST_CONF, "%s cannot be read: %s", plan->directory, strerror(errno));
    if (list->count == 0)
        (void)cmd_fail(plan->repeat ? ST_OK : ST_CONF, "%s has no sites: add a file NAME.conf",
                       plan->directory);
    if (list->count == 0 && !plan->repeat)
        return ST_CONF;
    if (!site_pool_init(&t.pool, plan))
        return cmd_fail(ST_IO, "cannot start processes: %s", strerror(errno));
    fflush(stdout);
    stop_install();
    site_process_prepare();
    order_first_turns(&t);
    run_turns(&t);
    finish_turns(&t);
    if (plan->repeat)
        run_last_turns(&t);
    site_pool_release(&t.pool);
    return ST_OK;
}
