-- name: sinks_make_due
-- Ends the delays of the resumed sink $1, or SINK/TENANT. A message that is not routed yet does not record which sink
-- delayed it, so all of those become due.
WITH unrouted AS (
  UPDATE outbox SET available_at = now()
   WHERE published_at IS NULL AND routing IS NULL AND attempts >= 0
     AND available_at > now() AND isfinite(available_at) AND lease_token IS NULL
), due AS (
  UPDATE hookonce_queue SET available_at = now()
   WHERE sink = split_part($1, '/', 1) AND NOT blocked
     AND available_at > now() AND isfinite(available_at) AND lease_token IS NULL
     AND (SELECT true FROM outbox
           WHERE id = message_id AND split_part($1, '/', 2) IN ('', split_part(source_endpoint, '/', 2)) FOR NO KEY UPDATE)
  RETURNING message_id
)
SELECT hookonce_queue_summarize(array_agg(message_id)) FROM due

-- name: sinks_backlog
-- Counts unsent messages, grouped by the columns that decide which sinks they are for. Queued messages name their
-- sink. For most of those that are not routed yet, only the configuration can tell.
WITH unsent AS (
  SELECT aggregate_type, event_type, delivered_to || skipped_sinks AS finished_sinks,
         unnest(coalesce(replay_sinks, ARRAY[sink])) AS sink, created_at, attempts, available_at, last_error
    FROM outbox WHERE published_at IS NULL AND routing IS NULL
  UNION ALL
  SELECT '', '', NULL, sink, CASE WHEN NOT blocked THEN (SELECT created_at FROM outbox WHERE id = message_id) END,
         attempts, CASE WHEN blocked THEN 'infinity' ELSE available_at END, last_error
    FROM hookonce_queue
)
SELECT aggregate_type, event_type, coalesce(array_to_string(finished_sinks, ' '), ''), count(*),
       count(*) FILTER (WHERE last_error IS NOT NULL AND available_at < 'infinity') AS failing,
       count(*) FILTER (WHERE available_at = 'infinity' AND attempts > 0) AS dead_lettered,
       coalesce(extract(epoch FROM max(now() - created_at) FILTER (WHERE available_at < 'infinity')), 0)::bigint,
       sink
  FROM unsent
 GROUP BY 1, 2, 3, sink

-- name: sinks_libraries
-- The sinks' libraries, with the LIBRARY_ columns of sinks.h. to_jsonb hides that the column is missing before schema
-- version 31. Only a confirmation replaces the stored library, so it stays after an application has removed it. It is
-- therefore left out if the sink's latest 20 successes, among the latest 1000 messages, are all unconfirmed.
SELECT name, reported
  FROM hookonce_sinks AS s, LATERAL (SELECT to_jsonb(s) ->> 'library' OFFSET 0) AS stored (reported)
 WHERE CASE WHEN reported IS NOT NULL
            THEN (SELECT bool_or(applied_at IS NOT NULL)
                    FROM (SELECT applied_at FROM hookonce_forwards
                           WHERE id > (SELECT max(id) - 1000 FROM outbox) AND sink = name AND state = 'processed'
                           ORDER BY id DESC LIMIT 20) AS latest) IS NOT FALSE END
 ORDER BY name
