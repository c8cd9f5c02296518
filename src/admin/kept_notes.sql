-- The statements of kept_notes.c. $notes is the result of spool_kept_read_notes.
--
-- A note is a JSON object, and has no content of an event. Its member kind is one of these:
--   delivered  A message has reached the sink.
--   dead       Its delivery has become a dead letter. Both kinds describe the attempt, and the review that it has opened. A
--              dispatcher's note on a forward has its endpoint, and what the response has shown about the route.
--   failed     The delivery goes on, but the attempt has opened a review of the route. It has the same members.
--   skipped    A message was skipped for the sink, or without one for all. If the note has no message, it is about a receipt.
--   reopened   An operator has sent it again, which ends the earlier notes. If a forward has a new key, the note has replay.
--   removed    erase or purge has removed an event's content. The member receipt has what is left of the row.
--   paused     These sinks and endpoints are paused, and no others.

-- import: outbox/message_digest.sql

-- part: kept_notes
WITH notes AS MATERIALIZED (
  SELECT to_timestamp(line.at_us / 1e6) AS at, note, n.*
    FROM jsonb_to_recordset($notes::text::jsonb) AS line (at_us bigint, notes jsonb), jsonb_array_elements(line.notes) AS note,
         jsonb_to_record(note) AS n (kind text, message text, sink text, replay text, provider text, endpoint text, event_id text,
                                     receipt json, sinks text[], endpoints text[])
)


-- Receipts

-- part: kept_receipt_notes
-- Follows kept_notes: the last note on each receipt.
, of_receipts AS (
  SELECT DISTINCT ON (provider, endpoint, event_id) * FROM notes WHERE provider IS NOT NULL ORDER BY provider, endpoint, event_id, at DESC
)

-- part: kept_removed_code
'given up: its content was removed before a restore'

-- part: kept_is_about_receipt
-- The note n is about the receipt w, and not about a lost event whose recurring id w has taken.
(w.provider, w.endpoint, w.event_id) = (n.provider, n.endpoint, n.event_id)
AND (to_timestamp((w.request -> 'occurrences' ->> w.event_type)::bigint / 1e6) > n.at) IS NOT TRUE

-- name: kept_finish_receipts
-- Stores the keys of removed events, and skips or reopens receipts.
:kept_notes
:kept_receipt_notes
, removed AS (
  INSERT INTO webhook_inbox (provider, endpoint, event_id, event_type, payload, received_at, processed_at, outcome, last_error,
                             livemode, test, purged_digest, purged_version, erased_at)
  SELECT r.provider, r.endpoint, r.event_id, r.event_type, '{}', r.received_at, coalesce(r.processed_at, notes.at), 'ignored',
         :kept_removed_code, r.livemode, r.test, r.purged_digest, r.purged_version, r.erased_at
    FROM notes, json_populate_record(NULL::webhook_inbox, notes.receipt) AS r
   WHERE notes.kind = 'removed'
      ON CONFLICT DO NOTHING
), reopened AS (
  UPDATE webhook_inbox AS w
     SET earlier_attempts = earlier_attempts + attempts, attempts = 0, available_at = now(), processed_at = NULL, outcome = NULL
    FROM of_receipts AS n
   WHERE :kept_is_about_receipt AND n.kind = 'reopened' AND w.processed_at < n.at AND w.purged_digest IS NULL
), skipped AS (
  UPDATE webhook_inbox AS w SET processed_at = n.at, outcome = 'ignored', last_error = 'given up'
    FROM of_receipts AS n
   WHERE :kept_is_about_receipt AND n.kind = 'skipped' AND w.processed_at IS NULL
  RETURNING w.provider, w.endpoint, w.event_id
)
UPDATE webhook_reviews SET resolved_at = now(), note = 'skipped'
 WHERE resolved_at IS NULL AND reason IN ('parked', 'attempts_exhausted') AND (provider, endpoint, event_id) IN (TABLE skipped)

