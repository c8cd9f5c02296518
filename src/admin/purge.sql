-- The statements of purge.c. To blank a row is to remove its content and keep its key.

-- name: purge_batches
-- Returns the first block of each batch of $blocks blocks that has a receipt to purge. The condition is
-- receipt_has_content, as the index webhook_inbox_retention has it.
SELECT DISTINCT (ctid::text::point)[0]::bigint / $blocks * $blocks FROM webhook_inbox
 WHERE (purged_digest IS NULL OR raw_body IS NOT NULL) IS TRUE AND processed_at < now() - make_interval(secs => $payload_seconds)
    OR (purged_digest IS NULL OR raw_body IS NOT NULL) IS FALSE AND processed_at < now() - make_interval(secs => $key_seconds)
 ORDER BY 1

-- name: purge_receipts
-- Purges the processed receipts in the blocks from $first_block to before $end_block: blanks them after
-- $payload_seconds, and deletes them after $key_seconds. A trigger blanks the request, and marks the receipt as purged.
-- Returns the numbers of blanked and of deleted receipts.
WITH scanned AS (
  SELECT ctid AS place, * FROM webhook_inbox
   WHERE current_setting('server_version_num')::integer >= 140000
     AND ctid >= format('(%s,0)', $first_block)::tid AND ctid < format('(%s,0)', $end_block)::tid
   UNION ALL
  -- PostgreSQL 13 would read the whole table for a range of ctids. So it gets a list of all the ctids that the
  -- blocks can have, given that a row takes at least 28 bytes.
  SELECT ctid, * FROM webhook_inbox
   WHERE current_setting('server_version_num')::integer < 140000
     AND ctid = ANY (ARRAY(SELECT format('(%s,%s)', block, generate_series(1, items))::tid
                             FROM generate_series($first_block, $end_block - 1) AS block,
                                  (SELECT current_setting('block_size')::integer / 28 OFFSET 0) AS most (items)))
), due AS (
  -- Locking a row writes to it, so only rows that will change are locked.
  SELECT place
    FROM (SELECT place, provider, endpoint, event_id FROM scanned
           WHERE processed_at < now() - make_interval(secs =>
                   CASE WHEN :receipt_has_content THEN $payload_seconds ELSE $key_seconds END) OFFSET 0) AS aged
   WHERE :forwards_finished
), old AS (
  -- Locked rows are left for the next purge, so that a purge never causes a deadlock. backend_flush_after spreads
  -- the writes: one large flush at the next checkpoint would delay every commit.
  SELECT ctid AS place, processed_at < now() - make_interval(secs => $key_seconds) AS expired
    FROM webhook_inbox
   WHERE ctid = ANY (ARRAY(TABLE due)) AND (SELECT set_config('backend_flush_after', '256kB', true)) <> ''
     FOR UPDATE SKIP LOCKED
), deleted AS (
  DELETE FROM webhook_inbox WHERE ctid = ANY (ARRAY(SELECT place FROM old WHERE expired))
  RETURNING 1
), blanked AS (
  UPDATE webhook_inbox SET payload = '{}', raw_body = NULL
   WHERE ctid = ANY (ARRAY(SELECT place FROM old WHERE NOT expired))
  RETURNING 1
)
SELECT (SELECT count(*) FROM blanked), (SELECT count(*) FROM deleted)

-- name: purge_preview
-- Counts what a purge would change, in the order of enum purge_count.
WITH unsent AS (
  SELECT :event_key AS key, state FROM :unsent_forwards AS f
)
SELECT receipts.*,
       (SELECT count(*) FROM outbox WHERE published_at < messages AND (payload <> '{}' OR published_at < keys) AND sink IS NULL),
       (SELECT count(*) FROM webhook_reviews WHERE resolved_at < reviews)
  FROM (SELECT now() - make_interval(secs => $payload_seconds) AS payloads,
               now() - make_interval(secs => $key_seconds) AS keys,
               now() - make_interval(secs => $dead_letter_seconds) AS dead_letters,
               now() - make_interval(secs => $message_seconds) AS messages,
               now() - make_interval(secs => $review_seconds) AS reviews) AS cutoff,
       LATERAL (SELECT count(*) FILTER (WHERE processed_at < payloads AND processed_at >= keys AND NOT (forwarding OR dead_forward)
                                          AND :receipt_has_content),
                       count(*) FILTER (WHERE processed_at < keys AND NOT forwarding AND (NOT dead_forward OR received_at < dead_letters)),
                       count(*) FILTER (WHERE received_at < dead_letters AND NOT forwarding
                                          AND CASE WHEN processed_at IS NULL THEN :receipt_dead ELSE dead_forward END)
                  FROM (SELECT *, key IN (SELECT unnest(ARRAY(SELECT key FROM unsent WHERE state <> STATE_DEAD))) AS forwarding,
                               key IN (SELECT unnest(ARRAY(SELECT key FROM unsent WHERE state = STATE_DEAD))) AS dead_forward
                          FROM (SELECT *, concat_ws(' ', provider, endpoint, event_id) AS key FROM webhook_inbox) AS keyed) AS w) AS receipts


