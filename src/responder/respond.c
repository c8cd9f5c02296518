#include "responder/respond.h"

#include "common/clock.h"
#include "common/log.h"
#include "conf/conf.h"
#include "inbox/delivery.h"
#include "inbox/store.h"
#include "inbox/store_together.h"
#include "intake.h"
#include "observe.h"
#include "postgres/db.h"
#include "provider/challenge.h"
#include "report.h"
#include "sites/breaker.h"
#include "sites/sites.h"
#include "spool_store.h"

#include <malloc.h>
#include <stdlib.h>
#include <string.h>
#include <strings.h>

enum {
    ANSWER_MAX = 65536,
    HEALTH_MS = 5000,
    HEALTH_SPOOL_MS = 1000, /* with a spool: respond before a load balancer times out */
    LARGE_BODY = 1 << 20,
    TOGETHER_FIRST = 2, /* few at first: all wait for the slowest */
    ALONE_MS = 1000,
};

struct responder {
    struct sites *sites;
    struct site *site; /* of the requests in hand, else of the last request; NULL: none */
    int taken;         /* deliveries without an answer; until the last is answered, site stays */
    int together;      /* most deliveries at a time: grows while storing together succeeds */
    int room;          /* most deliveries that can be stored with those in hand */
    int64_t alone;     /* clock_ms until which deliveries are taken one by one */
    bool delayed;      /* the deliveries in hand have waited for one that was stored alone */
    bool switched;     /* the previous request was for another site */
    bool direct;       /* never spools */
    bool recovering;   /* inside responder_recover */
    bool needs_trim;   /* a large body has taken memory */
};

struct responder *responder_new(void)
{
    struct responder *rx = calloc(1, sizeof(*rx));

    if (rx != NULL)
        rx->sites = sites_new();
    if (rx != NULL)
        rx->together = TOGETHER_FIRST;
    if (rx != NULL && rx->sites != NULL)
        return rx;
    free(rx);
    return NULL;
}

void responder_free(struct responder *rx)
{
    if (rx != NULL)
        sites_free(rx->sites);
    free(rx);
}

void responder_confine(struct responder *rx)
{
    sites_confine(rx->sites);
}

/* Finds the site that the request names. */
static enum status find_site(struct responder *rx, const struct http_request *request,
                             struct delivery *d)
{
    const struct conf_lookup lookup = {request->param, request->io, CONF_ALL_SECRETS};
    const struct site *previous = rx->site;
    enum status status;

    if (rx->taken > 0) /* responder_joins has checked the site */
        return ST_OK;
    status = sites_find(rx->sites, &lookup, &rx->site);
    rx->switched = previous != NULL && previous != rx->site;
    if (rx->site != NULL && rx->site->conf == NULL)
        d->conf_error = rx->site->error;
    d->hides_path = status == ST_PATH; /* an unknown site's path may hold its secret */
    return status;
}

/* Takes a delivery from its site to the event. *stores: whether the event is to be stored. */
static enum status deliver(struct responder *rx, const struct http_request *request,
                           struct delivery *d, bool *stores)
{
    enum status status = find_site(rx, request, d);

    return status == ST_OK ? intake_delivery(rx->site->conf, d, rx->recovering, stores) : status;
}

/* Answers GET or HEAD, with which some providers ask whether the address is ours. */
static enum status answer_get(struct responder *rx, const struct http_request *request,
                              struct delivery *d)
{
    return find_site(rx, request, d) == ST_OK ? intake_challenge(rx->site->conf, d) : ST_METHOD;
}

/* Returns whether a GET or HEAD is for a path that ends with /healthz. The web server's files pass
 * on only paths below /webhooks, and cut the path in different places. */
static bool asks_for_health(const struct http_request *request, const char *method)
{
    const char *path = http_param_or_empty(request, "PATH_INFO"), *last;

    if (strcmp(method, "GET") != 0 && strcmp(method, "HEAD") != 0)
        return false;
    if (path[0] == '\0')
        path = http_param_or_empty(request, "SCRIPT_NAME");
    last = strrchr(path, '/');
    return last != NULL && strcmp(last, "/healthz") == 0;
}

