-- The statements of events_change.c.

-- import: admin/sql_parts.sql
-- set: listed filters $rules $overrules $rows $failed $shown
-- set: change listed $extra_kind
-- set: change_selection change $origins
-- set: change_confirmed change $keys $note

-- name: among_rows
-- with: listed
-- A part: the event is on the endpoint that its row of a list has named. $rows: "ENDPOINT ID", or "* ID" for any.
-- begin: on_listed_endpoint
($rows::text IS NULL
 OR (endpoint || ' ' || event_id IN (SELECT unnest((SELECT $rows::text[])))) IS TRUE
 OR ('* ' || event_id IN (SELECT unnest((SELECT $rows::text[])))) IS TRUE)
-- end: on_listed_endpoint

-- name: whole_state
-- A part: the state of the event of this row of webhook_inbox.
(SELECT e.state FROM (SELECT :receipt_columns) AS w, LATERAL :event_of_receipt AS e)

-- name: action_scope
-- with: listed
-- A part: this row of webhook_inbox passes every filter but those for the state and cause of its parts, which depend
-- on the action. $shown: the states, one of which a list must show for the whole event; null for any.
(:event_scope AND :among_rows
 AND ($shown::text IS NULL OR $forward IS NOT NULL OR :whole_state = ANY (string_to_array($shown, ' ')))
 AND (NOT $failed OR (SELECT :event_has_failed FROM (SELECT provider, endpoint, event_id, received_at, :receipt_state AS state) AS e)))

-- name: receipt_qualifies
-- with: change
-- A part: the action applies to this row of webhook_inbox. With $forward, no receipt qualifies. Otherwise failed
-- ones always do, and $extra_kind names a further kind:
--   'finished'  processed or ignored receipts that still have their payload; skipped ones only if named by id, and for a replay
--               only if an operator has typed or chosen that id ($overrules)
--   'held'      receipts that a pause holds
(:action_scope AND $forward IS NULL
 AND ($states::text IS NULL OR :receipt_state = ANY (string_to_array($states, ' '))
      OR $extra_kind = 'finished' AND $overrules AND processed_at IS NOT NULL AND :receipt_skipped
      -- As in a list, the receipt may have the cause while a forward gives the event its state.
      OR $cause::text IS NOT NULL AND :receipt_failed AND :whole_state = ANY (string_to_array($states, ' ')))
 AND :finished_filter
 AND ($cause::text IS NULL OR (processed_at IS NULL OR $states = 'ignored' AND :receipt_filtered) AND :receipt_cause_filter)
 AND CASE WHEN $extra_kind = 'finished' AND processed_at IS NOT NULL
          THEN NOT :receipt_purged AND ($states <> 'ignored' OR last_error IS NULL OR :receipt_filtered OR :receipt_only_forwarded
                                    OR $ids IS NOT NULL AND :receipt_skipped)
          WHEN $extra_kind = 'held' AND :receipt_held THEN true
          ELSE :receipt_failed END)

-- name: receipt_origin
-- A part: a list of all the values that an endpoint's livemode and account filters depend on.
endpoint, livemode, account, jsonb_build_object('context', payload -> 'context'), :receipt_filtered, :receipt_only_forwarded,
:receipt_skipped

-- name: events_origins
-- with: change
-- Groups the qualifying receipts by origin, so that C evaluates the filters once for each group. Returns the origin,
-- a key for it, and the number of receipts.
SELECT :receipt_origin, md5(ROW(:receipt_origin)::text), count(*)
  FROM webhook_inbox WHERE :receipt_qualifies
 GROUP BY 1, 2, 3, 4, 5, 6, 7, 8

-- name: events_select
-- with: change_selection
-- The receipts that an action would change, for selection_load. $origins: the keys of the accepted origins, or null for
-- all.
SELECT :event_key, event_id FROM webhook_inbox
 WHERE :receipt_qualifies
   AND ($origins::text IS NULL OR (md5(ROW(:receipt_origin)::text) IN (SELECT unnest((SELECT $origins::text[])))) IS TRUE)

-- name: events_select_to_skip
-- with: change_selection
-- A skip also covers failed requests. These have no receipt, so they match no filter that needs one.
-- An event without a handler has an ignored receipt, whatever its forwards have made of the event. If one of them has delivered it,
-- the event was wanted, although it is listed as ignored once another is skipped.
:events_select
   AND CASE WHEN $states = 'ignored'
            THEN (SELECT true FROM hookonce_forwards AS f
                   WHERE (f.provider, f.endpoint, f.event_id) = (webhook_inbox.provider, webhook_inbox.endpoint, webhook_inbox.event_id)
                     AND f.state <> 'ignored' LIMIT 1) IS NULL
            ELSE true END
