/* A request passes through three steps, which the transport (http.h) calls in this order:
 *
 *   1. responder_take    finds the site, and verifies the request (intake.h). A request that has
 *                        nothing to store, such as a forged one, gets its response here.
 *   2. responder_store   tries to commit the pending requests as one batch. This only saves round
 *                        trips and commits: it may leave out any of them, and plain CGI skips it.
 *   3. responder_finish  commits a request that is not stored yet on its own, or writes it to the
 *                        spool (store_or_spool.h). It keeps a copy for the daily backup
 *                        (spool_kept.h), and then fills in the response.
 *
 * A request is pending from step 1 until step 3. Under load, FastCGI takes several before step 2.
 * The transport sends a response only after step 3, so a 2xx never precedes the COMMIT. */
#include "responder/respond.h"

#include "common/clock.h"
#include "common/log.h"
#include "conf/conf.h"
#include "healthz.h"
#include "http/own_response.h"
#include "inbox/batch.h"
#include "inbox/request.h"
#include "inbox/store.h"
#include "intake.h"
#include "provider/challenge.h"
#include "provider/reply.h"
#include "report.h"
#include "sites/breaker.h"
#include "sites/pool.h"
#include "sites/sites.h"
#include "spool/spool_kept.h"
#include "store_or_spool.h"

#include <malloc.h>
#include <stdlib.h>
#include <string.h>
#include <strings.h>

enum {
    REPLY_BODY_MAX = 65536,
    LARGE_BODY = 1 << 20, /* bytes of a request after which memory is returned to the system */
    /* Batches start small, because every request in a batch waits for its slowest one. */
    FIRST_BATCH_LIMIT = 2,
    BATCH_PAUSE_MS = 1000, /* without batches, after one has failed */
    /* An assistant gives up if the database refuses its connection within this time. After a mere
     * timeout it goes on, because its parent would wait for that database too. */
    ASSISTANT_CONNECT_MS = 500,
    /* A longer wait, for a pool's only site if it has no spool and the parent is connected. */
    ASSISTANT_SLOW_CONNECT_MS = 2000,
};

struct responder {
    struct sites *sites;
    struct site *site; /* of all pending requests, or else of the last request; NULL: none */
    bool site_changed; /* the request before was for another site */

    int pending;         /* requests that are taken, but not finished */
    int pending_limit;   /* the largest batch that the types of the pending events allow */
    int batch_limit;     /* the largest batch to try; doubles with each full one that succeeds */
    int64_t batch_again; /* clock_ms until which requests are taken one by one */

    bool never_spools;    /* responder_handle */
    bool skips_signature; /* responder_recover */
    int64_t recovered_us; /* likewise: when the event would have arrived; 0: unknown */
    bool needs_trim;      /* a large body was read since responder_after */
    bool awaits_refusal;  /* in an assistant: the batch's site gets ASSISTANT_SLOW_CONNECT_MS */
};

struct responder *responder_new(void)
{
    struct responder *responder = calloc(1, sizeof(*responder));

    if (responder == NULL)
        return NULL;
    responder->batch_limit = FIRST_BATCH_LIMIT;
    responder->sites = sites_new();
    if (responder->sites == NULL) {
        free(responder);
        return NULL;
    }
    return responder;
}

void responder_free(struct responder *responder)
{
    if (responder != NULL)
        sites_free(responder->sites);
    free(responder);
}

void responder_confine(struct responder *responder)
{
    sites_confine(responder->sites);
}

static struct conf_lookup variables_of(const struct http_request *request)
{
    return (struct conf_lookup){request->param, request->io, CONF_ALL_SECRETS};
}

/* Sets responder->site to the site that the request names. After ST_OK it has a configuration. */
static enum status find_site(struct responder *responder, struct request *r)
{
    const struct conf_lookup variables = variables_of(r->http);
    const struct site *previous = responder->site;
    enum status status;

    if (responder->pending > 0) /* responder_joins has checked that the site is the same */
        return ST_OK;
    status = sites_find(responder->sites, &variables, &responder->site);
    responder->site_changed = previous != NULL && previous != responder->site;
    if (responder->site != NULL && responder->site->conf == NULL)
        r->conf_error = responder->site->error;
    r->hides_path = status == ST_PATH; /* an unknown site's path may hold its secret */
    return status;
}

