/* secret_test.h: finds out whether a route has the new secret of a rotation
 * (worker/rotation_progress.h). Now and then, the first attempt of a forward is signed with that
 * secret alone. If the route rejects it, the attempt is returned: it does not count, the delivery
 * keeps its place, and its next attempt is signed as usual. A test therefore costs one request, and
 * nothing else. Both functions run their own transactions, and only log a failure. */
#ifndef HOOKONCE_OUTBOX_SECRET_TEST_H
#define HOOKONCE_OUTBOX_SECRET_TEST_H

#include "outbox/attempt.h"

/* Sets tests_secret if a claimed forward is to be such a test. context: its receipt's, or NULL. */
void secret_test_begin(struct db *db, struct attempt *a, const char *context);

/* If an attempt that has its verdict was such a test, stores the result, and returns the attempt
 * after a rejection. May be repeated. */
void secret_test_end(struct db *db, struct attempt *a);

#endif
