-- The dispatcher's statements on hookonce_queue, which has a row for each message that a sink still needs: a delivery.
-- db/018_queues.sql states the lock rules. Expressions such as "message_id + 0" and "~order_key" look redundant, but
-- each makes a condition fit exactly one index, because a queue's statistics are always stale.

-- name: sink_queue_plan
-- Settings for the rest of the transaction. With sequential and bitmap scans off, an ORDER BY that an index serves
-- needs no sort.
SELECT set_config('enable_bitmapscan', 'off', true),
       set_config('plan_cache_mode', 'force_generic_plan', true)

-- name: sink_queue_privileges
-- Fails unless the role may both claim and record. EXPLAIN checks the privileges and changes nothing.
EXPLAIN
WITH routed AS (UPDATE outbox SET routing = NULL, seen_by = NULL WHERE false),
     recorded AS (DELETE FROM hookonce_queue WHERE false)
SELECT FROM hookonce_sinks, hookonce_pauses

-- name: sink_queue_claim
-- Leases due deliveries, and blocks those that turn out to have an earlier delivery in their aggregate.
--   $1 {sink: {most, tiers: [{retries, most, newest, and the members of its struct sink_cursor}]}}
--      A tier has either the sink's untried deliveries or its retries. Tiers are read in order until the sink has its most.
--   $2 the lease in seconds
--   $3 the attempt limit
--   $4 the forwarding sinks, as lines "SINK ENDPOINT"
-- Returns the CLAIM_ columns of attempt.h, or a single row of nulls if deliveries were blocked but none was leased.
WITH held AS MATERIALIZED (
  SELECT name FROM hookonce_sinks WHERE paused_at IS NOT NULL OR gone OR throttled_until > now()
), due AS MATERIALIZED (
  SELECT of_sink.* FROM jsonb_each($1) AS wanted (name, options), LATERAL (
    SELECT of_tier.*
      FROM jsonb_to_recordset(options -> 'tiers')
           AS tier (retries boolean, most integer, newest boolean, due_us bigint, after_id bigint, caught_up boolean), LATERAL (
           SELECT q.ctid AS row_version, head, available_at AS due_at
             FROM hookonce_queue AS q, LATERAL (
                  -- A delivery is the head of its aggregate if the sink has no earlier one to send.
                  SELECT CASE WHEN q.follows
                         THEN (SELECT true FROM hookonce_queue
                                WHERE (order_key, message_id * 1) < (q.order_key, q.message_id) AND order_key >= q.order_key
                                ORDER BY order_key DESC, message_id * 1 DESC LIMIT 1)
                         ELSE (SELECT true FROM hookonce_queue
                                WHERE (~order_key) = (~q.order_key) AND blocked::integer = 0 AND message_id + 0 < q.message_id
                                LIMIT 1) END IS NULL OFFSET 0) AS place (head)
            WHERE sink = wanted.name AND NOT blocked AND isfinite(available_at) AND available_at <= now()
              AND (attempts > 0) = retries AND attempts < $3
              -- Start after the tier's cursor, or at its newest delivery.
              AND (available_at, message_id) > (
                    greatest('-infinity', timestamptz 'epoch' + due_us * interval '1 microsecond',
                             CASE WHEN caught_up THEN now() - interval '5 seconds' END,
                             (SELECT available_at FROM hookonce_queue
                               WHERE newest AND sink = wanted.name AND NOT blocked AND isfinite(available_at)
                                 AND available_at <= now() AND attempts = 0
                               ORDER BY available_at DESC LIMIT 1)), coalesce(after_id, 0))
              -- A replayed message waits while a later one of its aggregate is in flight.
              AND (SELECT true FROM hookonce_queue
                    WHERE (~order_key) = (~q.order_key) AND blocked::integer = 0 AND message_id + 0 > q.message_id
                      AND lease_token IS NOT NULL AND available_at > now() AND available_at < 'infinity' LIMIT 1) IS NULL
              -- Blocking a delivery needs a lock on an earlier one. FOR UPDATE on the message skips it while an
              -- application's transaction that called hookonce_once is open. The forwards of a tenant that is paused
              -- or held are skipped too.
              AND CASE WHEN head OR (SELECT true FROM hookonce_queue
                                      WHERE (~order_key) = (~q.order_key) AND blocked::integer = 0
                                        AND message_id + 0 < q.message_id LIMIT 1 FOR SHARE SKIP LOCKED)
                       THEN (SELECT true FROM outbox
                              WHERE (outbox.sink IS NULL OR strpos(source_endpoint, '/') = 0
                                     OR source_endpoint NOT IN (SELECT endpoint FROM hookonce_pauses)
                                        AND outbox.sink || '/' || split_part(source_endpoint, '/', 2) NOT IN (TABLE held))
                                AND id = message_id FOR UPDATE SKIP LOCKED) END
            ORDER BY available_at, message_id LIMIT most
              FOR NO KEY UPDATE OF q SKIP LOCKED) AS of_tier
     -- A sink gets nothing while it is held, or while the endpoint that forwards to it is paused.
     LIMIT CASE WHEN wanted.name IN (TABLE held)
                  OR EXISTS (SELECT FROM hookonce_pauses WHERE wanted.name || ' ' || endpoint = ANY (string_to_array($4, E'\n')))
                THEN 0 ELSE (options ->> 'most')::integer END) AS of_sink
), behind AS (
  -- A row that has changed since this statement's snapshot has another ctid, and is left to the next claim.
  UPDATE hookonce_queue SET blocked = true, attempts = 0, lease_token = NULL
    FROM due WHERE ctid = row_version AND NOT head
  RETURNING message_id
), claimed AS (
  UPDATE hookonce_queue
     SET attempts = attempts + 1, available_at = now() + make_interval(secs => $2),
         lease_token = nextval('outbox_lease_tokens'), first_sent_at = coalesce(first_sent_at, now())
    FROM due WHERE ctid = row_version AND head
  RETURNING message_id, sink, lease_token, attempts, first_sent_at, due_at
), changed AS MATERIALIZED (
  SELECT hookonce_queue_summarize(array_agg(message_id))
    FROM (SELECT message_id FROM claimed UNION SELECT message_id FROM behind) AS ids HAVING count(*) > 0
)
SELECT key, lease_token, event_type, aggregate_type, aggregate_id,
       CASE WHEN forward THEN '' -- its body is in the receipt
            ELSE json_build_object('id', key, 'type', event_type,
                                   'timestamp', to_char(created_at AT TIME ZONE 'UTC', 'YYYY-MM-DD"T"HH24:MI:SS.US"Z"'),
                                   'aggregate_type', aggregate_type, 'aggregate_id', aggregate_id, 'data', payload)::text END,
       message_id, attempts, extract(epoch FROM now() - nullif(first_sent_at, now()))::bigint, forward, sink,
       (date_part('epoch', due_at) * 1000000)::bigint
  FROM changed LEFT JOIN claimed ON true
       LEFT JOIN LATERAL (SELECT coalesce(idempotency_key, 'outbox:' || id) AS key, event_type, aggregate_type,
                                 aggregate_id, created_at, payload, sink IS NOT NULL AS forward
                            FROM outbox WHERE id = message_id OFFSET 0) AS o ON true