static enum status ping_database(struct site *site, int ms)
{
    struct db_rows *rows = NULL;
    struct breaker b;
    enum status status;

    if (!breaker_enter(&b, site, BREAKER_CHECK))
        return ST_DB_DOWN;
    db_until(site->db, clock_ms() + ms);
    status = db_ready(site->db);
    if (status == ST_OK)
        status = db_query(site->db, "SELECT 1", NULL, &rows);
    db_rows_free(rows);
    breaker_cancel(&b);
    return status;
}

/* Returns ST_OK when the database or the spool takes deliveries, ST_METHOD when healthz is off. */
static enum status health(struct responder *rx, const struct http_request *request,
                          struct delivery *d)
{
    bool spools;
    enum status status = find_site(rx, request, d);

    if (status != ST_OK)
        return status;
    if (!rx->site->conf->healthz)
        return ST_METHOD;
    rx->site->alerts_requested = rx->site->conf->alerts.via_healthz;
    spools = spool_accepts(rx->site->conf, request);
    status = ping_database(rx->site, spools ? HEALTH_SPOOL_MS : HEALTH_MS);
    d->db_error = db_error(rx->site->db);
    d->reply->outcome = status == ST_OK ? "healthy" : "spooling";
    return status == ST_OK || spools ? ST_OK : ST_DB_DOWN;
}

/* Fills the reply from the delivery's outcome and endpoint. */
static void fill_reply(const struct delivery *d, struct http_reply *reply)
{
    const struct conf_endpoint *e = d->endpoint;

    reply->outcome = outcome_word(d->challenge != NULL ? OUTCOME_IGNORED : d->result.outcome);
    if (e == NULL)
        return;
    reply->wants_401 = e->wants_401;
    reply->basic =
        e->wrong == NULL && e->wants_401 && strcasecmp(e->policy.scheme->prefix, "Basic") == 0;
    reply->wants_204 = e->wants_204 && d->challenge == NULL;
    reply->text = e->reply;
    if (status_http(reply->status) >= 500)
        reply->failure_code = conf_failure_code(e, status_http(reply->status));
    if (reply->status == ST_OK && d->challenge != NULL && e->policy.scheme->challenge != NULL)
        reply->status = challenge_response(&e->policy, d->request, d->event.doc, reply);
}

/* Answers a request that is no POST. */
static void answer_other(struct responder *rx, struct http_request *request,
                         struct http_reply *reply)
{
    const char *method = http_param_or_empty(request, "REQUEST_METHOD");
    bool asks = strcmp(method, "GET") == 0 || strcmp(method, "HEAD") == 0, healthy = false;
    struct delivery d;

    delivery_init(&d, request, reply);
    if (asks_for_health(request, method)) {
        reply->status = health(rx, request, &d);
        healthy = reply->status == ST_OK;
    } else if (asks) {
        reply->status = answer_get(rx, request, &d);
        fill_reply(&d, reply);
    } else {
        reply->status = ST_METHOD;
    }
    reply->head = reply->status == ST_OK && method[0] == 'H';
    if (!healthy)
        delivery_log(&d, reply->status);
    delivery_release(&d);
}

/* Ends a delivery: answer, log line, count. Frees d. */
static void conclude(struct responder *rx, struct delivery *d)
{
    fill_reply(d, d->reply);
    delivery_log(d, d->reply->status);
    if (rx->site != NULL) {
        delivery_count(d, d->reply->status, &rx->site->counts);
        observe_response(d, rx->site->conf, &rx->site->counts);
    }
    rx->needs_trim |= d->body.len > LARGE_BODY;
    delivery_release(d);
    free(d);
}