-- The steps. Each purges one batch of the rows that are older than $seconds and have an id above $after_id. It returns
-- the number of purged rows, and the next $after_id, which is null at the end. $key_seconds is the retention of keys;
-- purge_untaken_messages describes the other parameters.
-- set: purge_step $seconds $after_id $key_seconds $message_seconds $kinds $dispatched

-- name: purge_dead_forwards
-- with: purge_step
-- Discards the dead-lettered forwards of old events, and blanks and counts their receipts. Triggers mark the forwards
-- as skipped, and keep the content of a receipt that another forward still needs.
WITH old AS (
  SELECT id FROM outbox
   WHERE id = ANY (ARRAY(SELECT message_id FROM hookonce_queue WHERE state = 'dead' AND attempts > 0)) AND sink IS NOT NULL AND id > $after_id
     AND (SELECT received_at FROM webhook_inbox
           WHERE (provider, endpoint, event_id) = (source_provider, source_endpoint, source_event_id))
         < now() - make_interval(secs => $seconds)
   ORDER BY id LIMIT 1000 FOR UPDATE SKIP LOCKED
), dead AS (
  -- The lock reads the delivery again: an operator may have retried it since this statement began.
  SELECT message_id FROM hookonce_queue WHERE message_id = ANY (ARRAY(TABLE old)) AND state = 'dead' FOR UPDATE SKIP LOCKED
), discarded AS (
  UPDATE outbox SET redacted = true, payload = '{}' WHERE id = ANY (ARRAY(TABLE dead))
  RETURNING source_provider, source_endpoint, source_event_id, idempotency_key
), resolved AS (
  UPDATE webhook_reviews SET resolved_at = now(), note = 'given up by purge', detail = '{}'
   WHERE provider = 'outbox' AND resolved_at IS NULL AND (event_id IN (SELECT idempotency_key FROM discarded)) IS TRUE
), blanked AS (
  UPDATE webhook_inbox SET payload = '{}', raw_body = NULL
   WHERE ctid = ANY (ARRAY(SELECT w.ctid FROM discarded, LATERAL (
           SELECT ctid FROM webhook_inbox
            WHERE (provider, endpoint, event_id) = (source_provider, source_endpoint, source_event_id)
              AND processed_at IS NOT NULL FOR UPDATE SKIP LOCKED) AS w))
  RETURNING 1
)
SELECT (SELECT count(*) FROM blanked), max(id) FROM old

-- name: purge_dead_letters
-- with: purge_step
-- Skips and blanks dead-lettered receipts, and resolves their reviews.
WITH old AS (
  SELECT provider, endpoint, event_id FROM webhook_inbox
   WHERE :receipt_dead
     AND received_at < now() - make_interval(secs => $seconds)
     AND :forwards_finished
   LIMIT 1000 FOR UPDATE SKIP LOCKED
), chosen AS (
  UPDATE webhook_inbox AS w
     SET processed_at = now(), outcome = 'ignored', payload = '{}', raw_body = NULL,
         last_error = 'given up by purge: ' || coalesce(last_error, '')
    FROM old
   WHERE (w.provider, w.endpoint, w.event_id) = (old.provider, old.endpoint, old.event_id)
  RETURNING w.provider, w.endpoint, w.event_id
), resolved AS (
  UPDATE webhook_reviews
     SET resolved_at = now(), note = 'skipped by purge', detail = '{}'
   WHERE :failure_reviews_of_chosen
)
SELECT count(*), CASE WHEN count(*) > 0 THEN 0 END FROM chosen

