-- The statements of kept.c.
--
-- A note is a JSON object, and has no content of an event. Its member kind is one of these:
--   delivered  A message has reached the sink. A forward's note also has its endpoint and event_id, and may be confirmed.
--   skipped    A message was skipped for the sink, or without one for all. If the note has no message, it is about a receipt.
--   reopened   An operator has sent it again, which ends the earlier notes. If a forward has a new key, the note has replay.
--   removed    erase or purge has removed an event's content. The member receipt has what is left of the row.
--   paused     These sinks and endpoints are paused, and no others.
-- A note names a message by the digest of its key, which is the same when the message is written again.
--
-- $notes is the result of spool_kept_read_notes, and $keys a JSON array of objects with the keys of the copies' events.

-- import: inbox/receipt_codes.sql

-- part: kept_message_digest
-- Names the message o. erase may have replaced its key with that same digest.
CASE WHEN starts_with(o.idempotency_key, 'erased:') THEN substr(o.idempotency_key, length('erased:') + 1)
     ELSE encode(sha256(convert_to(coalesce(o.idempotency_key, 'outbox:' || o.id), 'UTF8')), 'hex') END

-- part: kept_superseded_notes
-- Notes on the forwards o that latest has skipped. A restore finds that out again, unless the newer event has been skipped or removed.
SELECT json_build_object('kind', 'skipped', 'message', :kept_message_digest) AS note
  FROM outbox AS o WHERE o.published_at IS NOT NULL AND o.skipped_at > now() - interval '7 days' AND o.superseded

-- name: kept_superseded
SELECT json_agg(note) FROM (:kept_superseded_notes) AS notes

-- name: kept_decisions
-- Returns the notes on what this transaction has decided.

-- 1. An action leaves an entry in the history of each event that it has changed. A backfill leaves none, and neither does
--    an action on a handler's message. Each of those has an index of its own.
WITH touched AS (
  SELECT DISTINCT provider, endpoint, event_id FROM hookonce_history WHERE at = now()
), messages (id) AS (
  SELECT unnest(ARRAY(SELECT id FROM outbox
                       WHERE (source_provider, source_endpoint, source_event_id) = (t.provider, t.endpoint, t.event_id)))
    FROM touched AS t
   UNION SELECT id FROM outbox WHERE published_at IS NOT NULL AND skipped_at = now()
   UNION SELECT id FROM outbox WHERE published_at IS NULL AND coalesce(routing, 0) = 0 AND (replayed_at = now() OR skipped_sinks IS NOT NULL)
   UNION SELECT id FROM outbox WHERE published_at IS NULL AND sink IS NULL AND routing <> 0 AND skipped_sinks IS NOT NULL

-- 2. Describe their present states. Skipping a resent forward has made it delivered again.
), notes (note) AS (
  SELECT json_build_object('kind', fate.kind, 'sink', fate.sink, 'replay', CASE WHEN o.sink IS NOT NULL THEN coalesce(o.replay, '') END, 'message',
         :kept_message_digest)
    FROM messages AS m, LATERAL (
         SELECT id, idempotency_key, sink, replay, replay_sinks, published_at, replayed_at, skipped_at, skipped_sinks, superseded, delivered_to
           FROM outbox WHERE id = m.id OFFSET 0) AS o, LATERAL (
         SELECT 'reopened', unnest(coalesce(o.replay_sinks, '{NULL}')) WHERE o.published_at IS NULL AND o.replayed_at = now()
          UNION ALL SELECT 'skipped', unnest(o.skipped_sinks) WHERE o.skipped_at IS NULL
          UNION ALL SELECT 'skipped', NULL WHERE o.skipped_at IS NOT NULL AND NOT o.superseded
          UNION ALL SELECT 'delivered', o.sink WHERE o.sink = ANY (o.delivered_to) AND o.replayed_at IS NOT NULL) AS fate (kind, sink)
   UNION ALL
  SELECT json_build_object('kind', CASE WHEN processed_at IS NULL THEN 'reopened' ELSE 'skipped' END,
                           'provider', provider, 'endpoint', endpoint, 'event_id', event_id)
    FROM touched AS t, LATERAL (SELECT processed_at, last_error FROM webhook_inbox
                                 WHERE (provider, endpoint, event_id) = (t.provider, t.endpoint, t.event_id) OFFSET 0) AS w
   WHERE processed_at IS NULL OR :has_skip_code
   UNION ALL
  :kept_superseded_notes
     AND (o.sink, o.aggregate_id) IN (SELECT sink, aggregate_id FROM outbox WHERE published_at IS NOT NULL AND skipped_at = now() AND ordered)
   UNION ALL
  SELECT json_build_object('kind', 'paused',
           'sinks', ARRAY(SELECT name FROM hookonce_sinks WHERE paused_at IS NOT NULL AND NOT paused_by_restore),
           'endpoints', ARRAY(SELECT endpoint FROM hookonce_pauses WHERE NOT resuming))
)
SELECT json_strip_nulls(json_agg(note)) FROM notes


