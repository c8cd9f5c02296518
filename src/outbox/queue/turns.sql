-- The schedule of a sink with concurrency = 1, which turns.h describes. The notes at the top of sink_queue.sql apply here too.
-- import: outbox/queue/sink_queue.sql
-- import: postgres/locks.sql

-- part: turns_leases
-- Whether an attempt has the turn at the sink "name", and whether a lease has expired. Null stands for false. If a process has
-- died, its turn ends long before its lease.
SELECT bool_or(least(available_at, turn_ends_at) > now()) AS taken, bool_or(available_at <= now()) AS expired FROM hookonce_queue
 WHERE state IN ('pending', 'sending', 'retrying') AND (sink, state) = (name, 'sending')

-- part: turns_may_probe
-- Whether the sink with the row s of hookonce_sinks may get another probe.
(greatest(s.probed_at + interval '1 second', s.probe_awaited_until) > now()) IS NOT TRUE

-- name: turns_lock
-- Precedes turns_decide and the claim in their transaction. It is a statement of its own, so that they see the lease of the
-- lock's previous holder.
SELECT pg_advisory_xact_lock(
  -- include: lock_turns
)

-- name: turns_decide
-- Returns each sink that takes turns, with the name of its enum turn. Tells the claim, through a setting that ends with the
-- transaction, which of the sink's tiers to read, and in which order. The parameters are those of sink_queue_claim.
-- Such a sink has these options in place of "tiers":
--   untried, retries  the two tiers
--   places            how often a delivery gets its place back
--   probes            a probe precedes its attempts
--   probed, series    as in struct turns
--   backlog           this process has been sending without a break
--   spaced            this process is leaving a gap between retries
SELECT name, turn, set_config('hookonce.tiers_' || (options ->> 'number'), CASE
         WHEN turn NOT IN ('free', 'probed') THEN '[]'
         WHEN retries_yield_until > now() AND options ? 'spaced' THEN jsonb_build_array(options -> 'untried')
         -- A retry that is not in its old place will probably fail if it has spent its places, or if another has just failed. It
         -- then goes first only in a backlog, where it would starve. Otherwise short runs could send nothing but such retries.
         WHEN (retries_yield_until > now()) IS NOT TRUE AND (expired OR (
                SELECT (available_at <= now() OR tenant <> '')
                       AND (options ? 'backlog' OR available_at <= waiting_since
                            OR early_retries < (options ->> 'places')::integer AND (retries_yield_until > now() - interval '30 seconds') IS NOT TRUE)
                  FROM hookonce_queue WHERE state IN ('pending', 'sending', 'retrying') AND (sink, state) = (name, 'retrying')
                 ORDER BY tenant, available_at LIMIT 1))
           THEN jsonb_build_array(options -> 'retries', options -> 'untried')
         ELSE jsonb_build_array(options -> 'untried', options -> 'retries') END::text, true) IS NULL
  FROM jsonb_each($sinks) AS given (name, options)
       LEFT JOIN LATERAL (SELECT probed_at, probe_status, probe_awaited_until, retries_yield_until FROM hookonce_sinks
                           WHERE name = given.name OFFSET 0) AS s ON true, LATERAL (
         -- include: turns_leases
       ) AS leases, LATERAL (
       SELECT CASE
         WHEN taken IS NOT TRUE AND (
                SELECT true FROM hookonce_queue WHERE options ? 'probes' AND outage = name AND lease_token IS NULL LIMIT 1) IS NULL THEN 'free'
         WHEN (SELECT true FROM hookonce_queue
                WHERE state IN ('pending', 'sending', 'retrying') AND sink = name AND available_at <= now() LIMIT 1) IS NULL
           OR (SELECT true FROM hookonce_pauses WHERE endpoint = $forwards ->> name) OR name = ANY (ARRAY(
                -- include: sink_queue_held
              )) THEN 'idle'
         WHEN taken THEN 'taken'
         WHEN probe_awaited_until > now() THEN 'probing'
         -- A server that was down may have recovered since its probe, however recent that is, so only a series shares that probe.
         -- If it was up, the failures are probably those of bad events, and frequent probes would only slow a series down.
         WHEN options ? 'probed' OR now() - probe_awaited_until < CASE
                WHEN probe_status BETWEEN 1 AND 499 AND options ? 'series' THEN interval '10 seconds'
                WHEN probe_status BETWEEN 1 AND 499 OR options ? 'series' THEN interval '1 second' END THEN 'probed'
         WHEN
           -- include: turns_may_probe
           THEN 'needs_probe'
         ELSE 'probing' END OFFSET 0) AS decided (turn)
 WHERE options ? 'turn_ms'

-- name: turns_yield
INSERT INTO hookonce_sinks (name, retries_yield_until) VALUES ($sink, now() + $ms * interval '1 millisecond')
    ON CONFLICT (name) DO UPDATE SET retries_yield_until = excluded.retries_yield_until

-- name: turns_restore_places
-- Acts on a sign for up to $most deliveries. Returns how many it has read, and how many of those it has moved.
-- A delivery's first $places early retries start from its old place; the others are as in recovery_bring_forward. A short
-- backoff is cut only for a delivery with fewer than $hurries_below attempts.
-- A delivery that is not moved stops awaiting a sign too, or every success would read it again.
-- After a probe's sign, the retries are expected to succeed, so they no longer yield. That must be in this transaction,
-- because other processes claim as soon as no delivery awaits a sign.
WITH unyielding AS (
  UPDATE hookonce_sinks SET retries_yield_until = NULL WHERE name = $destination AND $from_probe
), waiting AS (
  SELECT ctid AS row_version, CASE
           WHEN early_retries < $places AND (is_long OR available_at <= now() OR attempts < $hurries_below) THEN least(waiting_since, now())
           WHEN is_long THEN now() END AS due_at
    FROM hookonce_queue AS q, LATERAL (SELECT available_at > now() + make_interval(secs => $long_backoff)) AS backoff (is_long)
   WHERE outage = $destination AND lease_token IS NULL LIMIT $most FOR NO KEY UPDATE OF q SKIP LOCKED
), changed AS (
  UPDATE hookonce_queue
     SET available_at = coalesce(due_at, available_at), early_retries = early_retries + (due_at IS NOT NULL)::integer, outage = NULL
    FROM waiting WHERE ctid = row_version
  RETURNING due_at
)
SELECT count(*), count(due_at) FROM changed

-- name: turns_end_probe
UPDATE hookonce_sinks SET probe_awaited_until = least(probe_awaited_until, now()) WHERE name = $sink