-- name: purge_messages
-- with: purge_step
-- Blanks published messages, and deletes them after $key_seconds. Forwards are purged with their receipts.
WITH old AS (
  SELECT id, published_at < now() - make_interval(secs => $key_seconds) AS done
    FROM outbox
   WHERE sink IS NULL AND (NOT coalesce(redacted, false) AND published_at < now() - make_interval(secs => $seconds) AND payload <> '{}'
                           OR coalesce(redacted, false) IN (false, true)
                              AND published_at < now() - make_interval(secs => greatest($seconds, $key_seconds)))
   LIMIT 5000 FOR UPDATE SKIP LOCKED
), deleted AS (
  DELETE FROM outbox WHERE id = ANY (ARRAY(SELECT id FROM old WHERE done)) RETURNING 1
), blanked AS (
  UPDATE outbox SET payload = '{}' WHERE id = ANY (ARRAY(SELECT id FROM old WHERE NOT done)) RETURNING 1
)
SELECT count(*), CASE WHEN count(*) > 0 THEN 0 END FROM (TABLE deleted UNION ALL TABLE blanked) AS purged

-- name: purge_untaken_messages
-- with: purge_step
-- A part: a relation of the messages that no sink takes and that are due to be purged. They are blanked $message_seconds
-- after they were written, unless $message_seconds is null, and are expired after both that time and $key_seconds.
--   $kinds the pairs of aggregate type and event type that the configured sinks take; null if unknown
--   $dispatched a dispatcher has run
-- A dispatcher marks such a message as unrouted, but a site without sinks runs no dispatcher. Where one has run,
-- a message that is not routed may only be waiting for it. That message is kept until it expires, and if the sinks
-- are unknown, also until that much time has passed since it was requeued and since a dispatcher was last seen.
(SELECT id, created_at < expiry AS expired
   FROM outbox, (SELECT now() - make_interval(secs => $message_seconds), now() - make_interval(secs => greatest($key_seconds, $message_seconds)))
                AS cutoff (redaction, expiry)
  WHERE sink IS NULL AND created_at < greatest(redaction, expiry)
    AND (:message_unrouted AND NOT coalesce(redacted, false)
         OR published_at IS NULL AND routing IS NULL AND attempts = 0 AND available_at <= now()
            AND num_nonnulls(delivered_to, replay_sinks, skipped_sinks) = 0
            AND (NOT $dispatched OR created_at < expiry
                           AND ($kinds IS NOT NULL
                                OR available_at < expiry
                                   AND NOT EXISTS (SELECT FROM webhook_workers WHERE queue = 'messages' AND seen_at > expiry))))
    AND (aggregate_type, event_type) NOT IN (SELECT value ->> 0, value ->> 1 FROM jsonb_array_elements($kinds::jsonb)))

-- name: purge_untaken_preview
-- with: purge_step
SELECT count(*) FROM :purge_untaken_messages AS untaken

-- name: purge_untaken
-- with: purge_step
-- Blanks or deletes messages that no sink takes. A trigger marks the blanked ones as skipped, so that a later sink
-- does not get them; purge_messages deletes those.
WITH old AS (
  SELECT * FROM :purge_untaken_messages AS untaken LIMIT 5000 FOR UPDATE SKIP LOCKED
), deleted AS (
  DELETE FROM outbox WHERE id = ANY (ARRAY(SELECT id FROM old WHERE expired)) RETURNING 1
), blanked AS (
  UPDATE outbox SET payload = '{}', redacted = true WHERE id = ANY (ARRAY(SELECT id FROM old WHERE NOT expired)) RETURNING 1
)
SELECT count(*), CASE WHEN count(*) > 0 THEN 0 END FROM (TABLE deleted UNION ALL TABLE blanked) AS purged

