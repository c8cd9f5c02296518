-- The statements of timeline.c. Those before timeline_subjects are pieces of timeline_view, which also uses
-- timeline_steps.sql and timeline_masks.sql.

-- import: admin/sql_parts.sql
-- $forwarding and $ledger_types are lists of words: see timeline_only_forwarded.
-- set: timeline filters $for_json $step_types $forwarding $ledger_types

-- name: attempt_scheduled
-- A part: available_at is the time of a next attempt. It is infinity for a dead letter or a blocked forward, in
-- webhook_inbox, hookonce_forwards and JSON output alike.
(available_at <> 'infinity')

-- name: timeline_only_forwarded
-- with: timeline
-- A part: the site only forwards the receipt i, although a built-in handler has also entered it in the ledger, as it does
-- by default. $forwarding has the endpoints that forward, if the site has no sink for handlers' messages. $ledger_types has
-- the built-in handlers' event types. A site's own handler or trigger shows that more than the forward matters.
(NOT $for_json AND i.provider = 'stripe' AND i.outcome = 'processed'
 AND split_part(i.endpoint, '/', 1) = ANY (string_to_array($forwarding, ' '))
 AND i.event_type = ANY (string_to_array($ledger_types, ' '))
 AND NOT EXISTS (SELECT FROM (SELECT i.event_type, h.event_type FROM webhook_handlers AS h WHERE h.provider = i.provider)
                             AS binding (event_type, pattern)
                  WHERE :type_matches)
 AND NOT EXISTS (SELECT FROM pg_catalog.pg_trigger AS t
                  WHERE t.tgrelid IN (to_regclass('invoices'), to_regclass('ledger_entries'))
                    AND NOT t.tgisinternal AND t.tgname NOT LIKE 'hookonce\_%' AND t.tgenabled <> 'D')) IS TRUE

-- name: timeline_from
-- with: timeline
-- The receipts i, each with the state e of its event and the time of its next attempt. OFFSET 0 plans the search for
-- receipts separately: beside the estimated cost of timeline_steps, even a scan of the whole inbox would look cheap.
  FROM (SELECT :inbox_columns FROM webhook_inbox WHERE :event_scope OFFSET 0) AS i,
       LATERAL (SELECT event.state, event.attempts, event.processed_at, event.last_error, event.forward
                  FROM (SELECT i.*) AS w, LATERAL :event_of_receipt AS event OFFSET 0) AS e,
       LATERAL (SELECT least(CASE WHEN i.processed_at IS NULL AND e.state <> 'paused' THEN i.available_at END,
                             coalesce(min(greatest(available_at, hold.until))
                                          FILTER (WHERE :attempt_scheduled AND hold.until_resumed IS NOT TRUE),
                                      min(available_at)))
                  FROM hookonce_forwards AS d LEFT JOIN LATERAL :delivery_hold AS hold ON finished_at IS NULL
                 WHERE (provider, endpoint, event_id) = (i.provider, i.endpoint, i.event_id)) AS next (due),
       LATERAL (SELECT :attempt_scheduled FROM (SELECT due AS available_at) AS earliest) AS next_attempt (scheduled),
       LATERAL (SELECT :timeline_only_forwarded OFFSET 0) AS site (only_forwarded)
 ORDER BY received_at, i.endpoint

-- name: timeline_unforwarded
-- A column for people, about an event that is processed only because it is in the ledger.
CASE WHEN site.only_forwarded AND e.state = 'processed' AND e.forward IS NULL THEN 'no: it is only in the ledger' END

-- name: timeline_ledger
-- A column for people: what an event that is only forwarded has booked, which its steps leave out.
(SELECT string_agg(concat(l.kind, ' of ', :ledger_amount), ', ' ORDER BY l.id)
   FROM ledger_entries AS l,
        (SELECT ARRAY(SELECT own.invoice_id FROM ledger_entries AS own WHERE own.event_id = i.event_id)) AS b (booked_for)
  WHERE site.only_forwarded AND :booked_by_receipt)

-- name: timeline_has_effect
-- A column: a forward has delivered the event, or a handler that matters to the site has applied it.
(i.outcome = 'processed' AND NOT site.only_forwarded
 OR EXISTS (SELECT FROM hookonce_forwards
             WHERE (provider, endpoint, event_id, state) = (i.provider, i.endpoint, i.event_id, 'processed')))