-- name: sink_queue_history
-- Adds the failures among the results to hookonce_attempts. Precedes sink_queue_record, and has the same parameter.
-- Each delivery keeps its first failure and its latest nine.
WITH failed AS MATERIALIZED (
  SELECT message_id, sink, lease_token, attempts, result.*
    FROM jsonb_each($1),
         jsonb_to_record(value) AS result ("row" bigint, error text, started_ms_ago bigint, duration_ms integer,
                                           status integer, destination text),
         LATERAL (SELECT * FROM hookonce_queue
                   WHERE error IS NOT NULL AND message_id = "row" AND lease_token = key::bigint
                     AND (SELECT true FROM outbox WHERE id = "row" FOR NO KEY UPDATE SKIP LOCKED) OFFSET 0) AS ours
), dropped AS (
  DELETE FROM hookonce_attempts WHERE ctid = ANY (ARRAY(
    SELECT old.ctid FROM failed, LATERAL (
      SELECT ctid FROM (SELECT ctid, at FROM hookonce_attempts
                         WHERE message_id = failed.message_id AND sink = failed.sink AND lease_token <> failed.lease_token
                         ORDER BY at OFFSET 1) AS after_the_first
       ORDER BY at DESC OFFSET 8) AS old))
)
INSERT INTO hookonce_attempts (message_id, lease_token, at, attempt, duration_ms, status, sink, destination, error)
SELECT message_id, lease_token, now() - started_ms_ago * interval '1 millisecond', attempts, duration_ms,
       nullif(status, 0), sink, nullif(destination, ''), error
  FROM failed
    ON CONFLICT DO NOTHING

