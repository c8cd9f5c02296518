-- The statements of restore.c.

-- name: restore_may_adopt
SELECT (has_table_privilege('hookonce_origin', 'SELECT') AND has_table_privilege('hookonce_origin', 'UPDATE'))::integer

-- name: restore_is_copy
SELECT count(*) FROM hookonce_origin WHERE known_as <> hookonce_identity('outbox') AND NOT pg_is_in_recovery()

-- name: restore_may_requeue
SELECT (has_column_privilege('outbox', 'routing', 'UPDATE') AND NOT pg_is_in_recovery()
        AND has_table_privilege('hookonce_queue', 'SELECT'))::integer

-- name: restore_adopt
-- Gives the database its present identity, upon which a trigger advances the sequences, and opens the reviews for the
-- missing period. Returns the numbers of adopted databases and of reviews.
-- $lacks_events  whether the database may lack events; null: it does if it came from a dump
-- $endpoints     the configured endpoints, in lines of a name, a provider and perhaps the word front or tenants
-- $fetchable     the providers that reconcile supports
-- $reason        of the reviews

-- 1. Did the database come from a dump? Only then has the table another OID: a failover and pg_upgrade keep it.
WITH origin AS (
  SELECT substring(known_as FROM '[0-9]+$') <> 'outbox'::regclass::oid::text AS is_from_dump FROM hookonce_origin
), adopted AS (
  UPDATE hookonce_origin SET known_as = DEFAULT RETURNING 1

-- 2. When does the restored data end? Programs may have written rows since the restore. But a dump creates the primary
--    keys after its rows, and the programs' statements need those keys, so a row that is younger than its key is new.
), key_ages AS (
  SELECT c.conrelid, CASE WHEN (TABLE origin) THEN age(c.xmin) ELSE -2147483647 END AS age FROM pg_constraint AS c
   WHERE c.contype = 'p' AND c.conrelid IN ('webhook_inbox'::regclass, 'webhook_workers'::regclass)
), data_end (at) AS (
  SELECT least(now(), at) FROM greatest(
    (SELECT w.received_at FROM webhook_inbox AS w
      WHERE age(w.xmin) >= (SELECT k.age FROM key_ages AS k WHERE k.conrelid = 'webhook_inbox'::regclass)
      ORDER BY w.received_at DESC LIMIT 1),
    (SELECT max(h.seen_at) FROM webhook_workers AS h
      WHERE (TABLE origin) AND h.queue IN ('receipts', 'messages')
        AND age(h.xmin) >= (SELECT k.age FROM key_ages AS k WHERE k.conrelid = 'webhook_workers'::regclass))) AS at
   WHERE at IS NOT NULL

-- 3. Which endpoints are there, and since when has each received events? reconcile looks for a review under the
--    configured provider, which may not be that of the receipts.
), received AS (
  SELECT w.endpoint, max(w.provider) AS provider, min(w.received_at) FILTER (WHERE NOT w.test) AS first_at
    FROM webhook_inbox AS w GROUP BY w.endpoint
), configured AS (
  SELECT split_part(line, ' ', 1) AS endpoint, split_part(line, ' ', 2) AS provider, split_part(line, ' ', 3) AS trait
    FROM unnest(string_to_array($endpoints, E'\n')) AS line WHERE line <> ''
), endpoints AS (
  SELECT endpoint, coalesce(nullif(c.provider, ''), w.provider, '') AS provider, w.first_at, c.trait
    FROM received AS w FULL JOIN configured AS c USING (endpoint)

-- 4. What period does each lack? The provider's times precede ours, so the period begins an hour early, but not before the
--    endpoint's first receipt: earlier events may have gone to another program. Without any data, its start is unknown.
--    An open review of an earlier restore is extended.
), periods AS (
  SELECT e.endpoint, coalesce(r.provider, e.provider) AS provider, e.trait,
         (e.first_at <= d.at AND (r.detail ? 'had_no_event') IS NOT TRUE) IS TRUE AS was_in_use,
         CASE WHEN d.at IS NOT NULL AND (r.id IS NULL OR r.detail ? 'from')
              THEN date_trunc('second', least(greatest(d.at - interval '1 hour', least(d.at, e.first_at)),
                                              (r.detail ->> 'from')::timestamptz)) END AS since
    FROM endpoints AS e LEFT JOIN data_end AS d ON true
    LEFT JOIN webhook_reviews AS r ON (r.endpoint, r.reason) = (e.endpoint, $reason) AND r.resolved_at IS NULL
   WHERE coalesce($lacks_events::boolean, (TABLE origin))

-- 5. Open the reviews. An endpoint without an event may be newer than its period, so its command holds back what the
--    route may have had directly. Behind a front, the route has had most missing events, so no command is safe.
--    reconcile takes one tenant at a time.
), reviews AS (
  INSERT INTO webhook_reviews AS r (provider, endpoint, event_id, reason, detail)
  SELECT p.provider, p.endpoint, 'restore', $reason, jsonb_strip_nulls(jsonb_build_object(
         'from', p.since, 'until', date_trunc('second', now()),
         'error', coalesce('events from ' || utc || ' until', 'any events from before') || ' the restore at '
                  || to_char(now() AT TIME ZONE 'UTC', 'YYYY-MM-DD"T"HH24:MI:SS"Z"') || ' may be missing',
         'advice', CASE
           WHEN p.trait = 'front' THEN 'the route may have had them from the front: check which the application lacks, and resolve this review'
           WHEN p.provider <> ALL (string_to_array($fetchable, ' ')) OR command IS NULL
           THEN 'check which the application lacks, have the provider resend those if it can, and resolve this review'
           WHEN p.trait = 'tenants' THEN 'fetch the events of each tenant that has no review of its own, and resolve this review'
           ELSE 'run hookonce ' || command || ', which needs the endpoint''s api_key; or have the provider resend them and resolve this review' END,
         'had_no_event', nullif(NOT p.was_in_use, false)))
    FROM periods AS p, to_char(p.since AT TIME ZONE 'UTC', 'YYYY-MM-DD"T"HH24:MI:SS"Z"') AS utc,
         textcat(format('reconcile %s --all %s ', p.endpoint, CASE WHEN p.was_in_use THEN '--since' ELSE '--from' END), utc) AS command
      ON CONFLICT (provider, endpoint, event_id, reason) DO UPDATE
     SET created_at = CASE WHEN r.resolved_at IS NULL THEN r.created_at ELSE now() END,
         resolved_at = NULL, note = NULL, detail = excluded.detail
  RETURNING 1
)
SELECT (SELECT count(*) FROM adopted), (SELECT count(*) FROM reviews)