UNION ALL
SELECT :event_key, event_id FROM (SELECT *, first_at AS received_at FROM :open_failures AS f) AS failures
 WHERE :endpoint_filter AND :type_filter AND :period_filter AND $states IS NULL AND $cause IS NULL
   AND $forward IS NULL AND $found IS NULL AND $conditions IS NULL
   AND ($ids IS NULL OR event_id = ANY (string_to_array($ids, E'\n'))) AND :among_rows

-- name: forward_delayed
-- A part: the forward with this id waits for the end of its delay.
((SELECT true FROM hookonce_queue WHERE message_id = id AND attempts = 0 AND delayed_until > now() LIMIT 1) IS TRUE)

-- name: events_select_forwards
-- with: listed
-- Chooses the forwards that an action would change. $keys: the keys of the receipts that qualify by themselves.
-- $rules: as written by queue_rules.
-- Returns the receipts to change (keys, number), the keys of all affected events, the forwards (ids, number),
-- the delivered ones among them (ids, number), and the numbers of superseded and of skipped forwards that were left out.
-- With $takes_pending, also returns the untried forwards of the events of which nothing has failed; null if there are none.
-- The last column has the forwards that were left out because they are probably applied, or null.
WITH matching AS NOT MATERIALIZED (
  -- With $forward, an event consists of that forward alone, so its receipt counts as finished.
  SELECT provider, endpoint, event_id, processed_at IS NULL AND $forward IS NULL AS unprocessed,
         CASE WHEN $forward IS NULL THEN :receipt_state ELSE 'ignored' END AS receipt_state
    FROM webhook_inbox WHERE :action_scope
), candidates AS (
  -- The join starts from the receipts if ids are given or delivered forwards are wanted. Otherwise it starts from
  -- the unsent forwards, which are few.
  SELECT *, :event_key AS key, $cause IS NULL OR :message_cause_filter AS has_cause
    FROM (SELECT f.*, unprocessed, receipt_state FROM matching AS w, LATERAL (
            SELECT * FROM hookonce_forwards
             WHERE (provider, endpoint, event_id) = (w.provider, w.endpoint, w.event_id) OFFSET 0) AS f
           WHERE $takes_delivered OR $ids IS NOT NULL
          UNION ALL
          SELECT f.*, unprocessed, receipt_state FROM hookonce_forwards AS f, LATERAL (
            SELECT * FROM matching
             WHERE (provider, endpoint, event_id) = (f.provider, f.endpoint, f.event_id) OFFSET 0) AS w
           WHERE NOT $takes_delivered AND $ids IS NULL AND finished_at IS NULL) AS forwards
   WHERE :is_wanted_forward
), with_event_state AS (
  SELECT *, bool_or(unprocessed OR finished_at IS NULL) OVER event AS unfinished,
         bool_or(state IN (STATE_RETRYING, STATE_DEAD)) OVER event AS failed, key IN (SELECT unnest((SELECT $keys::text[]))) AS qualifies,
         :states_worst_first[least(min(array_position(:states_worst_first, state)) OVER event,
                                   array_position(:states_worst_first, receipt_state))] AS event_state
    FROM candidates WINDOW event AS (PARTITION BY key)
), unlisted AS (
  -- An action on failures takes only the events that list shows for its states, whatever the states of their parts.
  -- For a backlog, this costs less than $shown.
  SELECT key FROM with_event_state
   WHERE $takes_failed AND NOT $takes_delivered AND ($ids IS NULL OR $states IS NOT NULL)
     AND event_state <> ALL (coalesce(string_to_array($states, ' '), ARRAY[STATE_RETRYING, STATE_DEAD]))
), wanted AS (
  SELECT id, key, state = 'processed' AS replayed, :message_superseded AS superseded,
         NOT $is_skip AND :message_probably_applied AS probably_applied
    FROM with_event_state
   WHERE (key IN (TABLE unlisted)) IS NOT TRUE AND redacted IS NOT TRUE AND ($is_skip OR NOT sending)
     AND CASE WHEN state = 'processed' THEN $takes_delivered AND NOT unfinished AND $cause IS NULL
              WHEN state = 'ignored' THEN $takes_skipped
              WHEN $is_skip AND receipt_state = 'paused' AND qualifies THEN true
              WHEN state IN (STATE_RETRYING, STATE_DEAD)
              THEN $takes_failed AND has_cause
                   AND ($states IS NULL OR state = ANY (string_to_array($states, ' '))
                        OR $cause IS NOT NULL AND event_state = ANY (string_to_array($states, ' ')))
              ELSE $is_skip AND (failed OR qualifies OR $ids IS NOT NULL AND :forward_delayed)
                   AND $states IS NULL AND $cause IS NULL END
), chosen AS (
  SELECT * FROM wanted WHERE NOT superseded AND NOT probably_applied
), receipts (key) AS ( -- an event with an unsent forward is not processed, so its handler is not replayed
  SELECT unnest($keys::text[]) EXCEPT SELECT key FROM with_event_state WHERE $takes_delivered AND unfinished AND NOT unprocessed
  EXCEPT TABLE unlisted
)
SELECT ARRAY(TABLE receipts), (SELECT count(*) FROM receipts), ARRAY(TABLE receipts UNION SELECT key FROM chosen),
       array_agg(id), count(*), array_agg(id) FILTER (WHERE replayed), count(*) FILTER (WHERE replayed),
       (SELECT count(*) FROM wanted WHERE superseded),
       (SELECT count(*) FROM with_event_state
         WHERE $takes_delivered AND NOT $takes_skipped AND state = 'ignored' AND redacted IS NOT TRUE AND NOT unfinished),
       (SELECT array_agg(id) FROM with_event_state
         WHERE $takes_pending AND state = STATE_PENDING AND NOT failed AND receipt_state NOT IN (STATE_RETRYING, STATE_DEAD, 'paused')
           AND $cause IS NULL AND ($states IS NULL OR STATE_PENDING = ANY (string_to_array($states, ' ')))),
       (SELECT array_agg(id) FROM wanted WHERE probably_applied)
  FROM chosen