/* Completes a reply whose status is set, in the form that the endpoint's provider expects. */
static void fill_reply(const struct request *r)
{
    const struct conf_endpoint *endpoint = r->endpoint;
    struct http_reply *reply = r->reply;

    reply->outcome = outcome_word(r->challenge != NULL ? OUTCOME_IGNORED : r->result.outcome);
    if (endpoint == NULL)
        return;
    reply->wants_401 = endpoint->wants_401;
    reply->basic = endpoint->wrong == NULL && endpoint->wants_401 &&
                   strcasecmp(endpoint->policy.scheme->prefix, "Basic") == 0;
    reply->wants_204 = endpoint->wants_204 && r->challenge == NULL;
    reply->text = endpoint->reply;
    if (status_http(reply->status) >= 500)
        reply->failure_code = conf_failure_code(endpoint, status_http(reply->status));
    else if (conf_retries_rejection(endpoint, reply->status))
        reply->failure_code = conf_failure_code(endpoint, 503);
    if (reply->status == ST_OK && r->challenge != NULL &&
        (endpoint->policy.scheme->challenge != NULL || challenge_by_options(r->http)))
        reply->status = challenge_response(&endpoint->policy, r->http, r->event.doc, reply);
}

/* Lets a dispatcher recognize this response, in case the request was one of its own forwards. */
static void mark_reply(const struct request *r)
{
    if (r->reply->status != ST_OK || r->reply->header != NULL || r->endpoint == NULL ||
        r->endpoint->forwards.count == 0)
        return;
    r->reply->header = r->result.outcome == OUTCOME_DUPLICATE
                           ? "Cache-Control: " OWN_RESPONSE_MARK_DUPLICATE "\r\n"
                           : "Cache-Control: " OWN_RESPONSE_MARK "\r\n";
}

/* Every request ends here, stored or not: completes its reply, logs and counts it, and frees r. */
static void end_request(struct responder *responder, struct request *r)
{
    struct site *site = responder->site;

    fill_reply(r);
    report_to_test_sender(r);
    if (r->reply->status == ST_OK && r->challenge == NULL)
        r->reply->status = reply_fill(&r->event, r->reply);
    mark_reply(r);
    if (!intake_is_url_check(r) || r->reply->status != ST_SIG_MISSING) /* the expected result */
        report_log_response(r);
    if (r->reply->status == ST_CONF && r->verified == NULL && !intake_is_url_check(r))
        report_refusal(r);
    if (site != NULL && site->conf != NULL && !intake_is_url_check(r))
        report_count_response(r, site->conf, &site->counts);
    if (r->body.len > LARGE_BODY)
        responder->needs_trim = true;
    request_release(r);
    free(r);
}

/* Some providers send an event as the query of a GET, which an unusable configuration cannot
 * recognize. found: the status of find_site. */
static void report_refused_get(struct request *r, enum status found)
{
    const bool has_error = r->endpoint != NULL && r->endpoint->wrong != NULL;

    if ((found == ST_CONF || has_error) && http_method_is(r->http, "GET") &&
        http_param_or_empty(r->http, "QUERY_STRING")[0] != '\0')
        report_refusal(r);
}

/* Serves a request that is not a POST, unless it carries an event: then it returns false. A
 * GET or HEAD may be a health check, or a challenge with which a provider tests the URL, as may an
 * OPTIONS request. None is counted, and a successful health check is not logged. */
static bool serve_other_method(struct responder *responder, struct http_request *request,
                               struct http_reply *reply)
{
    bool reads = http_method_is(request, "GET") || http_method_is(request, "HEAD");
    bool is_healthz = reads && healthz_requested(request);
    enum status found;
    SCOPED(request) r = {0};

    request_init(&r, request, reply);
    reply->status = ST_METHOD;
    found = find_site(responder, &r);
    if (is_healthz) {
        reply->status = found == ST_OK ? healthz_check(responder->site, &r) : found;
    } else if (found == ST_OK) {
        reply->status = intake_challenge(responder->site->conf, &r);
        if (reply->status == ST_METHOD && intake_has_event(responder->site->conf, &r))
            return false;
        fill_reply(&r);
    }
    if (!is_healthz)
        report_refused_get(&r, found);
    if (reads && responder->site != NULL)
        responder->site->drain_requested = true;
    reply->head = reply->status == ST_OK && http_method_is(request, "HEAD");
    if (!is_healthz || reply->status != ST_OK)
        report_log_response(&r);
    return true;
}

