-- Counts the events that the new and the old secrets of a rotation have verified, with the age of the old secrets' last
-- event. Events that hookonce has signed itself say nothing about the provider. The two limits bound the cost on a busy site.
WITH latest AS (
  SELECT extract(epoch FROM now() - w.received_at)::bigint AS age,
         w.request -> 'rotation_new' = to_jsonb($rotation::integer) AS is_new,
         w.request -> 'rotation_old' = to_jsonb($rotation::integer) AS is_old
    FROM webhook_inbox AS w
   WHERE w.received_at > now() - interval '7 days' AND w.endpoint = $endpoint AND NOT w.test
   ORDER BY w.received_at DESC
   LIMIT 10000
)
SELECT count(*) FILTER (WHERE is_new), count(*) FILTER (WHERE is_old), coalesce(min(age) FILTER (WHERE is_old), 0)
  FROM latest