-- name: sink_queue_record
-- Records the results of attempts, and opens a review for each that has a reason: a dead letter or a contradiction.
--   $1 {lease token: {row, outcome, wait, seen, echoed, error, reason, advice, and members for the adjacent statements}}
--      outcome: delivered, failed, dead, skipped, returned (never started) or running (the lease is renewed)
--      wait: the seconds until the delivery is due again
--      seen: the sink may have the message
--      echoed: present if the forward's key was echoed; the trigger hookonce_forward_confirmed gets a list of these
-- Returns {token: whether the lease still held}. A token is missing if its message or delivery is locked: try again.
WITH result AS MATERIALIZED (
  SELECT key AS token, (value ->> 'row')::bigint AS id, value ->> 'outcome' AS outcome, value ? 'echoed' AS echoed
    FROM jsonb_each($1)
), locked AS MATERIALIZED (
  -- A forward is not superseded while an application's transaction that called hookonce_once is open.
  SELECT id FROM outbox
   WHERE id = ANY (ARRAY(SELECT id FROM result
                          WHERE outcome <> 'skipped' OR (SELECT true FROM outbox WHERE id = result.id FOR UPDATE SKIP LOCKED)))
     FOR NO KEY UPDATE SKIP LOCKED
), ours AS MATERIALIZED (
  -- The deliveries that still have our lease token and could be locked.
  SELECT message_id, sink, lease_token, attempts, $1 -> lease_token::text AS result FROM hookonce_queue
   WHERE message_id = ANY (ARRAY(TABLE locked)) AND $1 ? lease_token::text
     FOR UPDATE SKIP LOCKED
), delivered AS (
  DELETE FROM hookonce_queue
   WHERE message_id = ANY (ARRAY(SELECT message_id FROM ours WHERE result ->> 'outcome' = 'delivered'))
     AND $1 -> lease_token::text ->> 'outcome' = 'delivered' AND (lease_token IN (SELECT lease_token FROM ours)) IS TRUE
  RETURNING message_id, sink, order_key
), kept AS (
  UPDATE hookonce_queue
     SET (lease_token, attempts, available_at, first_sent_at, last_error) = (
         SELECT CASE WHEN outcome = 'running' THEN lease_token END, attempts - (outcome = 'returned')::integer,
                CASE WHEN outcome = 'dead' THEN 'infinity' ELSE now() + make_interval(secs => wait) END,
                CASE WHEN seen THEN first_sent_at END, coalesce(error, last_error)
           FROM jsonb_to_record($1 -> lease_token::text) AS r (outcome text, wait float8, seen boolean, error text))
   WHERE message_id = ANY (ARRAY(SELECT message_id FROM ours WHERE result ->> 'outcome' <> 'delivered'))
     AND $1 -> lease_token::text ->> 'outcome' NOT IN ('delivered', 'skipped')
     AND (lease_token IN (SELECT lease_token FROM ours)) IS TRUE
  RETURNING message_id
), skipped AS (
  UPDATE outbox SET published_at = now(), skipped_at = now(), last_error = 'superseded by a newer event', lease_token = NULL
   WHERE id = ANY (ARRAY(SELECT message_id FROM ours WHERE result ->> 'outcome' = 'skipped'))
), reviewed AS (
  INSERT INTO webhook_reviews (provider, endpoint, event_id, reason, detail)
  SELECT 'outbox', sink, (SELECT coalesce(idempotency_key, 'outbox:' || id) FROM outbox WHERE id = message_id),
         result ->> 'reason',
         jsonb_strip_nulls(jsonb_build_object('error', result -> 'error', 'advice', result -> 'advice',
                                              'attempts', attempts, 'message', message_id))
    FROM ours WHERE result ->> 'reason' IS NOT NULL
  ON CONFLICT (provider, endpoint, event_id, reason)
    DO UPDATE SET detail = excluded.detail, created_at = now(), resolved_at = NULL, note = NULL
  RETURNING 1
)
SELECT (SELECT coalesce(json_object_agg(token, recorded), '{}')
          FROM result, LATERAL (SELECT token::bigint IN (SELECT lease_token FROM ours) OFFSET 0) AS r (recorded)
         WHERE recorded OR (SELECT true FROM hookonce_queue WHERE message_id = id AND lease_token = token::bigint) IS NULL),
       (SELECT count(*) FROM reviewed),
       hookonce_queue_summarize(
         ARRAY(SELECT message_id FROM delivered UNION ALL TABLE kept),
         (SELECT jsonb_object_agg(message_id, sinks)
            FROM (SELECT message_id, array_agg(sink)::text AS sinks FROM delivered GROUP BY 1) AS by_message)),
       (SELECT hookonce_queue_advance(array_agg(order_key), array_agg(message_id)) FROM delivered HAVING count(*) > 0)
  FROM set_config('hookonce.confirmed', concat(',', (SELECT string_agg(id || ',', '') FROM result WHERE echoed)), true)

