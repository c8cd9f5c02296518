-- The period that a run covers. Times are seconds since 1970.

-- import: reconcile/reconcile_inbox.sql

-- name: reconcile_receipts
-- with: reconciled
-- Returns the times of the endpoint's first receipt, of its last receipt up to $since, and of the earliest processing;
-- whether the role may record a period, which the responder's role may not; and the recorded period. Test traffic does not count.
SELECT ceil(extract(epoch FROM min(received_at)))::bigint,
       ceil(extract(epoch FROM max(received_at) FILTER (WHERE received_at <= to_timestamp($since))))::bigint,
       ceil(extract(epoch FROM coalesce(min(processed_at), now())))::bigint,
       has_table_privilege('webhook_reconciled', 'INSERT') AND has_table_privilege('webhook_reconciled', 'UPDATE'),
       (SELECT extract(epoch FROM covered_from)::bigint FROM webhook_reconciled WHERE endpoint = $endpoint),
       (SELECT extract(epoch FROM covered_until)::bigint FROM webhook_reconciled WHERE endpoint = $endpoint)
  FROM webhook_inbox
 WHERE provider = $provider AND endpoint = $endpoint AND NOT test AND event_type <> 'hookonce.selftest'

-- name: reconcile_may_read_purges
SELECT has_table_privilege('hookonce_actions', 'SELECT')

-- name: reconcile_purges
-- Returns each retention of receipts in the audit log, and when a purge last used it. purge logs a key like an option.
SELECT p.retention, ceil(extract(epoch FROM max(a.at)))::bigint
  FROM hookonce_actions AS a, trim('''' FROM substring(a.command FROM '--keys (''[^'']*''|\S+)')) AS p (retention)
 WHERE a.command LIKE 'purge %' AND a.changed > 0 AND p.retention IS NOT NULL
 GROUP BY p.retention

-- name: reconcile_last_accepted
-- with: reconciled
-- Returns when the endpoint last accepted an event before the time $before. Response counts outlast the receipts, as totals.
SELECT floor(extract(epoch FROM max(a.last_at)))::bigint FROM webhook_answers AS a
 WHERE a.endpoint = $endpoint AND a.status < 300 AND a.reason <> 'duplicate' AND a.test IS NOT TRUE AND a.last_at < to_timestamp($before)

-- name: reconcile_last_arrival
-- with: reconciled
-- Returns when the provider last delivered a new event. One that was fetched or spooled proves nothing about the time at
-- which it was stored. Only its request shows that, so a receipt whose request purge or erase has removed does not count.
SELECT (SELECT floor(extract(epoch FROM w.received_at))::bigint FROM webhook_inbox AS w
         WHERE w.provider = $provider AND w.endpoint = $endpoint AND NOT w.test AND w.event_type <> 'hookonce.selftest'
           AND (w.request ?| '{recovered,arrived_us}') IS NOT TRUE AND w.purged_digest IS NULL
         ORDER BY w.received_at DESC LIMIT 1)

-- name: reconcile_gap
-- with: reconciled
-- Returns the time from which events may be missing. That is the earliest of:
-- - $last_receipt, the last receipt before the period, unless an earlier run has covered it;
-- - an hour before a request that failed, was rejected or was misrouted, unless an earlier run has covered it;
-- - the start of an open review, unless a run has covered it;
-- - what is still listed of the period of a failed run or a restore, even if it is covered, because only that resolves its review;
-- - the end of the last covered period.
-- $oldest_listed is the oldest time that the provider lists. A default run cannot begin before $earliest, so an earlier
-- time counts as covered if that one is.
WITH covered AS (
  SELECT tstzrange(covered_from, covered_until, '[]') AS period FROM webhook_reconciled WHERE endpoint = $endpoint
), reviews AS (
  SELECT (detail ->> 'from')::timestamptz AS at, NOT detail ? 'whole_period' AS is_of_run FROM webhook_reviews
   WHERE (provider, endpoint) = ($provider, $endpoint) AND reason IN ('reconcile_incomplete', 'restore_gap')
     AND resolved_at IS NULL AND detail ? 'from'
), starts (at) AS (
  SELECT to_timestamp($last_receipt)
   UNION ALL
  SELECT first_at - interval '1 hour' FROM webhook_open_failures WHERE provider = $provider AND endpoint = $endpoint
   UNION ALL
  SELECT hour - interval '1 hour' FROM webhook_answers
   WHERE endpoint = $endpoint AND status >= 400 AND NOT test AND hour > to_timestamp($oldest_listed)
   UNION ALL
  SELECT at FROM reviews
)
SELECT floor(extract(epoch FROM least(min(at), (SELECT upper(period) FROM covered),
                                      (SELECT min(greatest(at, to_timestamp($oldest_listed))) FROM reviews WHERE is_of_run))))::bigint
  FROM starts
 WHERE NOT EXISTS (SELECT FROM covered WHERE period @> greatest(at, to_timestamp($earliest)))

-- name: reconcile_record
-- with: reconciled
-- Records that the endpoint is reconciled between $from and $until. Overlapping periods are joined; otherwise the later
-- one is kept. Also resolves the period's failures that were counted without an event id.
WITH without_id AS (
  UPDATE webhook_failures SET resolved_at = now()
   WHERE (provider, endpoint) = ($provider, $endpoint) AND event_id = ANY (string_to_array($unknown_ids, ' '))
     AND resolved_at IS NULL AND first_at >= to_timestamp($from) AND last_at < to_timestamp($until + 1)
)
INSERT INTO webhook_reconciled AS r VALUES ($endpoint, to_timestamp($from), to_timestamp($until))
    ON CONFLICT (endpoint) DO UPDATE
   SET covered_from = least(excluded.covered_from,
                            CASE WHEN excluded.covered_from <= r.covered_until THEN r.covered_from END),
       covered_until = greatest(r.covered_until, excluded.covered_until)
 WHERE excluded.covered_until >= r.covered_from
