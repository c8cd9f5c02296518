/* rule_check.h: tests the web server's rule that sends the requests for a route's URL to hookonce,
 * and keeps the latest result for the health check. The request is never signed, because it
 * reaches the route if the rule does not work. The results are files in the alerts' state
 * directory, so nothing here uses the database. Times are in seconds since 1970. */
#ifndef HOOKONCE_ADMIN_RULE_CHECK_H
#define HOOKONCE_ADMIN_RULE_CHECK_H

#include "admin/rule_way.h"
#include "conf/conf.h"
#include "http/web.h"

#define RULE_GUIDE "the guide \"Keep your route's URL\""
/* For a user who has given another URL than the endpoint's. Takes its name and its path. */
#define RULE_USE_PATH "To test endpoint %s, give its public URL, which ends with %s"
/* The words of every report about requests that the front has passed on. */
#define RULE_BYPASS "the shop gets such requests directly, and duplicates are not being dropped"

/* These numbers are stored. */
enum rule_state {
    RULE_UNCHECKED,
    RULE_WORKS,
    RULE_DEGRADED, /* the route gets the provider's requests, but not in the declared way */
    RULE_BLOCKS    /* the route may get nothing */
};

struct rule_result {
    enum rule_state state;
    bool may_have_run_route;
    bool supplies_token; /* when a test last reached the responder */
    bool url_has_worked; /* the key url has led to hookonce, and no later test went another way */
    bool bypass_fails;   /* when the way from the front to the route was last tested */
    const char *note; /* what a passed test could not decide; static, and not kept; may be NULL */
    int64_t checked_at;
    int64_t failing_since; /* 0: the rule works */
    char detail[512];      /* the cause and the remedy; it has no route's URL */
};

/* Posts the unsigned request of provider/url_check.h. endpoint: the one to expect; NULL: any.
 * header: a further line, with its line feed, or "". Returns as web_call does. The caller releases
 * response->body. */
enum status rule_check_post(const char *url, const struct conf_endpoint *endpoint,
                            const char *header, struct web_response *response);
/* The same by a way that rule_check has found. */
enum status rule_check_post_by(const struct rule_way *way, const struct conf_endpoint *endpoint,
                               const char *header, struct web_response *response);
/* The same with another time limit than 30 seconds. */
enum status rule_check_post_within(int timeout_ms, const char *url,
                                   const struct conf_endpoint *endpoint, const char *header,
                                   struct web_response *response);

/* Tests a URL now, for an operator, and also the way from the front to the route, which runs the
 * route. Keeps the result if it is about the endpoint's declared rule. way: how the test has
 * reached the URL; the caller releases it. */
void rule_check(const struct conf *conf, const struct conf_endpoint *endpoint, const char *url,
                struct rule_way *way, struct rule_result *result);
/* Tests each declared rule, unless its last test may have run the route less than an hour ago. It
 * tests the way from the front to the route only while that is known to fail. Once an endpoint's
 * url has worked, it tries no other address, which would hide an outage of that one. */
void rule_check_due(const struct conf *conf);
/* Reads the latest result of a usable endpoint's declared rule. */
void rule_check_load(const struct conf *conf, const struct conf_endpoint *endpoint,
                     struct rule_result *result);

#endif
