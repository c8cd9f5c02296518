-- Groups failed events, or failed messages, by cause. A statement is causes_events or causes_messages,
-- followed by causes_group.
--
-- A finding passes its cause to --cause, and its fingerprint to the dashboard's confirmation. Both must
-- match what retry and skip compute, so they are made of the shared parts of sql_parts.sql, which also
-- explains the narrow and the broad key. Grouping by the whole error first leaves few keys to compute.

-- import: admin/backlog.sql
-- chosen: withheld_headers

-- name: causes_events
-- Receipts that are dead-lettered, or wait for a retry.
WITH errors AS MATERIALIZED (
  SELECT endpoint AS subject, NULL AS sink, event_type, last_error, count(*), min(received_at) AS since, max(received_at) AS latest,
         bool_or(:receipt_dead) AS dead, min(park_reason) FILTER (WHERE is_parked) AS parked_for, false AS unconfirmed,
         false AS never_confirmed, false AS lacks_text, false AS refused, false AS accepts_others, NULL AS withheld,
         NULL::integer AS status,
         :receipt_cause AS narrow, :receipt_broad_cause AS broad, :key_fingerprint AS fingerprint,
         of_test
    FROM (SELECT :receipt_columns, is_parked, park_reason, test, :event_key AS key, test OR event_type = 'hookonce.selftest' AS of_test
            FROM webhook_inbox WHERE :receipt_failed) AS failed
   GROUP BY endpoint, event_type, last_error, test, of_test
)

-- name: causes_withheld
-- The part :withheld_headers of causes_messages, for a role that may read the view: the names of the headers that were
-- withheld from the group's newest forward. Those of web servers and proxies were not in the provider's request.
(SELECT string_agg(substr(key, length('header:') + 1), ' ' ORDER BY key)
   FROM hookonce_forwards AS f,
        LATERAL (SELECT withheld FROM hookonce_filtering
                  WHERE (provider, endpoint, event_id) = (f.provider, f.endpoint, f.event_id) OFFSET 0) AS names,
        jsonb_each_text(names.withheld)
  WHERE f.id = max(newest) AND key ~ '^header:[a-z0-9-]+$' AND value <> 'proxy')

-- name: causes_messages
-- with: backlog_with_failures
-- Messages that are dead-lettered, or wait for a retry.
-- The newest message of a group decides these columns:
--   unconfirmed  it got a success response that did not count
--   lacks_text   so it did, and its route has never given its success_text, or listed an id
--   refused      it got 400, 401, 403 or 406
--   withheld     the headers that it lacks
--   status       the HTTP status that it got
WITH accepting AS MATERIALIZED (
  -- The routes that have, in the last day, accepted a forward after their newest failure, or one of the two before it. No
  -- index finds the forwards of one sink, so only 1000 messages on either side count. OFFSET 0 keeps both ends of that range
  -- in the index scan.
  SELECT failed.sink
    FROM (SELECT sink, max(newest) AS id FROM :backlog_failures AS failures WHERE sink IS NOT NULL GROUP BY sink) AS failed,
         LATERAL (SELECT min(id) FROM (SELECT id FROM outbox WHERE sink = failed.sink AND id BETWEEN failed.id - 1000 AND failed.id
                                        ORDER BY id DESC LIMIT 3) AS latest) AS first (id)
   WHERE EXISTS (SELECT FROM (SELECT sink, delivered_to, published_at FROM outbox
                               WHERE id BETWEEN first.id AND failed.id + 1000 OFFSET 0) AS near
                  WHERE sink = failed.sink AND delivered_to IS NOT NULL AND published_at > now() - interval '1 day')
), errors AS MATERIALIZED (
  SELECT 'outbox' AS subject, sink, event_type, last_error, sum(count) AS count, min(since) AS since, max(latest) AS latest,
         bool_or(dead) AS dead, NULL AS parked_for,
         (SELECT bool_or(unconfirmed_at <> '{}') FROM hookonce_queue WHERE message_id = max(newest)) AS unconfirmed,
         NOT EXISTS (SELECT FROM hookonce_sinks WHERE split_part(name, '/', 1) = sink AND confirmed) AS never_confirmed,
         (SELECT bool_or(unconfirmed_at <> '{}') FROM hookonce_queue AS q JOIN hookonce_sinks ON name = q.sink
           WHERE message_id = max(newest) AND text_digest <> 0 AND text_match IS DISTINCT FROM 'seen') AS lacks_text,
         (SELECT bool_or(last_status IN (400, 401, 403, 406)) FROM hookonce_queue
           WHERE message_id = max(newest)) AS refused,
         sink IN (TABLE accepting) AS accepts_others, :withheld_headers AS withheld,
         (SELECT max(last_status) FROM hookonce_queue WHERE message_id = max(newest)) AS status,
         :message_cause AS narrow, :message_broad_cause AS broad, sum(fingerprint) AS fingerprint,
         test AND NOT :backlog_blocks_real AS of_test
    FROM :backlog_failures AS failures
   GROUP BY sink, event_type, last_error, test, of_test
)

-- name: causes_group
-- A row for each cause, and another for its test events. Real dead letters come first. The columns are RULE_* of
-- rules.h, then GROUP_* of causes.c.
-- Forwards have rows of their own for each sink.
-- More than three narrow keys under one broad key suggest that the error's text contains event data.
-- They are then reported as one cause, under the broad key.
SELECT subject, extract(epoch FROM min(since))::bigint, extract(epoch FROM max(latest))::bigint, sum(count),
       (array_agg(last_error ORDER BY latest DESC, last_error))[1], cause,
       CASE WHEN min(event_type) = max(event_type) THEN min(event_type) END,
       bool_or(dead), CASE WHEN min(last_error) = max(last_error) THEN min(parked_for) END, sum(fingerprint::numeric), of_test,
       sink, bool_or(unconfirmed),
       bool_and(never_confirmed), bool_or(lacks_text), bool_or(refused), bool_or(accepts_others),
       (array_agg(withheld ORDER BY latest DESC, last_error) FILTER (WHERE refused))[1],
       (array_agg(status ORDER BY latest DESC, last_error))[1]
  FROM (SELECT *, CASE WHEN max(rank) OVER (PARTITION BY of_test, broad) > 3 THEN broad ELSE narrow END AS cause
          FROM (SELECT *, dense_rank() OVER (PARTITION BY of_test, broad ORDER BY narrow) AS rank FROM errors) AS ranked) AS keyed
 GROUP BY subject, sink, cause, of_test
 ORDER BY of_test, bool_or(dead) DESC, min(since), subject, sink, cause LIMIT 200