-- name: kept_shared_digests
-- Returns the removed events that a provider sends to several subscriptions, each with the context that copies_claim needs.
:kept_notes
SELECT DISTINCT receipt ->> 'provider', receipt ->> 'endpoint', receipt ->> 'event_id', jsonb_build_object('copy', note -> 'copy')
  FROM notes WHERE kind = 'removed' AND note ->> 'copy' IS NOT NULL

-- name: kept_erased_keys
-- Returns the keys of the receipts to erase again, and of the messages that their handlers have written, as erase.sql takes them.
-- An event whose effect the database lacks keeps its content, because its handler must run again.
:kept_notes
, erased AS (
  SELECT DISTINCT n.provider, n.endpoint, n.event_id
    FROM notes, LATERAL (SELECT r.provider, r.endpoint, r.event_id, r.outcome, r.erased_at, r.erased_at AS at
                           FROM json_populate_record(NULL::webhook_inbox, notes.receipt) AS r) AS n
   WHERE notes.kind = 'removed' AND n.erased_at IS NOT NULL
     AND (SELECT w.erased_at IS NULL AND (w.processed_at IS NOT NULL OR n.outcome <> 'processed')
            FROM webhook_inbox AS w WHERE :kept_is_about_receipt)
)
SELECT json_agg(erased),
       (SELECT coalesce(json_agg(o), '[]')
          FROM erased AS e, LATERAL (SELECT id FROM outbox WHERE sink IS NULL AND (source_provider, source_endpoint, source_event_id)
                                                                                = (e.provider, e.endpoint, e.event_id) OFFSET 0) AS o)
  FROM erased


-- Messages

-- name: kept_forget_results
-- Precedes kept_store_results, and deletes the rows that a later resend has ended. Rows that have waited for a year are about
-- messages that will not be written again.
:kept_notes
, ended AS (
  DELETE FROM hookonce_notes AS n USING notes AS later
   WHERE later.message = n.message AND later.kind = 'reopened' AND later.at > n.at AND (later.sink = nullif(n.sink, '')) IS NOT FALSE
)
DELETE FROM hookonce_notes WHERE at < now() - interval '1 year'

-- name: kept_store_results
-- Fills hookonce_notes, whose trigger does the rest. Returns the messages to send again first: the only sink or null, and the ids.
:kept_notes

-- 1. Find each note's message, if the database has it. A resend ends the earlier notes, even if it was not noted. A message
--    without a key may have the id of one that was lost.
, current AS MATERIALIZED (
  SELECT n.*, o.id, o.published_at, o.published_at IS NOT NULL OR (n.sink = ANY (o.delivered_to || o.skipped_sinks)) IS TRUE AS is_finished
    FROM notes AS n LEFT JOIN outbox AS o ON n.message = :message_digest
   WHERE n.message IS NOT NULL AND n.kind <> 'failed' AND o.redacted IS NOT TRUE AND (n.at < o.replayed_at) IS NOT TRUE
     AND (o.idempotency_key IS NULL AND n.at < o.created_at) IS NOT TRUE
     AND ($with_forwards OR n.endpoint IS NULL)
     AND NOT EXISTS (SELECT FROM notes AS later
                      WHERE later.message = n.message AND later.kind = 'reopened' AND later.at > n.at AND (later.sink = n.sink) IS NOT FALSE)

-- 2. Find the resends that the database lacks: the message was finished, or a dead letter, before the note.
), resent AS MATERIALIZED (
  SELECT id, message, sink FROM current AS n
   WHERE kind = 'reopened' AND CASE
         WHEN published_at IS NOT NULL THEN published_at < n.at
         ELSE (SELECT bool_or(q.state = 'dead') FROM hookonce_queue AS q WHERE q.message_id = n.id AND (q.sink = n.sink) IS NOT FALSE)
              AND (SELECT max(a.at) > n.at FROM hookonce_attempts AS a WHERE a.message_id = n.id) IS NOT TRUE END

-- 3. Keep one result for each unfinished delivery. An attempt that ends after a skip counts only if it has delivered.
), stored AS (
  INSERT INTO hookonce_notes (message, sink, at, outcome, replay, attempt)
  SELECT DISTINCT ON (message, sink) message, coalesce(sink, ''), max(at) OVER (PARTITION BY message), nullif(kind, 'reopened'),
         first_value(replay) OVER (PARTITION BY message ORDER BY replay IS NULL, at DESC),
         note - '{message,endpoint,event_id}'::text[] || jsonb_build_object('error', CASE
           WHEN note ->> 'review' = 'applied_with_error' THEN 'before a restore, the application confirmed it, but not the work after its commit'
           WHEN note ? 'unconfirmed' THEN 'before a restore, the application reported a success without a confirmation'
           WHEN kind = 'dead' THEN concat('it failed before a restore', ', with status ' || (note ->> 'status')) END)
    FROM current WHERE (kind <> 'reopened' OR replay IS NOT NULL) AND (NOT is_finished OR (message IN (SELECT message FROM resent)) IS TRUE)
   ORDER BY message, sink, array_position('{delivered,skipped,dead}', kind), at DESC, note ? 'review' DESC
      ON CONFLICT (message, sink) DO UPDATE SET (at, outcome, replay, attempt) = (excluded.at, excluded.outcome, excluded.replay, excluded.attempt)
)
SELECT sink, array_agg(DISTINCT id) FROM resent GROUP BY sink