-- name: purge_attempts
-- with: purge_step
-- Deletes failed attempts, and the deliveries before a replay. Those of an unsent message are kept for $key_seconds, because they explain why it is unsent.
-- A trigger deletes the attempts of a message that is blanked or deleted.
WITH old AS (
  SELECT ctid AS place, message_id FROM hookonce_attempts
   WHERE message_id > $after_id AND at < now() - make_interval(secs => $seconds)
     AND (at < now() - make_interval(secs => $key_seconds)
          OR (SELECT published_at IS NULL FROM outbox WHERE id = message_id) IS NOT TRUE)
   ORDER BY message_id LIMIT 5000 FOR UPDATE SKIP LOCKED
), deleted AS (
  DELETE FROM hookonce_attempts WHERE ctid = ANY (ARRAY(SELECT place FROM old)) RETURNING 1
)
-- The batch may have ended among the attempts of one message, so the next one starts with that message.
SELECT (SELECT count(*) FROM deleted), max(message_id) - 1 FROM old

-- name: purge_reviews
-- with: purge_step
-- Deletes resolved reviews.
WITH old AS (
  SELECT id FROM webhook_reviews
   WHERE resolved_at < now() - make_interval(secs => $seconds) AND id > $after_id
   ORDER BY id LIMIT 5000
), deleted AS (
  DELETE FROM webhook_reviews AS r USING old WHERE r.id = old.id RETURNING 1
)
SELECT (SELECT count(*) FROM deleted), max(id) FROM old

-- name: purge_variants
-- with: purge_step
-- Blanks variants, and deletes them after $key_seconds. A trigger purges most variants with their receipt; this covers
-- those that were pending at that time, or arrived later.
WITH old AS (
  SELECT id, received_at < now() - make_interval(secs => $key_seconds) AS done
    FROM webhook_variants AS v
   WHERE received_at < now() - make_interval(secs => $seconds) AND id > $after_id
     AND (payload IS NOT NULL OR received_at < now() - make_interval(secs => $key_seconds))
     AND NOT :variant_pending
   ORDER BY id LIMIT 5000 FOR UPDATE SKIP LOCKED
), deleted AS (
  DELETE FROM webhook_variants AS v USING old WHERE v.id = old.id AND done RETURNING 1
), blanked AS (
  UPDATE webhook_variants AS v SET payload = NULL, raw_body = NULL, request = NULL
    FROM old WHERE v.id = old.id AND NOT done RETURNING 1
)
SELECT (SELECT count(*) FROM deleted) + (SELECT count(*) FROM blanked), max(id) FROM old

-- name: purge_responses
-- with: purge_step
-- Adds old hourly response counts to totals (the hour '-infinity') and deletes them, so that the metrics' counters
-- never fall. A silent endpoint keeps its last active weeks, which the health check needs for comparison.
-- Also deletes the rows of responders that were last seen before that time.
WITH silent AS (
  SELECT endpoint, max(hour) - interval '36 days' AS since FROM webhook_answers
   WHERE status < 300 AND isfinite(hour) AND test IS NOT TRUE
   GROUP BY 1 HAVING max(last_at) < now() - interval '8 days'
), deleted AS (
  DELETE FROM webhook_answers AS a
   WHERE hour < now() - make_interval(secs => $seconds) AND isfinite(hour)
     AND NOT EXISTS (SELECT FROM silent AS s
                      WHERE s.endpoint = a.endpoint AND a.status < 300 AND a.hour > since)
  RETURNING *
), sums AS (
  INSERT INTO webhook_answers AS s (hour, endpoint, process, status, reason, answers, last_at)
  SELECT '-infinity', endpoint, '', status, reason, sum(answers), max(last_at)
    FROM deleted GROUP BY endpoint, status, reason
  ON CONFLICT (hour, endpoint, process, status, reason) DO UPDATE
     SET answers = s.answers + excluded.answers, last_at = excluded.last_at
), responders AS (
  DELETE FROM webhook_responders
   WHERE greatest(seen_at, ended_at) < now() - make_interval(secs => $seconds) RETURNING 1
)
SELECT count(*), NULL FROM deleted

-- name: purge_test_responses
-- with: purge_step
-- Adds the counts of test traffic to separate totals. It takes them an hour earlier than purge_responses would, so
-- that they never end up in the totals of real traffic.
WITH tests AS (
  DELETE FROM webhook_answers
   WHERE test AND isfinite(hour) AND hour < now() - make_interval(secs => $seconds) + interval '1 hour' RETURNING *
), sums AS (
  INSERT INTO webhook_answers AS s (hour, endpoint, process, status, reason, answers, last_at, test)
  SELECT '-infinity', endpoint, 'test', status, reason, sum(answers), max(last_at), true
    FROM tests GROUP BY endpoint, status, reason
      ON CONFLICT (hour, endpoint, process, status, reason)
      DO UPDATE SET answers = s.answers + excluded.answers, last_at = excluded.last_at
)
SELECT count(*), NULL FROM tests

