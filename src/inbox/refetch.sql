-- In each statement $1 is the provider and $2 the endpoint. The key of a Mollie receipt is the object's id, a colon
-- and random hex digits, so the receipts of one object are a range of the primary key.

-- name: refetch_lock
-- Two parked receipts may name the same object, and only one of them may store it.
SELECT count(pg_advisory_xact_lock(730947131, hashtext(concat_ws(':', current_schema, $1::text, $2::text))))

-- name: refetch_replace
-- Finishes the parked receipt $3 in favour of the event with the id $4 and the type $5. Returns the request context
-- with which that event is to be received; no row if the object was fetched after the parked receipt arrived.
WITH parked AS (
    UPDATE webhook_inbox SET processed_at = now(), outcome = 'processed', last_error = NULL
     WHERE (provider, endpoint, event_id) = ($1, $2, $3) AND coalesce(processed_at, 'infinity') = 'infinity'
    RETURNING received_at, request, test, split_part($4, ':', 1) || ':' AS stem
), later AS (
    SELECT w.event_id FROM parked, webhook_inbox AS w
     WHERE (provider, endpoint, event_type) = ($1, $2, $5) AND w.test = parked.test
       AND event_id BETWEEN stem || '0' AND stem || 'g' AND starts_with(event_id, stem)
       AND w.received_at >= parked.received_at
     LIMIT 1
), noted AS (
    INSERT INTO hookonce_history (provider, endpoint, event_id, what)
    SELECT $1, $2, $3, 'its object is in event ' || coalesce((TABLE later), $4) FROM parked
)
SELECT coalesce(request, '{"headers": {}, "query": {}}') - 'arrived_us'::text - 'unreadable'::text
         || jsonb_build_object('fetched_for', $3)
  FROM parked WHERE NOT EXISTS (TABLE later)

-- name: refetch_forward
-- Forwards the new receipt $4 by the rules $5. A forward carries only the object's id, so a sink that has a forward of
-- the parked receipt $3 needs no second one.
SELECT count(*) FROM hookonce_forward($1, $2, ARRAY[$4], (
    SELECT coalesce(jsonb_agg(rule), '[]') FROM jsonb_array_elements($5) AS rule
     WHERE NOT EXISTS (SELECT FROM outbox
                        WHERE idempotency_key = concat_ws(':', 'webhook', $3::text, $1, $2, 'to', rule ->> 'sink'))))

-- name: refetch_same
-- Returns the key of the latest receipt of the object in the event with the id $3 and the payload $4, if a retry
-- fetched it and the object is unchanged.
SELECT event_id
  FROM (SELECT event_id, request, payload
          FROM webhook_inbox, concat(split_part($3, ':', 1), ':') AS stem
         WHERE (provider, endpoint) = ($1, $2)
           AND event_id BETWEEN stem || '0' AND stem || 'g' AND starts_with(event_id, stem)
         ORDER BY received_at + interval '0' DESC LIMIT 1) AS latest -- the sum rules out the index of received_at
 WHERE request ? 'fetched_for' AND payload -> 'data' = $4::jsonb -> 'data'
