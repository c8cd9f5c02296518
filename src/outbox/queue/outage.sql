-- A delivery waits for a destination, named in its column outage, from a failure until the next success there. The
-- notes at the top of sink_queue.sql apply here too. All statements but outage_list have these parameters:
--   $1 the destination
--   $2 its failures that have just been recorded: [{id, attempt, waits, ran}]
--      waits: an outage may be the reason   ran: the application's code has probably run
--   $3 an attempt has succeeded   $4 the failures are those of an unavailable receiver
--   $5 the seconds between probes   $6 the attempt limit   $7 one of the failures has a long backoff
-- During an outage, a delivery's attempts rise once in 45 minutes, the mean of the longest backoff, whether it is
-- probed or postponed. It is therefore dead-lettered when it would have been anyway.

-- part: outage_retrying
-- The row waits for its next attempt after a failure, and no operator has retried it since.
attempts > 0 AND lease_token IS NULL AND NOT blocked AND available_at < 'infinity'

-- part: outage_lock
-- Follows the conditions on a row: locks its message first, as the lock rules require.
AND (SELECT true FROM outbox WHERE id = message_id FOR NO KEY UPDATE SKIP LOCKED)

-- name: outage_release
-- Ends the wait of the oldest deliveries, and makes them due if the destination was down. Their own successes release
-- the next ones. An error from the application also shows that it is no longer unavailable. A blocked delivery becomes
-- due too, because it keeps its time when it is unblocked.
WITH back AS MATERIALIZED (
  SELECT down IS NOT NULL AS was_down FROM hookonce_sinks
   WHERE name = $1 AND failing_since IS NOT NULL AND ($3 OR down = 'unavailable')
), chosen AS MATERIALIZED (
  SELECT ctid AS row_version FROM hookonce_queue
   WHERE EXISTS (TABLE back) AND outage = $1
     AND message_id + 0 <> ALL (ARRAY(SELECT id FROM jsonb_to_recordset($2) AS failure (id bigint)))
     -- include: outage_lock
   ORDER BY message_id - 0 LIMIT 1000 FOR NO KEY UPDATE SKIP LOCKED
), released AS (
  UPDATE hookonce_queue
     SET (outage, available_at, recoveries) = (
         SELECT NULL, CASE WHEN due THEN now() ELSE available_at END, coalesce(recoveries, 0) + due::integer
           FROM (SELECT (TABLE back) AND attempts > 0 AND lease_token IS NULL AND available_at < 'infinity') AS delivery (due))
   WHERE ctid = ANY (ARRAY(TABLE chosen))
  RETURNING message_id
)
SELECT count(*) FROM released

-- name: outage_end
-- Ends the outage once no earlier failure waits for it. Returns whether the destination was down.
UPDATE hookonce_sinks AS s SET failing_since = NULL, down = NULL
  FROM hookonce_sinks AS was
 WHERE s.name = $1 AND was.name = $1 AND s.failing_since IS NOT NULL AND ($3 OR s.down = 'unavailable' OR $2 = '[]')
   AND (SELECT true FROM hookonce_queue
         WHERE outage = $1 AND message_id + 0 <> ALL (ARRAY(SELECT id FROM jsonb_to_recordset($2) AS failure (id bigint)))
         LIMIT 1) IS NULL
RETURNING was.down IS NOT NULL

-- name: outage_failures
-- Lets the failed deliveries wait. One that has failed again after three recoveries is bad itself, and keeps its
-- backoff. An operator's retry starts these counts again.
WITH chosen AS MATERIALIZED (
  SELECT row_version, message_id, ran,
         waits AND (attempt = 1 OR coalesce(recoveries, 0) < 3) AS waits,
         down AND outage IS NOT NULL AND attempt > 1 AS was_probe, down
    FROM jsonb_to_recordset($2) AS failure (id bigint, attempt integer, waits boolean, ran boolean),
         (SELECT EXISTS (SELECT FROM hookonce_sinks WHERE name = $1 AND down IS NOT NULL)) AS destination (down),
         LATERAL (SELECT ctid AS row_version, message_id, outage, recoveries FROM hookonce_queue
                   WHERE message_id = failure.id AND sink = split_part($1, '/', 1) AND attempts = attempt AND lease_token IS NULL
                     AND (waits OR outage IS NOT NULL)
                     -- include: outage_lock
                     FOR NO KEY UPDATE SKIP LOCKED) AS delivery
), changed AS (
  UPDATE hookonce_queue AS q
     SET (outage, attempts, failed_attempt, counted_at, probes, recoveries, available_at) = (
         SELECT CASE WHEN waits THEN $1 END, attempts - free::integer, failed_attempt - free::integer,
                CASE WHEN free THEN counted_at ELSE now() END,
                CASE WHEN attempts > 1 THEN coalesce(probes, 0) + (was_probe AND ran)::integer END,
                CASE WHEN attempts > 1 THEN recoveries END,
                CASE WHEN waits AND down THEN now() + interval '45 minutes' ELSE available_at END
           FROM chosen, LATERAL (SELECT waits AND was_probe AND counted_at > now() - interval '40 minutes') AS attempt (free)
          WHERE chosen.message_id = q.message_id)
   WHERE ctid = ANY (ARRAY(SELECT row_version FROM chosen))
  RETURNING message_id
)
SELECT count(*) FROM changed

