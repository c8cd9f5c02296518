/* receipts.h: selects receipts for the commands that list, show, retry or skip some. The macros are
 * parts of SQL statements; receipts_bind binds the parameters $1 to $6. */
#ifndef HOOKONCE_RECEIPTS_H
#define HOOKONCE_RECEIPTS_H

#include "admin/causes.h"
#include "inbox/pause_sql.h"
#include "postgres/db.h"

#define CAUSE_HELP     "only this cause (see hookonce causes) or error text"
#define RECEIPT_STATES "waiting, working, failing, resting, processed, ignored, paused"

/* A receipt's state as a word. */
#define RECEIPT_STATE                                                                              \
    "CASE WHEN processed_at IS NOT NULL THEN coalesce(outcome, 'processed')\n"                     \
    "            WHEN available_at = 'infinity' THEN 'resting'\n"                                  \
    "            WHEN available_at >= " PAUSE_HORIZON " THEN 'paused'\n"                           \
    "            WHEN last_error IS NOT NULL AND attempts > 0 THEN 'failing'\n"                    \
    "            WHEN attempts > 0 THEN 'working'\n"                                               \
    "            ELSE 'waiting' END"

/* Tells whether the endpoint has a name, or is a tenant of the section with that name. */
#define ENDPOINT_UNDER(name) "(endpoint = " name " OR starts_with(endpoint, " name " || '/'))"
/* Tells whether the endpoint is under $1; null selects all. */
#define ENDPOINT_CHOSEN "($1::text IS NULL OR " ENDPOINT_UNDER("$1") ")"

/* Tells whether the type matches $2, where * stands for any text; null selects all. */
#define TYPE_CHOSEN                                                                                \
    "($2::text IS NULL OR event_type LIKE\n"                                                       \
    "        replace(replace(replace(replace($2, '\\', '\\\\'), '%', '\\%'), '_', '\\_'),\n"       \
    "                '*', '%'))\n"

/* All pairs of provider and endpoint, each found by one step in the key's index. With the pairs, an
 * event's id alone is enough to find a receipt among millions. */
#define RECEIPT_PLACES                                                                             \
    "WITH RECURSIVE places AS (\n"                                                                 \
    "  (SELECT provider, endpoint FROM webhook_inbox ORDER BY provider, endpoint LIMIT 1)\n"       \
    "  UNION ALL\n"                                                                                \
    "  SELECT next.* FROM places AS p, LATERAL (\n"                                                \
    "    SELECT provider, endpoint FROM webhook_inbox AS w\n"                                      \
    "     WHERE (w.provider, w.endpoint) > (p.provider, p.endpoint)\n"                             \
    "     ORDER BY provider, endpoint LIMIT 1) AS next\n"                                          \
    ")\n"

/* The ledger entry l's amount, stored in minor units, as people write it: 12.34 EUR, 500 JPY. */
#define MONEY                                                                                      \
    "CASE WHEN upper(l.currency) = ANY ('{BIF,CLP,DJF,GNF,JPY,KMF,KRW,MGA,PYG,RWF,VND,VUV,XAF,"    \
    "XOF,XPF}') THEN l.amount::text\n"                                                             \
    "       WHEN upper(l.currency) = ANY ('{BHD,IQD,JOD,KWD,LYD,OMR,TND}')\n"                      \
    "       THEN (l.amount / 1000.0)::numeric(24, 3)::text\n"                                      \
    "       ELSE (l.amount / 100.0)::numeric(24, 2)::text END || ' ' || upper(coalesce(l.currency, '?'))"

/* Tells whether the receipt i booked the ledger entry l. The entry is found by its invoice, because
 * an index for the event's id would slow down every delivery. A blanked payload does not name the
 * invoice: then invoices is an array of those that the event booked. */
#define BOOKED_BY(invoices)                                                                        \
    "l.event_id = i.event_id\n"                                                                    \
    "       AND l.invoice_id = ANY (CASE WHEN i.payload <> '{}'\n"                                 \
    "             THEN ARRAY[i.payload #>> '{data,object,id}'] ELSE " invoices " END)"

/* The choice of receipts. A member that is NULL selects all. */
struct receipts {
    const char *endpoint;
    const char *type;     /* may hold *: "invoice.*" */
    const char *state;    /* one or more of RECEIPT_STATES, separated by blanks */
    const char *event_id; /* one or more, separated by newlines */
    const char *period;   /* of received_at, as a tstzrange */
    const char *cause;    /* of a failure: the cause's name, or words of the error */
};

/* Tells whether a time is in a period, which is a text. The text is parsed once, not for each
 * row. */
#define IN_PERIOD(time, period)                                                                    \
    "(" period "::text IS NULL\n"                                                                  \
    "        OR " time " >= (SELECT coalesce(lower(" period "::tstzrange), '-infinity'))\n"        \
    "       AND " time " < (SELECT coalesce(upper(" period "::tstzrange), 'infinity'))\n"          \
    "       AND (SELECT NOT isempty(" period "::tstzrange)))\n"

/* Applies the choice, except for state and cause. */
#define RECEIPTS_CHOSEN                                                                            \
    "       " ENDPOINT_CHOSEN "\n"                                                                 \
    "   AND ($4::text IS NULL OR event_id = ANY (string_to_array($4, E'\\n'))\n"                   \
    "        AND provider = ANY (ARRAY(" RECEIPT_PLACES "SELECT provider FROM places))\n"          \
    "        AND endpoint = ANY (ARRAY(" RECEIPT_PLACES "SELECT endpoint FROM places)))\n"         \
    "   AND " TYPE_CHOSEN "   AND " IN_PERIOD("received_at", "$5")

/* Receipts that wait for a person, or for the next attempt after a failure. */
#define RECEIPT_FAILED                                                                             \
    "processed_at IS NULL AND (available_at = 'infinity' OR last_error IS NOT NULL AND attempts > 0)"

/* Chooses the open reviews that say why receipts rest, those of the common table expression chosen.
 * Each is looked up by its key. With resolved_at IS NULL, PostgreSQL would take the index of open
 * reviews, and with statistics from before an outage compare each of them with each receipt. */
#define REVIEWS_CHOSEN                                                                             \
    "coalesce(resolved_at, 'infinity') = 'infinity' AND id = ANY (ARRAY(\n"                        \
    "         SELECT r.id FROM chosen AS c, LATERAL (\n"                                           \
    "           SELECT id FROM webhook_reviews AS w\n"                                             \
    "            WHERE (w.provider, w.endpoint, w.event_id)\n"                                     \
    "                = (c.provider, c.endpoint, c.event_id)\n"                                     \
    "              AND reason IN ('parked', 'attempts_exhausted') OFFSET 0) AS r))\n"

void receipts_bind(struct db_params *params, const struct receipts *which);

#endif
