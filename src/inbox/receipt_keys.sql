-- Chooses the keys of $events. $window_seconds is the duplicate window, and $age_ms the age of the request.
-- $signature_seconds, the age of its signature, lets a replay fall into its original's window.
--
-- The occurrences of a recurring id have the keys ID, ID~0000000002 and so on. Each one's window
-- starts when it arrived, however long it then waited in the spool. An occurrence that was spooled
-- for a schema before version 13 has the key ID@SECONDS of its arrival.

-- import: inbox/redelivery.sql
WITH clock AS (
  SELECT arrived - make_interval(secs => $window_seconds + greatest($signature_seconds, 0)) AS earliest,
         arrived + make_interval(secs => $window_seconds + 60) AS latest -- a receipt is written after its arrival
    FROM (SELECT now() - $age_ms * interval '1 millisecond') AS arrival (arrived)
), given AS (
  SELECT *, CASE WHEN octet_length(id) <= 244 THEN id
                 ELSE encode(sha256(convert_to(id, 'UTF8')), 'hex') END AS stem
    FROM jsonb_to_recordset($events) AS e (n integer, id text, recurs boolean, type text, previous text,
                                      previous_expires boolean, body text)
), inbox AS NOT MATERIALIZED (
  SELECT event_id, event_type, payload, received_at, request, purged_digest,
         -- include: receipt_is_purged
         AS is_purged
    FROM webhook_inbox AS w WHERE provider = $provider AND endpoint = $endpoint
)
SELECT n,
       CASE WHEN NOT recurs THEN id ELSE (
         WITH numbered AS NOT MATERIALIZED (
           SELECT * FROM inbox
            WHERE event_id BETWEEN stem || '~0000000000' AND stem || '~9999999999'
              AND left(event_id, -10) = stem || '~' AND event_id ~ '[0-9]{10}$'
         ), recent AS (
           SELECT * FROM inbox WHERE event_id = id
            UNION ALL
           SELECT * FROM numbered
            WHERE event_id > coalesce((SELECT event_id FROM numbered WHERE received_at < earliest
                                        ORDER BY event_id DESC LIMIT 1), '')
         )
         SELECT coalesce(
           (SELECT event_id FROM recent
             WHERE received_at - coalesce(request ->> 'spooled_ms', '0')::bigint * interval '1 millisecond'
                   BETWEEN earliest AND latest
             ORDER BY received_at LIMIT 1),
           (SELECT event_id FROM inbox
             WHERE event_id BETWEEN stem || '@' || extract(epoch FROM earliest)::bigint
                                AND stem || '@' || extract(epoch FROM latest)::bigint
               AND left(event_id, -10) = stem || '@'
             ORDER BY event_id LIMIT 1),
           (SELECT stem || to_char(right(event_id, 10)::bigint + 1, 'FM"~"0000000000') FROM numbered
             ORDER BY event_id DESC LIMIT 1),
           (SELECT stem || '~0000000002' FROM inbox WHERE event_id = id),
           id)) END,
       earlier.*
  FROM clock, given LEFT JOIN LATERAL (
         -- The last column compares with a purged payload. It is null if purge left no digest.
         SELECT event_id, type, CASE WHEN is_purged THEN NULL ELSE payload::text END, body::jsonb::text,
                nullif(purged_digest, '') = substr(sha256(convert_to(body::jsonb::text, 'UTF8')), 1, 16)
           FROM inbox
          WHERE event_id = previous AND (received_at >= earliest OR NOT previous_expires)
          LIMIT 1) AS earlier ON true
