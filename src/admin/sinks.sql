-- name: sinks_backlog
-- Counts unsent messages, grouped by the columns that decide which sinks they are for. Queued messages name their
-- sink. For most of those that are not routed yet, only the configuration can tell.
SELECT aggregate_type, event_type, finished_sinks, count(*),
       count(*) FILTER (WHERE last_error IS NOT NULL AND available_at < 'infinity') AS failing,
       count(*) FILTER (WHERE state = 'resting') AS dead_lettered,
       greatest(extract(epoch FROM max(now() - created_at) FILTER (WHERE available_at < 'infinity')), 0)::bigint,
       sink
  FROM (SELECT CASE WHEN queued THEN '' ELSE aggregate_type END AS aggregate_type,
               CASE WHEN queued THEN '' ELSE event_type END AS event_type,
               coalesce(CASE WHEN NOT queued THEN array_to_string(finished_sinks, ' ') END, '') AS finished_sinks,
               unnest(coalesce(CASE WHEN NOT queued THEN replay_sinks END, ARRAY[sink])) AS sink,
               created_at, available_at, last_error, state
          FROM :unfinished_deliveries AS d) AS unsent
 GROUP BY 1, 2, 3, sink

-- name: sinks_libraries
-- The sinks' libraries, with the LIBRARY_ columns of sinks.h. Needs schema version 31.
-- Only a confirmation replaces the stored library, so it stays after an application has removed it. It is
-- therefore left out if the sink's latest 20 successes, among the latest 1000 messages, are all unconfirmed.
SELECT name, library
  FROM hookonce_sinks
 WHERE CASE WHEN library IS NOT NULL
            THEN (SELECT bool_or(applied_at IS NOT NULL)
                    FROM (SELECT applied_at FROM hookonce_forwards
                           WHERE id > (SELECT max(id) - 1000 FROM outbox) AND sink = name AND state = 'processed'
                           ORDER BY id DESC LIMIT 20) AS latest) IS NOT FALSE END
 ORDER BY name