-- name: receipt_confirmed
-- with: change_confirmed
-- A part: the receipt is in the confirmed selection $keys, and still qualifies.
(:receipt_qualifies AND (:event_key IN (SELECT unnest((SELECT $keys::text[])))) IS TRUE)

-- name: events_retry
-- with: change_confirmed
-- Requeues the confirmed receipts, and resolves their reviews with a note. An error stays visible until the
-- next attempt ends, and the history keeps when a replayed receipt was processed. Returns the number and the keys of the changed receipts.
-- $forwarding: the sections where only forwards get the events of connected accounts, separated by spaces. Such an event
-- that was excluded is not requeued, but gets the code that lets it be forwarded.
WITH chosen AS (
  UPDATE webhook_inbox
     SET earlier_attempts = earlier_attempts + attempts, (attempts, available_at, processed_at, outcome, last_error) = (
         SELECT 0, now(), CASE WHEN stays_ignored THEN processed_at END, CASE WHEN stays_ignored THEN outcome END,
                CASE WHEN stays_ignored THEN 'not for handlers: account'
                     WHEN NOT :receipt_filtered AND NOT :receipt_only_forwarded THEN last_error END
           FROM (SELECT :receipt_filtered AND account IS NOT NULL
                        AND split_part(endpoint, '/', 1) = ANY (string_to_array($forwarding, ' '))) AS rule (stays_ignored))
   WHERE :receipt_confirmed
  RETURNING provider, endpoint, event_id
), remembered AS (
  INSERT INTO hookonce_history (provider, endpoint, event_id, at, what)
  SELECT chosen.*, processed_at, 'processed' FROM chosen, LATERAL (
         SELECT processed_at FROM webhook_inbox
          WHERE (provider, endpoint, event_id) = (chosen.provider, chosen.endpoint, chosen.event_id) AND :receipt_state = 'processed'
         OFFSET 0) AS earlier
), resolved AS (
  UPDATE webhook_reviews SET resolved_at = now(), note = $note WHERE :failure_reviews_of_chosen
)
SELECT count(*), array_agg(:event_key) FROM chosen

