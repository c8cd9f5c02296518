-- import: admin/sql_parts.sql

-- name: tail_probe
-- The only statement that a tail runs while nothing commits. It returns:
--   a text that changes with every commit;
--   the oldest running transaction id, and the next one (age() counts from the next one without assigning it);
--   a time before the start of every transaction that has no id yet. The transactions of other roles, and on a standby
--   those of the primary, are not visible here, so they are allowed one minute until their first write.
SELECT concat_ws(' ', snapshot, pg_last_wal_replay_lsn(), pg_postmaster_start_time()),
       pg_snapshot_xmin(snapshot), pg_snapshot_xmax(snapshot)::text::bigint + age(pg_snapshot_xmax(snapshot)::xid),
       to_char((least(CASE WHEN NOT pg_is_in_recovery() THEN now()
                           ELSE coalesce(pg_last_xact_replay_timestamp(),
                                         (SELECT max(received_at) FROM webhook_inbox WHERE received_at <= now()), 'epoch') END,
                      (SELECT min(xact_start) FROM pg_stat_activity
                        WHERE datname = current_database() AND backend_type = 'client backend'))
                - interval '1 minute') AT TIME ZONE 'UTC', 'YYYY-MM-DD"T"HH24:MI:SS"Z"')
  FROM pg_current_snapshot() AS snapshot

-- name: tail_checksums
-- with: filters
-- Computes a checksum for each second that has watched receipts, and for each range of 32 message ids that has deliveries;
-- a range is named by its negative number. Returns the new checksums, and the seconds of the events under those that
-- differ from the $previous ones, with the first and the last of those seconds.
WITH watched (bucket, key) AS (
  SELECT floor(date_part('epoch', received_at))::bigint, concat(:event_key, :receipt_state, attempts, last_error)
    FROM webhook_inbox WHERE processed_at IS NULL AND :event_scope
  UNION ALL
  SELECT floor(date_part('epoch', received_at))::bigint, concat(:event_key, ' ', deliveries)
    FROM webhook_inbox WHERE received_at >= (SELECT $horizon::timestamptz) AND :event_scope
  UNION ALL
  SELECT -1 - message_id / 32, concat(message_id, event_state, attempts, last_error) FROM hookonce_queue_states
), sums (entry) AS (
  SELECT bucket || ':' || :key_fingerprint FROM watched GROUP BY bucket
), changed (bucket) AS MATERIALIZED (
  SELECT DISTINCT split_part(entry, ':', 1)::bigint
    FROM (SELECT entry FROM (TABLE sums UNION ALL SELECT unnest($previous::text[])) AS old_and_new
           GROUP BY entry HAVING count(*) = 1) AS entries
)
SELECT ARRAY(TABLE sums), array_agg(second), min(second), max(second)
  FROM (SELECT bucket FROM changed WHERE bucket >= 0
        UNION
        SELECT floor(date_part('epoch', received_at))::bigint
          FROM changed,
               LATERAL (SELECT provider, endpoint, event_id FROM hookonce_forwards
                         WHERE id BETWEEN (-1 - bucket) * 32 AND (-1 - bucket) * 32 + 31 OFFSET 0) AS f,
               LATERAL (SELECT received_at FROM webhook_inbox
                         WHERE (provider, endpoint, event_id) = (f.provider, f.endpoint, f.event_id) OFFSET 0) AS receipt
         WHERE bucket < 0) AS seconds (second)

-- name: tail_changed_events
-- with: filters
-- Follows the columns of an export, and reads the events of the given $seconds. An event in another state than the
-- requested ones must be tracked too, so the whole filter is a column, not a condition.
     , :events_matching AS matches
  FROM (SELECT e.* FROM unnest($seconds::float8[]) AS given (second),
               LATERAL (SELECT :receipt_columns FROM webhook_inbox
                         WHERE received_at BETWEEN to_timestamp(given.second) AND to_timestamp(given.second + 1) - interval '1 microsecond'
                        OFFSET 0) AS w,
               LATERAL :event_of_receipt AS e) AS e
 WHERE :event_scope
 ORDER BY received_at, event_id, endpoint

-- name: tail_responses
-- with: $endpoint
-- The rejections, failures and duplicates that responders have counted since the previous call. $endpoint: an endpoint,
-- or NULL; $previous: the previous totals. The columns are TAIL_* of tail.h. The first row has only the new totals.
WITH counted AS (
  SELECT concat_ws(' ', date_part('epoch', hour), endpoint, status, reason) AS key, endpoint, status, reason,
         sum(answers) AS total, max(last_at) AS last_at, (array_agg(last_error ORDER BY last_at DESC))[1] AS error
    FROM webhook_answers
   WHERE hour >= now() - interval '2 hours' AND (status >= 400 OR reason = 'duplicate') AND :endpoint_filter
   GROUP BY hour, endpoint, status, reason
)
SELECT to_char(last_at AT TIME ZONE 'UTC', :iso_time_format), endpoint, status, reason, added, error, NULL AS totals
  FROM counted, LATERAL (SELECT total - coalesce(($previous::jsonb ->> key)::bigint, 0)) AS difference (added)
 WHERE added > 0
UNION ALL
SELECT NULL, NULL, NULL, NULL, NULL, NULL, jsonb_object_agg(key, total) FROM counted
 ORDER BY 1 NULLS FIRST, endpoint, status, reason