-- The copies

-- part: kept_keys
json_to_recordset($keys::json) AS k (provider text, endpoint text, event_id text)

-- name: kept_uncopied
-- Counts the events without a copy that have arrived after the second $since, and before $until_us. A restored event
-- may have another key than its copy, and so has an applied variant.
SELECT count(*) FROM (
  SELECT provider, endpoint, event_id FROM webhook_inbox
   WHERE received_at >= to_timestamp($since::bigint + 1) AND received_at < to_timestamp($until_us::bigint / 1e6)
     AND NOT test AND purged_digest IS NULL AND (request ? 'restored_us') IS NOT TRUE
  EXCEPT
  SELECT provider, endpoint, applied_as FROM webhook_variants
  EXCEPT
  SELECT * FROM :kept_keys
) AS uncopied

-- part: kept_has_blank_variant
EXISTS (SELECT FROM webhook_variants AS v
         WHERE (v.provider, v.endpoint, v.event_id) = (w.provider, w.endpoint, w.event_id) AND v.payload IS NULL)

-- name: kept_suspects
-- Returns an object with a member for each event id of which some content has been removed, or null.
SELECT json_object_agg(k.event_id, true) FROM :kept_keys
 WHERE (SELECT purged_digest IS NOT NULL OR :kept_has_blank_variant
          FROM webhook_inbox AS w WHERE (w.provider, w.endpoint, w.event_id) = (k.provider, k.endpoint, k.event_id))

-- name: kept_removed_event
-- Returns a row if an event's copy with this $payload must go. It has the notes that take the copy's place, or null for a variant.
SELECT CASE WHEN purged_digest IS NOT NULL THEN json_build_array(json_build_object('kind', 'removed', 'receipt', (
         SELECT to_json(r.*) FROM (SELECT provider, endpoint, event_id, event_type, received_at, processed_at, outcome, livemode, test,
                                        purged_digest, purged_version, erased_at) AS r))) END
  FROM webhook_inbox AS w
 WHERE (provider, endpoint, event_id) = ($provider, $endpoint, $event_id)
   AND CASE WHEN purged_digest IS NOT NULL THEN true ELSE payload <> $payload::text::jsonb AND :kept_has_blank_variant END


-- A restored database

-- part: kept_notes
WITH notes AS MATERIALIZED (
  SELECT to_timestamp(line.at_us / 1e6) AS at, n.*
    FROM json_to_recordset($notes::json) AS line (at_us bigint, notes json),
         json_to_recordset(line.notes) AS n (kind text, message text, sink text, replay text, confirmed boolean, provider text,
                                             endpoint text, event_id text, receipt json, sinks text[], endpoints text[])
)

-- part: kept_receipt_notes
-- Follows kept_notes: the last note on each receipt.
, of_receipts AS (
  SELECT DISTINCT ON (provider, endpoint, event_id) * FROM notes WHERE provider IS NOT NULL ORDER BY provider, endpoint, event_id, at DESC
)