-- name: events_skip
-- with: change_confirmed
-- The same for a skip. 'given up' is CODE_SKIPPED of inbox/receipt_codes.h.
-- Skipping a replay does not undo what the handler has applied before, so such a receipt gets that outcome back.
WITH chosen AS (
  UPDATE webhook_inbox
     SET (processed_at, outcome, last_error) = (
         SELECT coalesce(earlier.at, now()), CASE WHEN earlier.at IS NULL THEN 'ignored' ELSE 'processed' END,
                CASE WHEN earlier.at IS NULL THEN concat('given up: ', $note) END
           FROM (SELECT max(h.at) FROM hookonce_history AS h
                  WHERE (h.provider, h.endpoint, h.event_id) = (webhook_inbox.provider, webhook_inbox.endpoint, webhook_inbox.event_id)
                    AND h.attempt IS NULL AND h.what = 'processed' AND webhook_inbox.processed_at IS NULL) AS earlier (at))
   WHERE :receipt_confirmed
  RETURNING provider, endpoint, event_id
), resolved AS (
  UPDATE webhook_reviews SET resolved_at = now(), note = $note WHERE :failure_reviews_of_chosen
)
SELECT count(*), array_agg(:event_key) FROM chosen

-- name: events_skip_failures
-- Resolves the failed requests with these $keys, and returns their number plus $changed. It writes no receipt, so a
-- later request with such an event is still applied.
WITH resolved AS (
  UPDATE webhook_failures SET resolved_at = now()
   WHERE (:event_key IN (SELECT :event_key FROM :open_failures AS f
                          WHERE (:event_key IN (SELECT unnest((SELECT $keys::text[])))) IS TRUE)) IS TRUE
  RETURNING 1
)
SELECT count(*) + $changed FROM resolved

-- name: events_prepare_forwards
-- Checks the locked forwards $ids again before they are changed, and writes their events' history.
-- $replays: the forwards that were confirmed as replays; only they have the reviews of their contradictions resolved.
-- $receipts: the keys of the changed receipts, which have their history entry already.
-- $overrules: an operator has typed or chosen the events' ids.
-- Returns the forwards that still qualify, and the number of events that are not in $receipts.
WITH chosen AS (
  SELECT id, provider, endpoint, event_id, state FROM hookonce_forwards
   WHERE id = ANY ((SELECT $ids::bigint[])::bigint[]) AND redacted IS NOT TRUE
     AND CASE state WHEN 'processed' THEN id IN (SELECT unnest((SELECT $replays::bigint[])))
                    WHEN 'ignored' THEN $takes_skipped
                    ELSE $is_skip OR state IN (STATE_RETRYING, STATE_DEAD) AND NOT sending
                         AND ($overrules OR id NOT IN (SELECT applied.id FROM :forwards_probably_applied AS applied)) END
), resolved AS (
  UPDATE webhook_reviews SET resolved_at = now(), note = coalesce(nullif(current_setting('hookonce.note', true), ''), 'replayed')
   WHERE provider = 'outbox' AND reason = 'applied_with_error' AND resolved_at IS NULL
     AND (event_id IN (SELECT idempotency_key FROM outbox
                        WHERE id = ANY (ARRAY(SELECT id FROM chosen WHERE state = 'processed')))) IS TRUE
), remembered AS (
  INSERT INTO hookonce_history (provider, endpoint, event_id, at, what)
  SELECT DISTINCT provider, endpoint, event_id, now(), current_setting('hookonce.action') FROM chosen
   WHERE concat_ws(' ', provider, endpoint, event_id) NOT IN (SELECT unnest((SELECT $receipts::text[])))
  RETURNING 1
)
SELECT array_agg(id), (SELECT count(*) FROM remembered) FROM chosen

-- name: events_remember_move
-- Writes the history of the events whose forwards $ids have been moved. Returns $changed, plus the number of those events
-- that are not among the keys $retried.
WITH remembered AS (
  INSERT INTO hookonce_history (provider, endpoint, event_id, at, what)
  SELECT DISTINCT provider, endpoint, event_id, now(), current_setting('hookonce.action') FROM hookonce_forwards
   WHERE id = ANY ((SELECT $ids::bigint[])::bigint[])
  RETURNING :event_key AS key
)
SELECT count(*) + $changed FROM remembered WHERE (key IN (SELECT unnest((SELECT $retried::text[])))) IS NOT TRUE

-- name: events_filtered
-- with: filters
-- The keys and the period of the selected events that livemode or account kept from being
-- forwarded; no row if there are none.
SELECT array_agg(:event_key), tstzrange(min(received_at), NULL)
  FROM webhook_inbox
 WHERE :event_scope AND :receipt_filtered
   AND (:event_key IN (SELECT unnest((SELECT $keys::text[])))) IS TRUE
HAVING count(*) > 0