void *responder_take(void *self, struct http_request *request, struct http_reply *reply)
{
    struct responder *rx = self;
    struct delivery *d;
    bool stores = false;
    int room;

    buf_init(&reply->body, ANSWER_MAX);
    if (strcmp(http_param_or_empty(request, "REQUEST_METHOD"), "POST") != 0) {
        answer_other(rx, request, reply);
        return NULL;
    }
    d = malloc(sizeof(*d));
    if (d == NULL) {
        reply->status = ST_NOMEM;
        log_say("out of memory");
        return NULL;
    }
    delivery_init(d, request, reply);
    reply->status = deliver(rx, request, d, &stores);
    if (!stores) {
        conclude(rx, d);
        return NULL;
    }
    room = store_together_room(&rx->site->store, d);
    if (rx->taken++ == 0 || room < rx->room)
        rx->room = room;
    return d;
}

static void store_batch(struct responder *rx, struct delivery *const *all, int count)
{
    if (!store_together(rx->site->db, &rx->site->store, all, count)) {
        rx->together = TOGETHER_FIRST;
        rx->alone = clock_ms() + ALONE_MS;
    } else if (count == rx->together && count < HTTP_BATCH_MAX) {
        rx->together *= 2;
    }
}

/* A batch's failure is not recorded, because each delivery is then tried alone. */
void responder_store(void *self, void *const *taken, int count)
{
    struct delivery *const *all = (struct delivery *const *)taken;
    struct responder *rx = self;
    struct breaker b;

    if (!store_together_helps(&rx->site->store, count) || spool_in_outage(rx->site->conf) ||
        !breaker_enter(&b, rx->site, BREAKER_BATCH))
        return;
    store_batch(rx, all, count);
    if (all[0]->stored && !b.stalled)
        breaker_leave(&b, ST_OK, 0, "");
    else
        breaker_cancel(&b);
}

bool responder_finish(void *self, void *taken, bool waits)
{
    struct responder *rx = self;
    struct delivery *d = taken;

    if (!d->stored && !waits)
        return false;
    if (!d->stored) {
        d->queued = rx->delayed;
        rx->delayed = rx->taken > 1;
        d->reply->status =
            rx->direct ? store(rx->site->db, &rx->site->store, d) : store_or_spool(rx->site, d);
    }
    store_together_note(&rx->site->store, d);
    conclude(rx, d);
    rx->taken--;
    return true;
}

/* Where sites alternate, the next request is probably another's, and is left to other processes.
 * With drain it is taken nevertheless, so that it is served before that work. */
bool responder_has_room(void *self)
{
    const struct responder *rx = self;

    if (rx->switched && rx->site->conf->drain_ms == 0)
        return false;
    return rx->taken < rx->together && rx->taken < rx->room && clock_left(rx->alone) == 0;
}

bool responder_joins(void *self, const struct http_request *request)
{
    const struct conf_lookup lookup = {request->param, request->io, CONF_ALL_SECRETS};
    const struct responder *rx = self;

    return strcmp(http_param_or_empty(request, "REQUEST_METHOD"), "POST") == 0 &&
           sites_is(rx->sites, &lookup, rx->site);
}

void responder_handle(struct responder *rx, struct http_request *request, struct http_reply *reply)
{
    void *taken = responder_take(rx, request, reply);

    rx->direct = true;
    if (taken != NULL)
        (void)responder_finish(rx, taken, true);
}

void responder_recover(struct responder *rx, struct http_request *request, struct http_reply *reply)
{
    rx->recovering = true;
    responder_handle(rx, request, reply);
    rx->recovering = false;
}

const struct site *responder_site(const struct responder *rx)
{
    return rx->site;
}

struct site *responder_after(struct responder *rx)
{
#ifdef __GLIBC__
    if (rx->needs_trim)
        malloc_trim(0); /* else every process stays as large as the largest event */
#endif
    rx->needs_trim = false;
    return sites_requested(rx->sites);
}

int responder_idle(void *self, bool kept)
{
    struct responder *rx = self;

    return sites_idle(rx->sites, kept);
}

void responder_end(struct responder *rx)
{
    sites_end(rx->sites);
}
