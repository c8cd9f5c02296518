-- The receive statement: writes an event's receipt and its effect together.
--
-- Every event goes through this text, whether it arrives alone, in a batch or a list, or comes from
-- the spool, reconcile, a worker or a preview. PostgreSQL pays for a statement's size at every
-- execution, so statement.c joins only the parts that an event needs, in the order of this file:
--
--   1. The events (one, a batch or a list), and the state that each receipt gets.
--   2. The function that is bound to each, on which that state depends.
--   3. The receipt, "written": an INSERT, or an UPDATE if it was stored earlier.
--   4. The effect of a handler in C, or the review of a parked event.
--   5. The forwards, if the endpoint has any.
--   6. The result, a row for each receipt. A bound function is called here.
--
-- Steps 4 to 6 read only what step 3 wrote, so an effect cannot happen without its receipt, or for
-- a duplicate. If an effect fails, the whole statement fails and the receipt is not written.
--
-- Rare cases stay out of the statement: it leaves such an event alone and returns no row for it.
-- receive.c then runs receive_redelivery, at the end of this file.
--
-- The parts are written for one event. The forms for several events are derived from them:
--
--   Batch: $2 is an array, and becomes $2[n]. The lines marked --batch supply n.
--   List:  $2 becomes the column "$2" of receive_given_list.
--
-- Each part reads the parameters itself, because passing them through subqueries makes planning
-- much more expensive. PostgreSQL plans the statement for every delivery under plain CGI, and
-- whenever a pooled session changes to another site's schema (tests/bench/planning.py).
--
-- A user's handler in C adds its own WITH queries. It may use any name but bound, written, receipt
-- and those that begin with hookonce_.
--
-- Parameters go by position, because those of a handler in C are documented that way:
--   $1 provider, $10 rules for redeliveries and forwards (these two are never arrays)
--   $2 endpoint, $3 event id, $4 type, $5 payload, $6 exact bytes, $7 account, $8 livemode,
--   $9 request context
--   $11 to $24 belong to the handler in C; $25 whether the event has one
--   $26 to $28 the receipt's state: without a bound function, with one, with one that may share
--   a transaction
--   $29 reason for last_error, $30 microseconds until a worker may claim the receipt
--   $31 the event's id in an earlier release; $32 is described at receive_update


-- 1. The events and their states -----------------------------------------------------------------