static void add_pending(struct responder *responder, const struct request *r)
{
    int limit = breaker_suspects(responder->site, r) ? 1 : batch_room(&responder->site->store, r);

    if (responder->pending == 0 || limit < responder->pending_limit)
        responder->pending_limit = limit;
    responder->pending++;
    if (limit == 1 || responder->site_changed || r->body.len >= HTTP_JOIN_MAX)
        pool_note_separate_work();
}

static enum status find_site_and_verify(struct responder *responder, struct request *r)
{
    const enum status found = find_site(responder, r);

    if (found != ST_OK && found != ST_CONF)
        return found;
    TRY(intake_request(responder->site->conf, r, responder->skips_signature));
    return responder->skips_signature ? request_note_recovery(r, responder->recovered_us) : ST_OK;
}

/* Step 1. Returns the verified request, which is then pending; NULL: the reply is complete. */
void *responder_take(void *self, struct http_request *request, struct http_reply *reply)
{
    struct responder *responder = self;
    struct request *r;

    if (responder->pending == 0)
        pool_begin_batch();
    reply->body = BUF(REPLY_BODY_MAX);
    if (!http_method_is(request, "POST") && serve_other_method(responder, request, reply))
        return NULL;
    r = malloc(sizeof(*r));
    if (r == NULL) {
        reply->status = ST_NOMEM;
        log_say("out of memory");
        return NULL;
    }
    request_init(r, request, reply);
    reply->status = find_site_and_verify(responder, r);
    if (responder->site != NULL && (reply->status == ST_OK || r->endpoint == NULL) &&
        !intake_is_url_check(r))
        responder->site->drain_requested = true;
    if (reply->status != ST_OK || r->challenge != NULL) { /* there is no event to store */
        end_request(responder, r);
        return NULL;
    }
    add_pending(responder, r);
    return r;
}

/* Returns whether the transport should accept another request before step 2. */
bool responder_has_room(void *self)
{
    const struct responder *responder = self;

    /* Where sites alternate, the next request is probably for another site and could not join the
     * batch, so it is left to other processes. */
    if (responder->site_changed)
        return false;
    return responder->pending < responder->batch_limit &&
           responder->pending < responder->pending_limit && clock_left(responder->batch_again) == 0;
}

/* A batch goes to one database, so a request can join only others of its own site. */
bool responder_joins(void *self, const struct http_request *request)
{
    const struct conf_lookup variables = variables_of(request);
    const struct responder *responder = self;

    return http_method_is(request, "POST") &&
           sites_is(responder->sites, &variables, responder->site);
}

static void adjust_batch_limit(struct responder *responder, int count, bool succeeded)
{
    if (!succeeded) {
        responder->batch_limit = FIRST_BATCH_LIMIT;
        responder->batch_again = clock_ms() + BATCH_PAUSE_MS;
    } else if (count == responder->batch_limit && count < HTTP_BATCH_MAX) {
        responder->batch_limit *= 2;
    }
}

/* Lists the requests that may be in a batch, and returns their count. */
static int choose_batch(const struct site *site, void *const *taken, int count,
                        struct request **requests)
{
    int chosen = 0;

    for (int i = 0; i < count; i++) {
        struct request *r = taken[i];

        r->gathered = count > 1;
        if (!breaker_suspects(site, r))
            requests[chosen++] = r;
    }
    return chosen;
}

/* Step 2. Sets `stored` in each request that the batch has committed. */
void responder_store(void *self, void *const *taken, int count)
{
    struct request *requests[HTTP_BATCH_MAX];
    struct responder *responder = self;
    struct site *site = responder->site;
    struct breaker breaker;
    bool succeeded;

    count = choose_batch(site, taken, count, requests);
    if (count == 0 || !batch_helps(&site->store, count) || spool_takes_over(site->conf))
        return;
    if (!breaker_enter(&breaker, site, BREAKER_BATCH, NULL))
        return;
    succeeded = batch_store(site->db, &site->store, requests, count);
    adjust_batch_limit(responder, count, succeeded);

    /* The circuit breaker is told only of a quick success. After a failure, step 3 tries each
     * request on its own and reports how that ends. */
    if (requests[0]->stored && !breaker.stalled)
        breaker_leave(&breaker, ST_OK, "");
    else
        breaker_cancel(&breaker);
}