-- name: sink_queue_remember
-- Follows sink_queue_record, with the same parameter, and stores how forwards have failed; forward_past reads that. Needs schema
-- version 27. The condition on xmin selects the rows that were recorded, and so are locked by this transaction.
UPDATE hookonce_queue
   SET (failed_attempt, unconfirmed_at) = (
       SELECT CASE WHEN failed_itself THEN attempts END,
              ARRAY(SELECT at FROM unnest(unconfirmed_at) AS at WHERE at >= first_sent_at
                    UNION ALL SELECT now() WHERE unconfirmed)
         FROM jsonb_each($1), jsonb_to_record(value) AS result ("row" bigint, failed_itself boolean, unconfirmed boolean)
        WHERE "row" = message_id AND unconfirmed IS NOT NULL LIMIT 1)
 WHERE message_id = ANY (ARRAY(SELECT (value ->> 'row')::bigint FROM jsonb_each($1) WHERE value ? 'unconfirmed'))
   AND xmin = pg_current_xact_id()::xid

-- name: sink_queue_keep_errors
-- Follows sink_queue_record in the same way, and restores the errors of contradictory forwards, which it has finished.
UPDATE outbox SET last_error = contradiction.error
  FROM jsonb_each($1), jsonb_to_record(value) AS contradiction ("row" bigint, outcome text, error text)
 WHERE outcome = 'delivered' AND error IS NOT NULL AND id = "row"
   AND outbox.xmin = pg_current_xact_id()::xid AND published_at + interval '0' = now()

-- name: sink_queue_held
-- Writes the reason $2 into the due deliveries of the held destination $1, SINK or SINK/TENANT, so that an operator
-- sees why they wait. Returns how many were changed.
WITH noted AS (
  UPDATE hookonce_queue SET last_error = $2
   WHERE sink = split_part($1, '/', 1) AND message_id = ANY (ARRAY(
           SELECT message_id FROM hookonce_queue
            WHERE sink = split_part($1, '/', 1) AND NOT blocked AND isfinite(available_at) AND available_at <= now()
              AND last_error IS DISTINCT FROM $2
              AND (SELECT true FROM outbox
                    WHERE id = message_id AND split_part($1, '/', 2) IN ('', split_part(source_endpoint, '/', 2))
                      FOR NO KEY UPDATE SKIP LOCKED)
            LIMIT 1000 FOR NO KEY UPDATE SKIP LOCKED))
  RETURNING message_id
)
SELECT count(*), hookonce_queue_summarize(array_agg(message_id)) FROM noted

-- name: sink_queue_sweep
-- A process that dies during a delivery's last attempt records no result. Dead-letters such deliveries, and returns
-- their number. Also unblocks the deliveries that hookonce_queue_advance skipped because they were locked.
--   $1 the attempt limit
WITH locked AS MATERIALIZED (
  SELECT id FROM outbox
   WHERE id = ANY (ARRAY(SELECT message_id FROM hookonce_queue
                          WHERE NOT blocked AND available_at <= now() AND attempts >= $1 LIMIT 10000))
     FOR UPDATE SKIP LOCKED
), exhausted AS MATERIALIZED (
  SELECT message_id, sink FROM hookonce_queue
   WHERE message_id = ANY (ARRAY(TABLE locked)) AND NOT blocked AND available_at <= now() AND attempts >= $1
     FOR NO KEY UPDATE SKIP LOCKED
), dead AS (
  UPDATE hookonce_queue
     SET available_at = 'infinity', lease_token = NULL,
         last_error = coalesce(last_error, 'the process ended during the last attempt')
   WHERE message_id = ANY (ARRAY(TABLE locked)) AND ((message_id, sink) IN (TABLE exhausted)) IS TRUE
  RETURNING *
), reviewed AS (
  INSERT INTO webhook_reviews (provider, endpoint, event_id, reason, detail)
  SELECT 'outbox', sink, (SELECT coalesce(idempotency_key, 'outbox:' || id) FROM outbox WHERE id = message_id),
         'message_undelivered', jsonb_build_object('error', last_error, 'attempts', attempts, 'message', message_id)
    FROM dead
  ON CONFLICT (provider, endpoint, event_id, reason)
    DO UPDATE SET detail = excluded.detail, created_at = now(), resolved_at = NULL, note = NULL
)
SELECT count(*), hookonce_queue_summarize(array_agg(message_id)),
       -- Aggregates whose first delivery is blocked, although no earlier one is left.
       (SELECT hookonce_queue_advance(array_agg(order_key), array_agg(head - 1))
          FROM (SELECT order_key, min(message_id) AS head FROM hookonce_queue
                 GROUP BY 1 HAVING min(message_id) = min(message_id) FILTER (WHERE blocked)) AS stuck)
  FROM dead