-- name: outage_begin
INSERT INTO hookonce_sinks (name, failing_since)
SELECT $1, now()
 WHERE NOT EXISTS (SELECT FROM hookonce_sinks WHERE name = $1 AND failing_since IS NOT NULL)
   AND EXISTS (SELECT FROM hookonce_queue WHERE outage = $1)
    ON CONFLICT (name) DO UPDATE SET failing_since = excluded.failing_since

-- name: outage_declare
-- Decides that the destination is down, and returns whether that is new. The application's own errors count only if
-- three deliveries have them, because fewer are more likely to be bad events.
UPDATE hookonce_sinks AS s SET down = kind
  FROM hookonce_sinks AS was, (SELECT CASE WHEN $4 THEN 'unavailable' ELSE 'errors' END) AS seen (kind)
 WHERE s.name = $1 AND was.name = $1 AND s.failing_since IS NOT NULL
   AND CASE WHEN $4 THEN s.down IS DISTINCT FROM kind AND ($7 OR s.failing_since <= now() - make_interval(secs => $5))
            ELSE s.down IS NULL AND ($7 AND NOT $3 OR s.failing_since <= now() - make_interval(secs => $5))
                 AND EXISTS (SELECT FROM hookonce_queue WHERE outage = $1 OFFSET 2) END
RETURNING was.down IS NULL

-- name: outage_postpone
-- After a retry has failed at a destination that is down, postpones the retries that would precede the next two
-- probes. A delivery's last attempt is always made.
WITH chosen AS MATERIALIZED (
  SELECT ctid AS row_version FROM hookonce_queue
   WHERE EXISTS (SELECT FROM hookonce_sinks WHERE name = $1 AND down IS NOT NULL)
     AND EXISTS (SELECT FROM jsonb_to_recordset($2) AS failure (attempt integer) WHERE attempt > 1)
     AND outage || '' = $1 AND available_at < now() + make_interval(secs => 2 * $5) AND attempts < $6 - 1 AND
     -- include: outage_retrying
     -- include: outage_lock
   ORDER BY available_at LIMIT 1000 FOR NO KEY UPDATE SKIP LOCKED
), postponed AS (
  UPDATE hookonce_queue
     SET (attempts, failed_attempt, counted_at, available_at) = (
         SELECT attempts + counts::integer, failed_attempt + counts::integer, CASE WHEN counts THEN now() ELSE counted_at END,
                now() + interval '45 minutes'
           FROM (SELECT counted_at <= now() - interval '40 minutes') AS attempt (counts))
   WHERE ctid = ANY (ARRAY(TABLE chosen))
  RETURNING message_id
)
SELECT count(*) FROM postponed

-- name: outage_probe
-- Schedules the next probe of a destination that is down, unless one of its deliveries is due in time. That is the
-- oldest delivery, so that the backlog is sent in order. If that has just failed, the one that is due next follows at
-- once. Probes may run the application's code at most 100 times for one delivery.
WITH oldest AS MATERIALIZED (
  SELECT message_id FROM hookonce_queue
   WHERE EXISTS (SELECT FROM hookonce_sinks WHERE name = $1 AND down IS NOT NULL)
     AND (SELECT true FROM hookonce_queue
           WHERE outage || '' = $1 AND available_at <= now() + make_interval(secs => $5) AND blocked::integer + 0 = 0
           LIMIT 1) IS NULL
     AND outage = $1 AND coalesce(probes, 0) < 100 AND
     -- include: outage_retrying
   ORDER BY message_id - 0 LIMIT 1
), other AS MATERIALIZED (
  SELECT message_id FROM hookonce_queue
   WHERE EXISTS (SELECT FROM jsonb_to_recordset($2) AS failure (id bigint, attempt integer) WHERE id = (TABLE oldest) AND attempt > 1)
     AND outage || '' = $1 AND coalesce(probes, 0) < 100
     AND message_id + 0 <> ALL (ARRAY(SELECT id FROM jsonb_to_recordset($2) AS failure (id bigint))) AND
     -- include: outage_retrying
   ORDER BY available_at LIMIT 1
), chosen AS MATERIALIZED (
  SELECT ctid AS row_version FROM hookonce_queue
   WHERE message_id = coalesce((TABLE other), (TABLE oldest)) AND sink = split_part($1, '/', 1) AND lease_token IS NULL
     -- include: outage_lock
     FOR NO KEY UPDATE SKIP LOCKED
), scheduled AS (
  UPDATE hookonce_queue SET available_at = now() + make_interval(secs => CASE WHEN EXISTS (TABLE other) THEN 0 ELSE $5 END)
   WHERE ctid = ANY (ARRAY(TABLE chosen))
  RETURNING message_id
)
SELECT count(*) FROM scheduled

-- name: outage_list
-- Lists the failing destinations, and whether one has lost its probe or all of its deliveries.
--   $1 the seconds between probes
SELECT name, coalesce(down IS NOT NULL AND next_at > now() + make_interval(secs => $1), false) OR next_at IS NULL
  FROM hookonce_sinks,
       LATERAL (SELECT min(available_at) FROM hookonce_queue WHERE outage || '' = name) AS waiting (next_at)
 WHERE failing_since IS NOT NULL
