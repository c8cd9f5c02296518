-- The queries of paths.c. Each returns a row for a path that finds no value in a sample of events: the columns of
-- rules.h, and the number of real events. The search ends at the first value, so a correct path costs one payload.

-- import: admin/health/filters.sql

-- chosen: has_value

-- name: paths_order
-- $sinks: [{"sink", "place"}]. The sample is the sink's newest 100 forwards. Its newest ordered ones are searched too,
-- because only a few events may have the field.
WITH messages AS MATERIALIZED (
  SELECT id, sink, created_at, test, ordered FROM outbox ORDER BY id DESC LIMIT :recent_limit
), unproven AS MATERIALIZED (
  SELECT * FROM jsonb_to_recordset($sinks) AS s (sink text, place text)
   WHERE NOT EXISTS (SELECT FROM ((SELECT * FROM messages WHERE sink = s.sink AND ordered LIMIT 10)
                                   UNION ALL
                                  (SELECT * FROM messages WHERE sink = s.sink LIMIT 100)) AS m
                      WHERE :has_value OFFSET 0)
)
SELECT s.sink, extract(epoch FROM min(created_at))::bigint, extract(epoch FROM max(created_at))::bigint, count(*), place,
       count(*) FILTER (WHERE NOT test)
  FROM unproven AS s, LATERAL (SELECT * FROM messages WHERE sink = s.sink LIMIT 100) AS m
 WHERE created_at > :recent_since AND NOT :has_value
 GROUP BY s.sink, place ORDER BY s.sink, place

-- name: paths_order_value
-- Whether the current path finds a value in the event of the message m. Once the event is purged, only an ordered
-- forward tells anything.
coalesce((SELECT hookonce_place(s.place, w.payload, w.request) IS NOT NULL
            FROM outbox AS o, LATERAL (
                 SELECT payload, request FROM webhook_inbox
                  WHERE (provider, endpoint, event_id) = (o.source_provider, o.source_endpoint, o.source_event_id)
                    AND NOT :receipt_purged OFFSET 0) AS w
           WHERE o.id = m.id), nullif(m.ordered, false))

-- name: paths_endpoints
-- with: recent_sample
-- $argument: [{"section", "key", "place", "types", "by_index", "is_sole"}]; the last is only passed on. The sample is 100
-- recent events, taken from each type in turn, so that a frequent type does not hide the others.
:filters_recent, ranked AS MATERIALIZED (
  SELECT *, row_number() OVER (PARTITION BY section, event_type ORDER BY received_at DESC) AS turn FROM recent
   WHERE NOT test ORDER BY turn, received_at DESC
)
SELECT section, extract(epoch FROM since)::bigint, extract(epoch FROM latest)::bigint, events, place, events, key, is_sole
  FROM jsonb_to_recordset($argument) AS p (section text, key text, place text, types text, by_index boolean, is_sole boolean),
       LATERAL (
       WITH sample AS MATERIALIZED (
         SELECT received_at, CASE WHEN key = 'event_time' THEN hookonce_event_time(place, payload, request, received_at)::text
                                  WHEN by_index THEN payload #>> hookonce_steps(substr(place, 6))
                                  ELSE hookonce_place(place, payload, NULL) END IS NOT NULL AS has_value
           FROM (SELECT * FROM ranked
                  WHERE section = p.section
                    AND (types IS NULL OR hookonce_matches(event_type, to_jsonb(string_to_array(types, ' '))))
                  LIMIT 100) AS e,
                LATERAL (SELECT payload, request FROM webhook_inbox
                          WHERE (provider, endpoint, event_id) = (e.provider, e.endpoint, e.event_id) AND NOT :receipt_purged
                         OFFSET 0) AS stored)
       SELECT min(received_at) AS since, max(received_at) AS latest, count(*) AS events FROM sample
        WHERE NOT EXISTS (SELECT FROM sample WHERE has_value)) AS missed
 WHERE events > 0
