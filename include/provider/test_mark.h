/* test_mark.h: the header that marks a request as test traffic. Its value is TIME.MAC, made from
 * the endpoint's secret, the time and the body, so it fits no other body and expires after five
 * minutes. It decides how a request is counted, never whether it is accepted. */
#ifndef HOOKONCE_TEST_MARK_H
#define HOOKONCE_TEST_MARK_H

#include "provider/scheme.h"

#define TEST_MARK_HEADER "Hookonce-Test-Signature"
/* A verified event of this type is test traffic even without the header. */
#define TEST_EVENT_TYPE "hookonce.selftest"

/* Appends the header line. ST_NOMEM, ST_INTERNAL. */
enum status test_mark_write(const struct scheme_policy *policy, const void *body, size_t len,
                            struct buf *lines);

bool test_mark_valid(const struct scheme_policy *policy, const struct http_request *request,
                     const struct buf *body) MUST_CHECK;

#endif
