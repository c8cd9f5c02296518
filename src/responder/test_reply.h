/* test_reply.h: tells the sender of a test event what became of it, in response headers. */
#ifndef HOOKONCE_RESPONDER_TEST_REPLY_H
#define HOOKONCE_RESPONDER_TEST_REPLY_H

#include "inbox/request.h"

/* Adds Hookonce-Event-Id and, after an error, Hookonce-Error to the reply to a
 * verified test event. Other replies are left alone. */
void test_reply_explain(const struct request *r);

#endif