-- name: receive_state
-- The caller says which state the receipt gets for each kind of binding (the table in statement.c):
-- processed, ignored, waiting, failing or parked. An event whose state is null is left out.
WITH hookonce_event AS MATERIALIZED (
    SELECT *, CASE WHEN handler IS NULL THEN $26 WHEN shared_transaction THEN $28 ELSE $27 END AS state

-- name: receive_given
      FROM (SELECT $1 AS provider, $4 AS event_type, $25 AS has_c_handler
            -- Without the subquery, PostgreSQL would plan the statement again for each length.
            --batch , n FROM unnest((SELECT $3)) WITH ORDINALITY AS ids (id, n)
           ) AS given

-- name: receive_given_list
-- A list may have thousands of elements, for which subscripts would take quadratic time. Its
-- receipts are locked in key order, which prevents deadlocks; $30 keeps the order of the list
-- for workers. Two kinds of elements are left to receive_redelivery: those that repeat an id, and
-- those whose receipt a running handler may have locked.
-- The elements share the request context, so here $9 is not an array.
      FROM (SELECT DISTINCT ON ("$3" COLLATE "C")
                   $1 AS provider, "$4" AS event_type, "$25" AS has_c_handler, *
              FROM unnest((SELECT $2), (SELECT $3), (SELECT $4), (SELECT $5), (SELECT $6),
                          (SELECT $7), (SELECT $8), (SELECT $25), (SELECT $26), (SELECT $27),
                          (SELECT $28), (SELECT $29), (SELECT $30), (SELECT $31))
                   AS e ("$2", "$3", "$4", "$5", "$6", "$7", "$8",
                         "$25", "$26", "$27", "$28", "$29", "$30", "$31")
             WHERE (SELECT processed_at IS NULL FROM webhook_inbox
                     WHERE (provider, endpoint, event_id) = ($1, "$2", "$3")) IS NOT TRUE
             ORDER BY "$3" COLLATE "C", "$30") AS given

-- name: receive_request_of_element
-- Replaces $9 for a list. If its elements came with different secrets, the context has an array of
-- their tags, of which each receipt keeps its own. $30 is the element's position, from 1.
coalesce(jsonb_set((SELECT $9 #- '{original,secret_tags}'), '{original,secret_tag}',
                   $9 #> ARRAY['original', 'secret_tags', ("$30" - 1)::text]), $9)

-- name: receive_bound
-- Replaces step 1 in statements that need only the choice of binding (statement_with_binding).
, bound AS (
    SELECT * FROM hookonce_given AS given


-- 2. The bound function --------------------------------------------------------------------------

-- name: receive_binding
-- Finds the SQL function that is bound to each event's type; handler is null if there is none. The
-- most specific binding wins, and only an exact one replaces a handler in C. Because the statement
-- makes this choice itself, a new binding applies from its COMMIT on.
      LEFT JOIN LATERAL (
           SELECT handler, shared_transaction, b.event_type AS bound_type FROM webhook_handlers AS b
            WHERE b.provider = given.provider
              AND (b.event_type = given.event_type
-- name: receive_patterns
                   -- Optional: a single event with a handler in C goes without it.
                   OR NOT has_c_handler AND right(b.event_type, 1) = '*'
                      AND starts_with(given.event_type, left(b.event_type, -1))
-- name: receive_previous_name
                   -- Optional: a renamed type also matches by its previous name (renamed_type.h).
                   OR b.event_type = split_part(given.event_type, ':', 2)
                   OR NOT has_c_handler AND right(b.event_type, 1) = '*'
                      AND starts_with(split_part(given.event_type, ':', 2), left(b.event_type, -1))
-- name: receive_matches_end
                  )
-- name: receive_most_specific
            -- Optional: needed only if patterns can match and the function is called. The exact
            -- binding becomes null and comes first, and then the longest pattern.
            ORDER BY length(nullif(b.event_type, given.event_type)) DESC NULLS FIRST
-- name: receive_binding_end
            LIMIT 1) AS binding ON true
)

-- name: receive_any_binding
-- Saves that look-up where the state is the same for every binding, as in mode async.
      CROSS JOIN (SELECT NULL AS handler, false AS shared_transaction) AS binding
)


-- 3. The receipt ---------------------------------------------------------------------------------

-- name: receive_insert
, written AS (
    INSERT INTO webhook_inbox AS w (provider, endpoint, event_id, event_type, payload, raw_body,
                                    account, livemode, request,
                                    outcome, processed_at, available_at, attempts, last_error)
    SELECT $1, $2, $3, $4, $5, $6, $7, $8, $9,
           CASE WHEN state = ANY ('{processed,ignored}') THEN state END,
           CASE WHEN state = ANY ('{processed,ignored}') THEN now() END,
           CASE WHEN state = 'parked' THEN 'infinity'
                ELSE now() + $30::float8 * interval '1 microsecond' END,
           CASE WHEN state = 'failing' THEN 1 ELSE 0 END,
           -- The reason is void if a function takes the place of the handler in C that gave it.
           CASE WHEN state = $26 THEN $29 END
      FROM hookonce_event
     WHERE state IS NOT NULL
-- name: receive_unless_older
       -- Optional: an earlier release may have stored this event under another id.
       AND ($31 IS NULL OR NOT hookonce_has_receipt($1, $2, $31))
-- name: receive_on_conflict
        -- A concurrent delivery of the same event waits here until the first one has ended. After
        -- a COMMIT it finds the receipt and only counts itself; after a ROLLBACK it inserts its own.
        -- Counting is a write, so the response to a duplicate waits for replication too.
        ON CONFLICT (provider, endpoint, event_id) DO UPDATE
       SET deliveries = w.deliveries + 1, last_delivery_at = now()
        -- A different body is a rare case. Stripe changes pending_webhooks with each attempt.
        -- The casts save every new session a search through all the operators named "-".
     WHERE w.event_type = excluded.event_type
       AND (excluded.raw_body IS NULL OR excluded.raw_body = w.raw_body)
       AND (record_image_eq(ROW(w.payload), ROW(excluded.payload))
            OR w.payload - 'pending_webhooks'::text = excluded.payload - 'pending_webhooks'::text)
    -- The outcome is read from the row as written. A new row has the default deliveries = 1. If its
    -- endpoint is paused, a trigger has cleared its outcome and made it due after the year 9000.
    RETURNING event_id,
              CASE WHEN deliveries > 1 THEN 'duplicate'
                   WHEN available_at = 'infinity' THEN 'parked'
                   WHEN available_at >= '9000-01-01' THEN 'paused'
                   ELSE coalesce(outcome, 'accepted') END AS outcome
-- name: receive_row_for_effect
              -- Optional: what an effect or a function reads.
              , endpoint, payload, account, livemode, attempts, last_error
              --batch , array_position($3, event_id) AS n
-- name: receive_insert_end
)

-- name: receive_update
-- Takes the place of the INSERT for a receipt that was stored without its effect. A concurrent
-- attempt waits here for the row's lock, then finds the receipt processed and gets no row.
-- $32 is the attempt that the caller has claimed: 0 if it holds no claim, null for a preview.
, written AS (
    UPDATE webhook_inbox AS w
       SET outcome = CASE WHEN state = ANY ('{processed,ignored}') THEN state END,
           processed_at = CASE WHEN state = ANY ('{processed,ignored}') THEN now() END,
           available_at = CASE state WHEN 'parked' THEN 'infinity'
                                     WHEN 'failing'
                                     THEN now() + $30::float8 * interval '1 microsecond'
                                     ELSE w.available_at END,
           attempts = w.attempts + (state = 'failing')::integer,
           last_error = CASE WHEN state = $26 THEN $29 END
      FROM hookonce_event
     WHERE (w.provider, w.endpoint, w.event_id) = ($1, $2, $3) AND state IS NOT NULL
       -- Inside CASE, "processed_at IS NULL" cannot lead the planner to the index of the backlog.
       AND CASE WHEN $32 IS NULL THEN true
                WHEN w.processed_at IS NOT NULL THEN false
                WHEN $32 = 0 THEN w.attempts = 0 AND isfinite(w.available_at)
                -- After its lease has expired, a worker may still apply the event, but must not
                -- park a receipt that another worker has claimed.
                ELSE state <> 'parked' OR w.attempts = $32 END
    RETURNING w.endpoint, w.event_id, w.payload, w.account, w.livemode, w.attempts, w.last_error,
              CASE WHEN w.outcome IS NOT NULL THEN w.outcome
                   WHEN w.available_at = 'infinity' THEN 'parked'
                   ELSE 'accepted' END AS outcome
)


-- 4. The effect ----------------------------------------------------------------------------------

-- name: receive_receipt
-- The rows that a handler in C applies (handler.h). Its effect follows this part.
, receipt AS (
    SELECT $1 AS provider, endpoint, event_id, account, livemode
           --batch , n
      FROM written WHERE outcome = 'processed'
)

-- name: receive_receipt_unless_bound
-- The same in a statement that may call a function instead.
, receipt AS (
    SELECT $1 AS provider, endpoint, event_id, account, livemode
      FROM written WHERE outcome = 'processed' AND (SELECT handler IS NULL FROM hookonce_event)
)

-- name: receive_park
-- The effect for an event that can never be applied: a review for the operator.
, review AS (
    INSERT INTO webhook_reviews (provider, endpoint, event_id, reason, detail)
    SELECT $1, endpoint, event_id, 'parked',
           jsonb_build_object('error', last_error, 'attempts', attempts)
      FROM written WHERE outcome = 'parked'
        ON CONFLICT (provider, endpoint, event_id, reason) DO UPDATE
       SET detail = excluded.detail, created_at = now(), resolved_at = NULL, note = NULL
)


-- name: receive_lock_order
-- Steps 5 and 6 are branches of one UNION, which run in their order. In a batch with invoices, this
-- branch without rows comes first. Reading the invoices locks each event's receipt and invoice
-- before those of the next event, in the same order as separate statements do.
SELECT NULL::text, NULL::text FROM invoice WHERE id IS NULL
UNION ALL


-- 5. The forwards --------------------------------------------------------------------------------

-- name: receive_forward
-- Queues the forwards of new receipts in the outbox, in the order of a list, and returns a row for
-- each. An ordered forward takes its place in the queue here, before any handler runs.
SELECT hookonce_forward($1, $2, array_agg($3 ORDER BY $30), $10 -> 'forward'), 'forwarded'
  FROM hookonce_event
 -- With IS TRUE, PostgreSQL uses a hash table. A join might take quadratic time for a long list.
 WHERE ($3 IN (SELECT event_id FROM written WHERE outcome <> 'duplicate')) IS TRUE
 GROUP BY $2
UNION ALL


-- 6. The result: the event id and the outcome ----------------------------------------------------

-- name: receive_result
SELECT event_id, outcome FROM written

-- name: receive_call
-- The result for one event, which calls its bound function. The outcome is then followed by the
-- kind of binding and by the seconds that the statement took: "processed own 0.00084".
SELECT event_id, concat_ws(' ', outcome, binding, CASE WHEN called IS NOT NULL
           THEN date_part('epoch', clock_timestamp() - statement_timestamp()) END)
  FROM (SELECT w.event_id, outcome,
               CASE WHEN shared_transaction THEN 'shared'
                    WHEN handler IS NOT NULL THEN 'own' END AS binding,
               -- Outbox messages that a handler or a trigger writes take their source from this.
               set_config('hookonce.source', concat_ws(
                   encode(timestamptz_send(statement_timestamp()), 'hex'), '', $1, $2, $3), true),
               CASE WHEN outcome = 'processed' AND handler IS NOT NULL
                    THEN webhook_call(handler, w.payload, jsonb_build_object(
                         'provider', $1, 'endpoint', $2, 'event_id', $3, 'event_type', $4,
                         'account', w.account, 'livemode', w.livemode)
-- name: receive_call_by_previous_name
                         -- Optional: a function gets a renamed type under the name that it is bound to.
                         || jsonb_build_object('event_type', CASE WHEN starts_with($4, rtrim(bound_type, '*'))
                                                                  THEN $4 ELSE split_part($4, ':', 2) END)
-- name: receive_call_end
                         ) END AS called
          FROM written AS w, hookonce_event) AS applied


-- Statements for events that have a receipt already ----------------------------------------------

-- name: receive_redelivery
-- Counts the events that the receive statement left out, and keeps each body that differs from its
-- receipt's as a variant. An event without a receipt gets no row, and is then received again.
--
-- $1 provider, $2 endpoint; the arrays $3 event id, $4 type, $5 payload, $6 exact bytes if they
-- differ from the payload, $7 bytes to keep, $8 older id; $9 request context, $10 rules, $11
-- whether this delivery has committed nothing yet; $12 each event's index in its list, or null.
--
-- Returns the event's position, whether to log that the body differs, and
-- whether the receipt still waits for its first attempt.
WITH given AS MATERIALIZED (
    -- Several events may share an older id, so the payload must match too, unless the id has a
    -- digest of it. A purged payload matches, unless the id is a clamped integer, which all future
    -- events would share.
    SELECT e.*, coalesce((
             SELECT event_id FROM webhook_inbox AS w
              WHERE (w.provider, w.endpoint, w.event_id) = ($1, $2, older_id)
                AND (w.payload = e.payload OR older_id ~ '[0-9a-f]{64}' OR w.payload = '{}' AND (
                     w.event_id !~ '18446744073709551615|-9223372036854775808'
                     OR w.purged_digest = substr(sha256(convert_to(e.payload::text, 'UTF8')), 1, 16)))
           ), id) AS key
      FROM unnest((SELECT $3), (SELECT $4), (SELECT $5), (SELECT $6), (SELECT $7), (SELECT $8),
                  (SELECT $12::int[]))
           WITH ORDINALITY AS e (id, event_type, payload, raw_body, kept_body, older_id, element, n)
), receipts AS MATERIALIZED (
    -- Locks the receipts in key order, but skips those that a running handler has locked: a slow
    -- handler must not hold up a list.
    SELECT provider, endpoint, event_id, times,
           CASE WHEN processed_at IS NULL
                THEN (SELECT 'locked' FROM webhook_inbox
                       WHERE (provider, endpoint, event_id) = ($1, $2, key)
                         FOR NO KEY UPDATE SKIP LOCKED)
                ELSE (SELECT 'locked' FROM webhook_inbox
                       WHERE (provider, endpoint, event_id) = ($1, $2, key)
                         FOR NO KEY UPDATE) END AS lock
      FROM (SELECT key, count(*) AS times FROM given GROUP BY key ORDER BY key COLLATE "C") AS keys,
           LATERAL (SELECT provider, endpoint, event_id, processed_at FROM webhook_inbox
                     WHERE (provider, endpoint, event_id) = ($1, $2, key) LIMIT 1) AS found
), counted AS (
    -- A skipped receipt is not counted, unless nothing else is written: the response needs a
    -- COMMIT that waits for replication.
    UPDATE webhook_inbox AS w SET deliveries = w.deliveries + times, last_delivery_at = now()
      FROM receipts AS r
     -- ANY rules out a merge join. Planned while the inbox was small, that would read all of it.
     WHERE w.provider = ANY (ARRAY[r.provider]) AND (w.endpoint, w.event_id) = (r.endpoint, r.event_id)
       AND (lock IS NOT NULL OR $11 AND (SELECT count(lock) = 0 FROM receipts))
    RETURNING w.event_id
), compared AS MATERIALIZED (
    SELECT given.*, stored.* FROM given, LATERAL (
           SELECT w.event_type <> compared_type
                  -- A repeated sample has a new date, so bodies do not count if both are test traffic.
                  OR (w.test AND $9 ? 'test') IS NOT TRUE
                  AND (given.raw_body IS NOT NULL AND w.raw_body IS DISTINCT FROM given.raw_body
                       OR w.payload <> given.payload
                          AND w.payload - 'pending_webhooks' <> given.payload - 'pending_webhooks') AS differs,
                  w.payload = '{}' AS purged, compared_type,
                  processed_at IS NULL AND attempts = 0 AND available_at < '9000-01-01' AS waits
             -- An earlier release may have stored the event under its type's previous name.
             FROM webhook_inbox AS w,
                  LATERAL (SELECT CASE WHEN w.event_type = split_part(given.event_type, ':', 2)
                                       THEN w.event_type ELSE given.event_type END) AS named (compared_type)
            WHERE (w.provider, w.endpoint, w.event_id) = ($1, $2, key) LIMIT 1) AS stored
     -- Reading counted first takes the locks before any variant is kept.
     WHERE (SELECT count(*) FROM counted) >= 0
), turn AS MATERIALIZED (
    -- Two deliveries must not keep the same variant at once, and one of them may have skipped the
    -- receipt's lock. This lock is the last, so it is never held while waiting for a handler.
    SELECT pg_advisory_xact_lock(730947124, hashtext(current_schema || ':' || $2))
     WHERE EXISTS (SELECT FROM compared WHERE differs)
), kept AS MATERIALIZED (
    -- The request context is that of receive_request_of_element.
    SELECT webhook_keep_variant($1, $2, key, compared_type, payload, kept_body, coalesce(
               jsonb_set((SELECT $9 #- '{original,secret_tags}'), '{original,secret_tag}',
                         $9 #> ARRAY['original', 'secret_tags', element::text]), $9), $10) AS variant
      FROM compared WHERE differs AND EXISTS (SELECT FROM turn) ORDER BY n
), variants AS MATERIALIZED (
    -- One update for each variant: an update for each element would take quadratic time.
    SELECT webhook_count_variant(variant, count(*)) FROM kept
     WHERE variant IS NOT NULL GROUP BY variant
)
SELECT n, differs AND NOT purged,
       waits AND NOT differs AND key NOT IN (SELECT event_id FROM receipts WHERE lock IS NULL),
       (SELECT count(*) FROM variants)
  FROM compared

-- name: receive_duplicate
-- Counts a plain duplicate, with $1 to $6 as in the receive statement. In a storm of duplicates it
-- is tried first, because it sets up no INSERT, trigger or effect.
UPDATE webhook_inbox SET deliveries = deliveries + 1, last_delivery_at = now()
 WHERE (provider, endpoint, event_id) = ($1, $2, $3) AND event_type = $4
   AND ($6 IS NULL OR raw_body = $6)
   AND (record_image_eq(ROW(payload), ROW($5))
        OR payload - 'pending_webhooks' = $5 - 'pending_webhooks')
RETURNING 1
