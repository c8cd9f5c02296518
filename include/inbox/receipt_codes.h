/* receipt_codes.h: values of webhook_inbox.last_error that are codes, not messages. They are
 * stored, so they never change. Queries in .sql files spell them out. */
#ifndef HOOKONCE_RECEIPT_CODES_H
#define HOOKONCE_RECEIPT_CODES_H

/* With the outcome "ignored": the endpoint's livemode or account key excluded the event. */
#define CAUSE_FILTERED         "not for this endpoint" /* as --cause, selects both codes below */
#define CODE_FILTERED_LIVEMODE "not for this endpoint: livemode"
#define CODE_FILTERED_ACCOUNT  "not for this endpoint: account"
/* With the outcome "ignored": the event is a connected account's, which only forwards get. */
#define CODE_ONLY_FORWARDED "not for handlers: account"
/* With the outcome "ignored": the event was skipped. A note follows. Queries test for it with
 * the condition in inbox/receipt_codes.sql. */
#define CODE_SKIPPED "given up"
/* Begins the history entry of a retry, as CODE_SKIPPED begins that of a skip. */
#define CODE_REQUEUED "given back"
#define CODE_REPLAYED "replayed" /* and that of a replay */

#endif
