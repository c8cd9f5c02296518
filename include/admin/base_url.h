/* base_url.h: tests whether each endpoint's URL below base_url still leads to hookonce, and keeps
 * the results for the health check. An endpoint is tested periodically only after it has been
 * reached, because a URL that never worked may belong to an application. From then on, the tests
 * follow its URL in the configuration. The request is that of provider/url_check.h. The results are
 * a file in the alerts' state directory, so nothing here uses the database. Times are in seconds
 * since 1970. */
#ifndef HOOKONCE_ADMIN_BASE_URL_H
#define HOOKONCE_ADMIN_BASE_URL_H

#include "conf/conf.h"

#define BASE_URL_FILE "urls.json"

struct base_url_result {
    char endpoint[CONF_NAME_MAX + 1];
    int64_t url;           /* a digest of the URL that was tested last */
    int64_t checked_at;    /* of the latest test */
    int64_t failing_since; /* of the first failure in a row; 0: the latest test has passed */
    int64_t is_lasting;    /* 1: the failure has recurred, and is reported */
    int64_t status;        /* of the latest response; 0: there was none */
    char detail[256];      /* what the latest failure was; it has no URL */
};

enum { BASE_URL_UNTESTED = -1 };

/* Tests an endpoint's URL now, for an operator, and records it if it works. Returns the response's
 * status; 0: there was none; BASE_URL_UNTESTED: the URL must not be tested. */
int base_url_prove_endpoint(const struct conf *conf, const struct conf_endpoint *e);
/* Does that for every endpoint. */
void base_url_prove(const struct conf *conf);
/* Tests the recorded URLs, for at most five seconds. Those that it leaves out get a later turn. */
void base_url_check_due(const struct conf *conf);
/* Calls report for each endpoint whose URL has a lasting failure. */
void base_url_each_failure(const struct conf *conf,
                           void (*report)(void *arg, const struct conf_endpoint *endpoint,
                                          const struct base_url_result *result),
                           void *arg);

#endif
