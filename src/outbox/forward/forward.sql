-- forward_messages and forward_receipt begin with the same five columns of a receipt, from which request.c builds the
-- request. The payload is read only if the raw body is missing, or if it may hold a list of which the event is one element.

-- set: forward_batch $ids $with_receipts $any_lists $time_places

-- name: forward_superseded_40
-- Only for the schema of 1.2.0: stands in for hookonce_superseded for the forward "id", and goes by arrival alone.
(SELECT true FROM hookonce_arrivals AS own, LATERAL (
        SELECT FROM hookonce_arrivals AS later
         WHERE later.order_key = own.order_key AND (later.arrived_at, later.message_id * 1) > (own.arrived_at, own.message_id)
           AND (later.message_id + 0 < own.message_id OR (SELECT skipped_at IS NULL FROM outbox WHERE id = later.message_id))
         ORDER BY later.arrived_at DESC, later.message_id * 1 DESC LIMIT 1) AS newer
  WHERE own.message_id = id) IS TRUE

-- part: forward_key
-- The Hookonce-Key of the forward o. Applications store the key, so this expression must never change. It does not depend
-- on the row's id or age, which differ if the event is received again after a restore.
encode(sha256(convert_to(concat_ws(' ', o.idempotency_key, o.payload ->> 'replay'), 'UTF8')), 'hex')

-- part: forward_columns
-- Returns a row for each forward in $ids, a comma-separated list of message ids, in that order: the receipt, its
-- endpoint, the forward's Hookonce-Key, and the members of struct forward_facts.
-- $any_lists: some of the endpoints split lists. $time_places: for each forward, its conf_time_place if it has
-- latest = on, and a space.
SELECT w.event_id, w.event_type, w.request, encode(w.raw_body, 'hex'),
       CASE WHEN w.raw_body IS NULL THEN nullif(w.payload, '{}')
            WHEN $any_lists THEN w.payload END,
       o.source_endpoint,
       CASE WHEN $with_receipts THEN
         -- include: forward_key
       END,
       (SELECT true FROM hookonce_applied WHERE message = o.id),

-- part: forward_from
  FROM unnest(string_to_array($ids, ',')::bigint[], string_to_array(left($time_places, -1), ' '))
       WITH ORDINALITY AS given (message, place, n)
  LEFT JOIN LATERAL (SELECT * FROM outbox WHERE id = given.message OFFSET 0) AS o ON true
  LEFT JOIN LATERAL (SELECT * FROM webhook_inbox
                      WHERE $with_receipts AND provider = source_provider AND endpoint = source_endpoint
                        AND event_id = source_event_id OFFSET 0) AS w ON true
 ORDER BY n

-- name: forward_messages
-- with: forward_batch
-- include: forward_columns
       CASE WHEN place <> '' THEN hookonce_superseded(id, place, attempted => NOT $with_receipts) END
-- include: forward_from

-- name: forward_messages_40
-- with: forward_batch
-- include: forward_columns
       place <> '' AND
-- include: forward_superseded_40
-- include: forward_from

-- name: forward_receipt
SELECT event_id, event_type, request, encode(raw_body, 'hex'),
       CASE WHEN raw_body IS NULL THEN nullif(payload, '{}') ELSE payload END
  FROM webhook_inbox
 WHERE provider = $provider AND endpoint = $endpoint AND event_id = $event_id

-- name: forward_identity
-- Returns the members of struct forward_identity. If the forward was never written or has been purged, its idempotency key
-- is the one that hookonce_forward would give it. A confirmation counts for the $window seconds in which marks are kept, and
-- only while the sink's present $route confirms. to_jsonb lets this run on schema 40.
SELECT
       -- include: forward_key
       , f.id IS NOT NULL,
       coalesce(f.confirmed_at, (SELECT at FROM hookonce_applied WHERE message = f.id))
         > coalesce(now() - make_interval(secs => nullif($window, 0)), '-infinity')
       AND (SELECT confirmed AND coalesce((to_jsonb(s) ->> 'route')::integer, $route) = $route FROM hookonce_sinks AS s WHERE name = $sink)
  FROM webhook_inbox AS w
       LEFT JOIN LATERAL (SELECT * FROM outbox
                           WHERE (source_provider, source_endpoint, source_event_id, sink) = ($provider, $endpoint, $event_id, $sink)
                           ORDER BY id DESC LIMIT 1) AS f ON true,
       LATERAL (SELECT coalesce(f.idempotency_key, concat_ws(':', 'webhook', w.event_id, w.provider, w.endpoint, 'to', $sink::text)
                                                   || coalesce('~' || (w.request -> 'occurrences' ->> w.event_type), '')),
                       f.payload) AS o (idempotency_key, payload)
 WHERE w.provider = $provider AND w.endpoint = $endpoint AND w.event_id = $event_id