/* Returns ST_OK once the request is committed or flushed to the spool. */
static enum status store_alone(struct responder *responder, struct request *r)
{
    struct site *site = responder->site;

    if (responder->never_spools)
        return store(site->db, &site->store, r);
    return store_or_spool(site, r);
}

/* In mode both, an event whose handler has failed is stored, although its provider gets an error.
 */
static bool is_committed(const struct request *r)
{
    return r->reply->status == ST_OK ? r->result.outcome != OUTCOME_SPOOLED
                                     : r->result.awaits_retry;
}

/* Step 3. The transport first calls this without may_block for the whole batch, so that committed
 * requests get their responses without waiting for those that must be stored alone. */
bool responder_finish(void *self, void *taken, bool may_block)
{
    struct responder *responder = self;
    struct request *r = taken;

    if (r->gathered && (!r->stored || r->ran_separately))
        pool_note_separate_work();
    if (!r->stored) {
        if (!may_block)
            return false;
        r->reply->status = store_alone(responder, r);
    }
    if (is_committed(r))
        spool_keep_request(responder->site->conf, r, spool_arrival_us(r));
    batch_note_result(&responder->site->store, r);
    end_request(responder, r);
    responder->pending--;
    return true;
}

void responder_handle(struct responder *responder, struct http_request *request,
                      struct http_reply *reply)
{
    void *taken = responder_take(responder, request, reply);

    responder->never_spools = true;
    if (taken != NULL)
        (void)responder_finish(responder, taken, true);
}

void responder_recover(struct responder *responder, struct http_request *request,
                       int64_t arrived_us, struct http_reply *reply)
{
    responder->skips_signature = true;
    responder->recovered_us = arrived_us;
    responder_handle(responder, request, reply);
    responder->skips_signature = false;
    responder->recovered_us = 0;
}

const struct site *responder_site(const struct responder *responder)
{
    return responder->site;
}

struct site *responder_after(struct responder *responder)
{
#ifdef __GLIBC__
    if (responder->needs_trim)
        malloc_trim(0); /* otherwise the process stays as large as its largest event */
#endif
    responder->needs_trim = false;
    return sites_requested(responder->sites);
}

int responder_idle(void *self, bool supervised)
{
    struct responder *responder = self;

    pool_end_batch();
    return sites_idle(responder->sites, supervised);
}

int responder_defer_ms(void *self UNUSED)
{
    const int ms = pool_defer_ms();

    if (ms == 0)
        pool_expect_batch();
    return ms;
}

void responder_end(struct responder *responder)
{
    sites_end(responder->sites);
}

/* Assistants (struct http_assistants) */

static int assistant_limit(void *self)
{
    const struct responder *responder = self;

    return sites_connection_limit(responder->sites);
}

/* A server that has accepted the parent is probably slow rather than hung. If it refuses an
 * assistant that is still waiting, the parent stores the requests itself. During a real hang,
 * however, the long wait would delay other sites, and use up the time for spooling. */
static bool awaits_refusal(const struct site *site)
{
    return db_logged_in(site->db) && !sites_share_pool() && !conf_spools(site->conf);
}

static void assistant_begin(void *self)
{
    struct responder *responder = self;

    responder->awaits_refusal = awaits_refusal(responder->site);
    responder->pending = 0; /* a request that the assistant takes may be for another site */
    sites_forked(responder->sites);
}

static bool assistant_connect(void *self, const struct http_request *request)
{
    const struct conf_lookup variables = request ? variables_of(request) : (struct conf_lookup){0};
    const struct responder *responder = self;
    struct site *site = responder->site;
    bool patient;

    if (request != NULL && sites_find(responder->sites, &variables, &site) != ST_OK)
        return true; /* its response needs no database */
    site_reserve_connection(site);
    patient = responder->awaits_refusal && site == responder->site;
    db_until(site->db, clock_ms() + (patient ? ASSISTANT_SLOW_CONNECT_MS : ASSISTANT_CONNECT_MS));
    return db_ready(site->db) != ST_DB_DOWN;
}

static void assistant_end(void *self)
{
    responder_end(self);
    responder_free(self); /* ends its sessions properly */
}

static void assistant_drop(void *self, void *taken)
{
    struct responder *responder = self;

    request_release(taken);
    free(taken);
    responder->pending--;
}

const struct http_assistants responder_assistants = {
    assistant_limit, assistant_begin, assistant_connect, assistant_end, assistant_drop,
};