-- name: timeline_forwards
-- A column: the forwards of the receipt i, as JSON.
(SELECT coalesce(json_agg(f ORDER BY sink), '[]')
   FROM (SELECT sink, state, attempts, last_error, redacted,
                to_char(available_at AT TIME ZONE 'UTC', :iso_time_format) AS next_attempt,
                to_char(finished_at AT TIME ZONE 'UTC', :iso_time_format) AS finished,
                to_char(applied_at AT TIME ZONE 'UTC', :iso_time_format) AS applied, delivered.*
           FROM hookonce_forwards AS forward, LATERAL (
                SELECT response_status AS status, response_ms AS duration_ms, response
                  FROM outbox WHERE id = forward.id) AS delivered
          WHERE (provider, endpoint, event_id) = (i.provider, i.endpoint, i.event_id)) AS f)

-- name: timeline_skipped
-- A column: the number of the skipped or superseded forwards of the receipt i that can still be sent.
(SELECT count(*) FROM hookonce_forwards
  WHERE (provider, endpoint, event_id) = (i.provider, i.endpoint, i.event_id)
    AND state = 'ignored' AND redacted IS NOT TRUE)

-- name: timeline_messages
-- A part: a relation of the messages and forwards of the receipt i.
(
  SELECT * FROM :messages_with_state AS m WHERE id = ANY (ARRAY(
    SELECT id FROM outbox
     WHERE (source_provider, source_endpoint, source_event_id) = (i.provider, i.endpoint, i.event_id)
    UNION ALL
    -- A message without a recorded source is found by its key.
    SELECT id FROM (SELECT id, idempotency_key, source_event_id FROM outbox
                     WHERE idempotency_key >= 'webhook:' || i.event_id || ':' ORDER BY idempotency_key LIMIT 50) AS near
     WHERE source_event_id IS NULL AND starts_with(idempotency_key, 'webhook:' || i.event_id || ':')))
)

-- name: timeline_attempts
-- A column: the failed attempts of the messages and forwards of the receipt i, as JSON.
(SELECT :attempts_json FROM :timeline_messages AS m, LATERAL :attempts_of_message AS a)

-- name: timeline_variants
-- with: timeline
-- A column: the variants of the receipt i with their differences, as a JSON array.
(SELECT coalesce(json_agg(json_build_object(
          'id', v.id, 'event_type', v.event_type, 'kind', v.kind, 'state', :variant_state,
          'other_api_version', :variant_other_version,
          'received', to_char(v.received_at AT TIME ZONE 'UTC', :iso_time_format),
          'deliveries', v.deliveries, 'applied_as', v.applied_as, 'lossy', v.lossy,
          'request', :shown_request, 'event', v.payload, 'differences', :variant_differences) ORDER BY v.id), '[]')
   FROM webhook_variants AS v
  WHERE (v.provider, v.endpoint, v.event_id) = (i.provider, i.endpoint, i.event_id))

-- name: receipt_subjects
-- A FROM item: what the receipt with the column "payload" is about, as pairs of a label and a word to search for.
(VALUES ('customer', coalesce(payload #>> '{data,object,customer,id}', payload #>> '{data,object,customer}',
                              payload #>> '{customer,email}', payload ->> 'email')),
        (coalesce(payload #>> '{data,object,object}', 'object'), payload #>> '{data,object,id}'),
        ('repository', payload #>> '{repository,full_name}')) AS subjects (label, word)

-- name: timeline_subjects
SELECT subjects.label, subjects.word
  FROM webhook_inbox, LATERAL :receipt_subjects
 WHERE (provider, endpoint, event_id) = ($provider, $endpoint, $event_id) AND length(subjects.word) BETWEEN 1 AND 255

-- name: timeline_reviews
-- with: $endpoint
SELECT id, reason, greatest(extract(epoch FROM now() - created_at), 0)::bigint, resolved_at IS NULL,
       coalesce(note, '')
  FROM webhook_reviews
 WHERE :endpoint_filter AND event_id = $event_id
 ORDER BY created_at, id LIMIT 100
