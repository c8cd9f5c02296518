-- name: backfill_select
-- Finds the events that lack a forward. $1 provider, $2 the endpoint's section, $3 the forwarding rules of one sink,
-- $4 period, $5 event keys or null. The first row has the counts, the period until now, and how many of the events
-- other sinks have received; each further row is a batch of one endpoint's event
-- ids, in order of arrival. For a sink with "latest = on", the counts say beforehand how many events are superseded,
-- and these are left out. That takes the events after the period too.
WITH stored AS MATERIALIZED (
  SELECT endpoint, event_id, event_type, received_at,
         least(received_at, timestamptz 'epoch' + (request ->> 'arrived_us')::bigint * interval '1 microsecond') AS arrived_at,
         pg_column_size(payload) <= 12 AND raw_body IS NULL AS purged,
         received_at <@ (SELECT $4::tstzrange)
           AND ($5 IS NULL OR concat_ws(' ', $1, endpoint, event_id) IN (SELECT unnest((SELECT $5::text[]))))
           AND (outcome = 'ignored' AND starts_with(last_error, 'given up') AND erased_at IS NULL) IS NOT TRUE AS chosen,
         (SELECT true FROM outbox
           WHERE (source_provider, source_endpoint, source_event_id, sink) = ($1, endpoint, event_id, $3 #>> '{0,sink}')
           LIMIT 1) IS TRUE AS forwarded,
         CASE WHEN $3 -> 0 ? 'latest' THEN hookonce_place($3 #>> '{0,order}', payload, request) END AS series
    FROM webhook_inbox
   WHERE provider = $1 AND (endpoint = $2 OR starts_with(endpoint, $2 || '/')) AND received_at >= lower($4::tstzrange)
     AND ($3 -> 0 ? 'latest' OR received_at < coalesce(upper($4::tstzrange), 'infinity'))
), matching AS (
  SELECT *, series IS NOT NULL
            AND row_number() OVER (PARTITION BY endpoint, series ORDER BY arrived_at DESC, forwarded DESC, event_id DESC) > 1 AS superseded
    FROM stored
   WHERE forwarded OR endpoint || ' ' || event_id IN (
           SELECT endpoint || ' ' || hookonce_forward($1, endpoint, array_agg(event_id), jsonb_set($3, '{0,preview}', 'true'))
             FROM stored WHERE chosen AND NOT forwarded GROUP BY endpoint)
), missing AS (
  SELECT endpoint, event_id, row_number() OVER (PARTITION BY endpoint ORDER BY arrived_at, received_at, event_id) - 1 AS n
    FROM matching WHERE NOT forwarded AND NOT superseded
), elsewhere AS (
  SELECT format('%s already %s %s', count(*), CASE WHEN confirmed THEN 'confirmed by' ELSE 'delivered to' END, sink) AS line
    FROM missing, LATERAL (
         SELECT sink, confirmed_at IS NOT NULL AS confirmed FROM outbox
          WHERE (source_provider, source_endpoint, source_event_id) = ($1, endpoint, event_id) AND sink = ANY (delivered_to)
         OFFSET 0) AS other
   GROUP BY sink, confirmed
)
SELECT -1 AS batch, NULL AS ids, (SELECT count(*) FROM missing), count(*) FILTER (WHERE forwarded),
       count(*) FILTER (WHERE purged AND NOT forwarded
                          AND hookonce_matches(lower(event_type), lower(coalesce($3 #>> '{0,types}', '["*"]'))::jsonb)),
       (SELECT count(*) FROM matching WHERE superseded AND NOT forwarded), NULL AS endpoint,
       $4::tstzrange * tstzrange(NULL, now()), (SELECT string_agg(line, ', ' ORDER BY line) FROM elsewhere)
  FROM stored WHERE chosen
UNION ALL
SELECT n / 1000, array_agg(event_id ORDER BY n), 0, 0, 0, 0, endpoint, NULL, NULL FROM missing GROUP BY 1, endpoint
 ORDER BY batch

-- name: backfill_create
-- Creates the forwards of the events $4, and returns the number and the event ids of the new ones. $1 provider, $2 endpoint,
-- $3 the rules. $5: they will be skipped, so they must not supersede a forward that is waiting.
-- The lock makes a concurrent purge skip the receipts, and does not delay redeliveries.
SELECT count(*), array_agg(event_id)
  FROM hookonce_forward($1, $2, ARRAY(
         SELECT id FROM unnest($4::text[]) AS id
          WHERE (SELECT true FROM webhook_inbox WHERE (provider, endpoint, event_id) = ($1, $2, id) FOR KEY SHARE)),
         CASE WHEN $5 THEN $3::jsonb #- '{0,latest}' ELSE $3 END) AS event_id

-- name: backfill_forward_ids
-- The ids of the forwards of the events $4 to one sink. $1 to $3 are as above.
SELECT array_agg((SELECT id FROM outbox
                   WHERE (source_provider, source_endpoint, source_event_id, sink) = ($1, $2, event, $3::jsonb #>> '{0,sink}')))
  FROM unnest($4::text[]) AS event

-- name: backfill_record
-- Records that the sink $1 was backfilled in the period $2, under the filter with the digests $3. Periods of one filter
-- are joined if they touch. A period in which no other filter was used is of no interest, and replaces nothing.
WITH recorded AS (
  INSERT INTO hookonce_sinks AS s (name, backfilled, backfilled_filter)
  SELECT $1, $2::tstzrange, $3::jsonb
   WHERE EXISTS (SELECT FROM webhook_inbox
                  WHERE received_at >= lower($2::tstzrange) AND received_at < upper($2::tstzrange)
                    AND request -> 'filters' -> $1::text <> $3::jsonb)
      ON CONFLICT (name) DO UPDATE
     SET backfilled = CASE WHEN s.backfilled_filter = excluded.backfilled_filter
                                AND (s.backfilled && excluded.backfilled OR s.backfilled -|- excluded.backfilled)
                           THEN s.backfilled + excluded.backfilled ELSE excluded.backfilled END,
         backfilled_filter = excluded.backfilled_filter
  RETURNING 1
)
SELECT count(*) FROM recorded