-- name: purge_durations
-- with: purge_step
-- Adds old response times to totals and deletes them, so that the histogram's counts never fall.
WITH deleted AS (
  DELETE FROM hookonce_durations WHERE hour < now() - make_interval(secs => $seconds) AND isfinite(hour) RETURNING *
), sums AS (
  INSERT INTO hookonce_durations AS s
  SELECT '-infinity', endpoint, '', test, bucket_ms, sum(responses), sum(slow), sum(total_ms), max(max_ms),
         min(first_at), max(last_at)
    FROM deleted GROUP BY endpoint, test, bucket_ms
  ON CONFLICT (hour, endpoint, process, test, bucket_ms) DO UPDATE
     SET responses = s.responses + excluded.responses, slow = s.slow + excluded.slow,
         total_ms = s.total_ms + excluded.total_ms, max_ms = greatest(s.max_ms, excluded.max_ms),
         last_at = excluded.last_at
)
SELECT count(*), NULL FROM deleted

-- name: purge_rejections
-- with: purge_step
-- Deletes samples of rejected requests.
WITH deleted AS (
  DELETE FROM hookonce_rejections WHERE ctid = ANY (ARRAY(
    SELECT ctid FROM hookonce_rejections WHERE received_at < now() - make_interval(secs => $seconds) LIMIT 5000))
  RETURNING 1
)
SELECT count(*), CASE WHEN count(*) > 0 THEN 0 END FROM deleted

-- name: purge_failures
-- with: purge_step
-- Deletes resolved failed requests.
WITH deleted AS (
  DELETE FROM webhook_failures WHERE ctid = ANY (ARRAY(
    SELECT ctid FROM webhook_failures WHERE resolved_at < now() - make_interval(secs => $seconds) LIMIT 5000))
  RETURNING 1
)
SELECT count(*), CASE WHEN count(*) > 0 THEN 0 END FROM deleted

-- name: purge_workers
-- with: purge_step
-- Deletes the heartbeats of workers that have stopped.
WITH deleted AS (
  DELETE FROM webhook_workers WHERE ctid = ANY (ARRAY(
    SELECT ctid FROM webhook_workers WHERE alive_until < now() - make_interval(secs => $seconds) LIMIT 5000))
  RETURNING 1
)
SELECT count(*), CASE WHEN count(*) > 0 THEN 0 END FROM deleted

-- name: purge_history
-- with: purge_step
-- Deletes history entries.
WITH deleted AS (
  DELETE FROM hookonce_history WHERE ctid = ANY (ARRAY(
    SELECT ctid FROM hookonce_history WHERE at < now() - make_interval(secs => $seconds) LIMIT 5000))
  RETURNING 1
)
SELECT count(*), CASE WHEN count(*) > 0 THEN 0 END FROM deleted

-- name: purge_index
-- with: purge_step
-- Deletes rows of the search index. A row stays while one of its receipts has a payload, as a dead letter does.
WITH deleted AS (
  DELETE FROM hookonce_index WHERE ctid = ANY (ARRAY(
    SELECT ctid FROM hookonce_index
     WHERE until < now() - make_interval(secs => $seconds)
       AND NOT EXISTS (SELECT FROM webhook_inbox WHERE received_at BETWEEN since AND until AND NOT :receipt_purged OFFSET 0)
     LIMIT 5000))
  RETURNING 1
)
SELECT count(*), CASE WHEN count(*) > 0 THEN 0 END FROM deleted

-- name: purge_signatures
-- with: purge_step
-- Deletes expired signatures.
WITH deleted AS (
  DELETE FROM hookonce_signatures WHERE ctid = ANY (ARRAY(
    SELECT ctid FROM hookonce_signatures WHERE expires_at < now() - make_interval(secs => $seconds) LIMIT 5000))
  RETURNING 1
)
SELECT count(*), CASE WHEN count(*) > 0 THEN 0 END FROM deleted