-- name: kept_queued_messages
-- Returns the ids of the queued messages that have a result in hookonce_notes, or null.
SELECT array_agg(DISTINCT q.message_id) FROM hookonce_queue AS q
 WHERE (SELECT (SELECT true FROM hookonce_notes AS n WHERE n.message = :message_digest LIMIT 1) FROM outbox AS o WHERE o.id = q.message_id)

-- name: kept_apply_results
-- Fires the trigger hookonce_apply_note.
UPDATE hookonce_queue SET sink = sink WHERE message_id = ANY ((SELECT $ids::bigint[])::bigint[])


-- Routes

-- part: kept_route_notes
-- Follows kept_notes: the notes on each forward's last route, unless the database knows a later one. Release 2.1.0 noted no route.
, with_routes AS (
  SELECT n.*, s.route AS stored_route, s.route_since, coalesce((n.note ->> 'route')::integer, s.route, 0) AS route
    FROM notes AS n LEFT JOIN hookonce_sinks AS s ON s.name = n.sink WHERE n.message IS NOT NULL AND n.event_id IS NOT NULL
), of_routes AS (
  SELECT * FROM (SELECT *, first_value(route) OVER (PARTITION BY sink ORDER BY at DESC) AS last_route FROM with_routes) AS n
   WHERE route = last_route AND (at < route_since) IS NOT TRUE
)

-- name: kept_routes
-- Returns what each destination's responses have shown, as kept_notes.c names the columns. A sink precedes its tenants.
:kept_notes
:kept_route_notes
SELECT destination, route, CASE WHEN destination = sink AND bool_or(route <> stored_route) THEN json_build_object(sink, route) END,
       bool_or(note @> '{"confirmed": true}'),
       CASE WHEN destination = sink THEN (array_agg(note ->> 'library' ORDER BY at DESC) FILTER (WHERE note ? 'library'))[1] END,
       bool_or(note ? 'defers'),
       CASE WHEN destination = sink THEN (array_agg(note ->> 'text_digest' ORDER BY at DESC) FILTER (WHERE note ? 'text_digest'))[1] END,
       max(CASE WHEN destination = sink AND note ? 'no_rollback' THEN (
             SELECT max(o.id) FROM outbox AS o
              WHERE (o.source_endpoint, o.source_event_id, o.sink) = (n.endpoint, n.event_id, n.sink)
                AND NOT EXISTS (SELECT FROM webhook_reviews AS r
                                 WHERE (r.provider, r.endpoint, r.event_id, r.reason) = ('sink', n.sink, n.sink, $reason) AND r.resolved_at > n.at)) END)
  FROM of_routes AS n, unnest(ARRAY[sink, CASE WHEN note ? 'of_tenant' THEN sink || '/' || split_part(endpoint, '/', 2) END]) AS destination
 WHERE destination IS NOT NULL
 GROUP BY sink, destination, route ORDER BY sink, length(destination)