-- part: kept_message_notes
-- Follows kept_notes: the notes that no later one has undone, each with its message. A note from before the message's last
-- resend has ended too, although the resend may not have been noted.
, of_messages AS (
  SELECT o.id, o.published_at, o.delivered_to || o.skipped_sinks AS finished_sinks, n.*
    FROM notes AS n JOIN outbox AS o ON n.message = :kept_message_digest
   WHERE (n.at < o.replayed_at) IS NOT TRUE AND o.redacted IS NOT TRUE
     AND NOT EXISTS (SELECT FROM notes AS later
                      WHERE later.message = n.message AND later.at > n.at AND (later.sink = n.sink) IS NOT FALSE
                        AND (later.kind = 'reopened') <> (n.kind = 'reopened'))
)

-- part: kept_removed_code
'given up: its content was removed before a restore'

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
   WHERE (w.provider, w.endpoint, w.event_id) = (n.provider, n.endpoint, n.event_id)
     AND n.kind = 'reopened' AND w.processed_at < n.at AND w.purged_digest IS NULL
), skipped AS (
  UPDATE webhook_inbox AS w SET processed_at = n.at, outcome = 'ignored', last_error = 'given up'
    FROM of_receipts AS n
   WHERE (w.provider, w.endpoint, w.event_id) = (n.provider, n.endpoint, n.event_id) AND n.kind = 'skipped' AND w.processed_at IS NULL
  RETURNING w.provider, w.endpoint, w.event_id
)
UPDATE webhook_reviews SET resolved_at = now(), note = 'skipped'
 WHERE resolved_at IS NULL AND reason IN ('parked', 'attempts_exhausted') AND (provider, endpoint, event_id) IN (TABLE skipped)

-- name: kept_finish_delivered
-- The trigger hookonce_message_withdrawn deletes the deliveries. A dispatcher finishes a handler's message once it has routed
-- it again, and has found no further sink.
:kept_notes
:kept_message_notes
, deliveries AS (
  SELECT id, array_agg(DISTINCT sink) AS sinks, max(at) AS at, bool_or(confirmed) AS confirmed FROM of_messages
   WHERE kind = 'delivered' AND published_at IS NULL AND (sink = ANY (finished_sinks)) IS NOT TRUE GROUP BY id
), finished AS (
  UPDATE outbox AS o
     SET delivered_to = delivered_to || d.sinks, published_at = CASE WHEN o.sink IS NOT NULL THEN d.at END, last_error = NULL,
         attempts = greatest(attempts, (o.sink IS NOT NULL)::integer), confirmed_at = CASE WHEN d.confirmed THEN d.at END
    FROM deliveries AS d WHERE o.id = d.id AND o.published_at IS NULL
  RETURNING coalesce(o.idempotency_key, 'outbox:' || o.id) AS key, d.sinks
)
UPDATE webhook_reviews SET resolved_at = now(), note = 'delivered'
 WHERE provider = 'outbox' AND resolved_at IS NULL AND reason <> 'applied_with_error'
   AND (event_id, endpoint) IN (SELECT key, unnest(sinks) FROM finished)

-- name: kept_actions
-- Returns whether to skip or else to resend, the only sink or null, and the messages' ids.
:kept_notes
:kept_message_notes
SELECT kind = 'skipped', sink, array_agg(DISTINCT id) FROM of_messages
 WHERE kind = 'reopened' AND published_at < at
    OR kind = 'skipped' AND published_at IS NULL AND (sink = ANY (finished_sinks)) IS NOT TRUE
 GROUP BY 1, 2

-- name: kept_set_replays
-- Gives each forward the key that it had last.
:kept_notes
UPDATE outbox AS o SET replay = nullif(n.replay, '')
  FROM (SELECT DISTINCT ON (message) message, replay FROM notes WHERE replay IS NOT NULL ORDER BY message, at DESC) AS n
 WHERE o.sink IS NOT NULL AND coalesce(o.replay, '') <> n.replay AND n.message = :kept_message_digest
