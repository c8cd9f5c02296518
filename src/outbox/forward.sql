-- forward_messages and forward_receipt begin with the same five columns of a receipt, from which forward.c builds the
-- request. The payload is read only if the raw body is missing, or if it may hold a list of which the event is one element.

-- name: forward_messages
-- Returns a row for each forward in $1, a comma-separated list of message ids, in that order: the receipt, its
-- endpoint, whether the application has called hookonce_once, the forward's Hookonce-Key, and its sink's library.
--   $2 read the receipts
--   $3 some of the endpoints split lists
SELECT w.event_id, w.event_type, w.request, encode(w.raw_body, 'hex'),
       CASE WHEN w.raw_body IS NULL THEN nullif(w.payload, '{}')
            WHEN $3 THEN w.payload END,
       o.source_endpoint,
       (SELECT true FROM hookonce_applied WHERE message = o.id),
       -- Applications store the key, so this expression must never change. It does not depend on the row's id or age,
       -- which differ if the event is received again after a restore.
       CASE WHEN $2 THEN encode(sha256(convert_to(concat_ws(' ', o.idempotency_key, o.payload ->> 'replay'), 'UTF8')), 'hex') END,
       -- Before schema version 31, hookonce_sinks lacks the column, and its name refers to the outer '-'.
       CASE WHEN $2 THEN (SELECT (SELECT library FROM (SELECT) AS one_row LEFT JOIN hookonce_sinks ON name = o.sink)
                            FROM (SELECT '-' AS library) AS missing) END
  FROM unnest(string_to_array($1, ',')::bigint[]) WITH ORDINALITY AS given (id, n)
  LEFT JOIN LATERAL (SELECT * FROM outbox WHERE id = given.id OFFSET 0) AS o ON true
  LEFT JOIN LATERAL (SELECT * FROM webhook_inbox
                      WHERE $2 AND provider = source_provider AND endpoint = source_endpoint
                        AND event_id = source_event_id OFFSET 0) AS w ON true
 ORDER BY n

-- name: forward_newer
-- Returns a row for each forward in $1, in that order: whether its aggregate has an unsent forward that arrived later.
SELECT (SELECT true FROM outbox AS other
         WHERE published_at IS NULL AND aggregate_type = o.aggregate_type AND aggregate_id = o.aggregate_id
           AND (coalesce((SELECT arrived_at FROM hookonce_arrivals WHERE message_id = other.id), created_at), id + 0)
             > (o.arrived_at, o.id) LIMIT 1)
  FROM unnest(string_to_array($1, ',')::bigint[]) WITH ORDINALITY AS given (id, n)
  LEFT JOIN LATERAL (SELECT id, aggregate_type, aggregate_id,
                            coalesce((SELECT arrived_at FROM hookonce_arrivals WHERE message_id = id), created_at) AS arrived_at
                       FROM outbox WHERE id = given.id OFFSET 0) AS o ON true
 ORDER BY n

-- name: forward_newer_by_id
-- The same before schema version 26, whose forwards are in the order of their ids. On a later schema it finds none: a
-- dispatcher that has not noticed the migration yet must not discard the newest event.
SELECT (SELECT true FROM outbox
         WHERE published_at IS NULL AND aggregate_type = o.aggregate_type AND aggregate_id = o.aggregate_id
           AND id + 0 > o.id AND to_regclass('hookonce_arrivals') IS NULL LIMIT 1)
  FROM unnest(string_to_array($1, ',')::bigint[]) WITH ORDINALITY AS given (id, n)
  LEFT JOIN LATERAL (SELECT id, aggregate_type, aggregate_id FROM outbox WHERE id = given.id OFFSET 0) AS o ON true
 ORDER BY n

-- name: forward_receipt
-- Returns the receipt of provider $1, endpoint $2 and event id $3.
SELECT event_id, event_type, request, encode(raw_body, 'hex'),
       CASE WHEN raw_body IS NULL THEN nullif(payload, '{}') ELSE payload END
  FROM webhook_inbox
 WHERE provider = $1 AND endpoint = $2 AND event_id = $3

-- name: forward_past
-- Returns a row for each forward in $1, in that order, with what its queue remembers: whether the schema has these
-- columns (to_jsonb hides their absence before version 27), the last attempt that the application itself failed, the
-- last error, and the number of unconfirmed successes. An operator's retry resets first_sent_at, and so that number.
SELECT stored ? 'failed_attempt', stored ->> 'failed_attempt', last_error,
       (SELECT count(*) FROM jsonb_array_elements_text(nullif(stored -> 'unconfirmed_at', 'null')) AS at
         WHERE at::timestamptz >= first_sent_at)
  FROM unnest(string_to_array($1, ',')::bigint[]) WITH ORDINALITY AS given (id, n)
  LEFT JOIN LATERAL (SELECT to_jsonb(q) AS stored, last_error, first_sent_at
                       FROM hookonce_queue AS q WHERE message_id = given.id LIMIT 1) AS queued ON true
 ORDER BY n
