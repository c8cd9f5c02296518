-- Which deliveries may join a shared turn: the rules 1 to 4 of turns.h. claim.sql includes these parts, for a sink "wanted".
-- The notes at the top of sink_queue.sql apply here too.
-- import: outbox/queue/turns.sql

-- part: related_lock_if_free
-- Locks the delivery q and returns its ctid, unless it must wait for a related one. Without keys, && yields null.
-- A locked message stays in the line, so that no related one passes it.
CASE WHEN (SELECT true FROM (SELECT tenant, related FROM running
                             UNION ALL
                             (SELECT tenant, related FROM line LIMIT q.place - 1)) AS ahead
            WHERE tenant = q.tenant AND (related && q.related) IS NOT FALSE LIMIT 1) THEN NULL
     WHEN (SELECT true FROM just_failed WHERE q.is_untried AND tenant = q.tenant AND related && q.related LIMIT 1) THEN NULL
     ELSE (SELECT ctid FROM hookonce_queue
            WHERE ctid = q.row_version AND (SELECT true FROM outbox WHERE id = q.message_id FOR UPDATE SKIP LOCKED)
              FOR NO KEY UPDATE SKIP LOCKED) END

-- part: related_choose
-- Locks and returns the deliveries of "line" that may be sent now. PostgreSQL computes each step only as far as the claim
-- needs it, so a line of unrelated events is not read to its end.

-- 1. Which deliveries hold their related ones back, apart from those in the line?
WITH running AS MATERIALIZED (
  SELECT tenant, related, least(moved_to, waiting_since) AS waiting_since, shared_since FROM hookonce_queue
   WHERE state IN ('pending', 'sending', 'retrying') AND (sink, state) = (wanted.name, 'sending')
     AND (tenant, available_at) > ('', now()) AND available_at > now()
   ORDER BY tenant, available_at
), just_failed AS MATERIALIZED (
  -- include: turns_just_failed

-- 2. Without hookonce, each running attempt would have begun when its event arrived. Which period would it have covered?
), periods AS MATERIALIZED (
  SELECT tenant, waiting_since AS began_at, waiting_since + (statement_timestamp() - shared_since) AS lasts_until FROM running
   WHERE shared_since > now() -
         -- include: turns_brief

-- 3. Which deliveries could begin a period of their own? Those that arrived before all that are running. A tenant's first does.
), leaders AS MATERIALIZED (
  SELECT tenant, arrived_at FROM line AS q
   WHERE CASE WHEN (SELECT true FROM periods WHERE tenant = q.tenant AND began_at <= q.arrived_at LIMIT 1) IS NULL THEN
           -- include: related_lock_if_free
         END IS NOT NULL

-- 4. Which deliveries arrived in one of these periods, or within a second of its end, and wait for no related one?
), chosen AS (
  SELECT due_at, lost_token, is_untried, CASE
           WHEN (SELECT true FROM periods
                  WHERE tenant = q.tenant AND q.arrived_at BETWEEN began_at AND lasts_until + interval '1 second' LIMIT 1)
             OR q.arrived_at - (SELECT arrived_at FROM leaders WHERE tenant = q.tenant LIMIT 1) BETWEEN '0' AND '1 second' THEN
             -- include: related_lock_if_free
           END AS row_version
    FROM line AS q OFFSET 0
)

-- 5. The cursor must not pass a delivery that still waits, so each untried one reports the time of the line's first.
SELECT row_version, CASE WHEN is_untried THEN (SELECT due_at FROM line WHERE is_untried LIMIT 1) ELSE due_at END, lost_token
  FROM chosen WHERE row_version IS NOT NULL
