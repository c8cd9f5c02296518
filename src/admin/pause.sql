-- The statements of pause.c. $1 is the endpoint. The trigger hookonce_hold (db/021_pauses.sql) holds a receipt of a
-- paused endpoint by setting available_at to 61400000 hours after its arrival, which is beyond the year 9000.

-- name: pause_list
-- The pauses, each with the number of receipts that it holds. A tenant's own pause counts that tenant's receipts.
SELECT endpoint, extract(epoch FROM date_trunc('second', paused_at))::bigint,
       (SELECT count(*) FROM webhook_inbox
         WHERE :receipt_held AND (endpoint = p.endpoint OR starts_with(endpoint, p.endpoint || '/'))
           AND (endpoint = p.endpoint OR endpoint NOT IN (SELECT endpoint FROM hookonce_pauses))),
       paused_by, note, resuming
  FROM hookonce_pauses AS p
 ORDER BY endpoint

-- name: pause_insert
-- Pauses the endpoint in the name of $2 with the note $3, which also stops a running resume. Returns 0 if it was paused.
WITH paused AS (
  INSERT INTO hookonce_pauses AS p (endpoint, paused_by, note) VALUES ($1, $2, $3)
  ON CONFLICT (endpoint) DO UPDATE SET resuming = false, paused_by = $2, note = $3 WHERE p.resuming
  RETURNING 1
)
SELECT count(*) FROM paused

-- name: pause_hold_queued
-- Updates a batch of queued receipts without changing them, so that the trigger holds them, and returns their number.
-- The trigger would also hold a receipt when a worker claims it, but that would waste the claim.
WITH touched AS (
  UPDATE webhook_inbox SET available_at = available_at
   WHERE ctid = ANY (ARRAY(SELECT ctid FROM webhook_inbox
                            WHERE :under_endpoint AND processed_at IS NULL AND available_at < '9000-01-01'
                            ORDER BY available_at LIMIT 2000 FOR NO KEY UPDATE SKIP LOCKED))
  RETURNING processed_at, available_at
)
SELECT count(*) FROM touched WHERE :receipt_held

-- name: pause_writers
-- A part: the transactions that are writing receipts or queue entries, and so may not have seen a new pause.
-- Requesting a conflicting lock would also wait for them, but would block deliveries meanwhile.
SELECT virtualtransaction FROM pg_locks
 WHERE database = (SELECT oid FROM pg_database WHERE datname = current_database())
   AND relation IN ('webhook_inbox'::regclass, 'hookonce_queue'::regclass) AND mode = 'RowExclusiveLock'

-- name: pause_backlog
-- A part that follows FROM: the receipts that only this pause holds. If both a tenant and its section are paused,
-- the later resume applies the events.
webhook_inbox AS w
 WHERE :under_endpoint AND :receipt_held
   AND NOT EXISTS (SELECT FROM hookonce_pauses
                    WHERE endpoint <> $1 AND endpoint IN (w.endpoint, split_part(w.endpoint, '/', 1)))

-- name: pause_release
-- Hands a batch of the backlog to the workers, and returns its size. It skips locked receipts: a redelivery may have
-- locked one, and be waiting for the advisory lock of this transaction.
WITH released AS (
  UPDATE webhook_inbox SET available_at = available_at - interval '61400000 hours'
   WHERE ctid = ANY (ARRAY(SELECT ctid FROM :pause_backlog
                            ORDER BY available_at LIMIT 2000 FOR NO KEY UPDATE SKIP LOCKED))
  RETURNING available_at
)
SELECT count(*) FROM released WHERE available_at < '9000-01-01'

-- name: pause_lift
-- Ends a resuming pause if its backlog is empty. Returns whether the backlog is empty.
WITH backlog (empty) AS (
  SELECT (SELECT true FROM :pause_backlog ORDER BY available_at LIMIT 1) IS NULL
), lifted AS (
  DELETE FROM hookonce_pauses WHERE endpoint = $1 AND resuming AND (TABLE backlog)
)
TABLE backlog
