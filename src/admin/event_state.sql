-- The state of an event, as parts (admin/sql.h). While its receipt or any of its forwards is unfinished, an event has the
-- worst of their states. The view hookonce_receipts follows the same rules, but reads all unsent forwards even for one
-- event; test_backlog.py compares the two.

-- name: states_worst_first
('{resting,paused,failing,working,waiting}'::text[])

-- name: receipt_columns
-- The columns of webhook_inbox that :event_of_receipt needs. The monitor role may read them.
provider, endpoint, event_id, event_type, received_at, available_at, processed_at, outcome, attempts, deliveries, last_error

-- name: event_of_receipt
-- A lateral relation with the columns of hookonce_receipts for the receipt w. It looks up only that event's forwards.
(SELECT w.received_at, w.provider, w.endpoint, w.event_id, w.event_type,
        CASE WHEN overrides THEN unsent[1] WHEN own.state = 'ignored' AND delivered THEN 'processed' ELSE own.state END AS state,
        w.deliveries,
        CASE WHEN overrides THEN unsent[2]::integer WHEN finished THEN greatest(w.attempts, f.attempts) ELSE w.attempts END AS attempts,
        CASE WHEN finished THEN w.processed_at END AS processed_at,
        CASE WHEN overrides THEN unsent[3] WHEN finished THEN coalesce(w.last_error, f.last_error) ELSE w.last_error END AS last_error
   FROM (SELECT :receipt_state FROM (SELECT w.processed_at, w.outcome, w.available_at, w.last_error, w.attempts) AS receipt) AS own (state),
        (SELECT (array_agg(ARRAY[state, attempts::text, last_error]::text ORDER BY array_position(:states_worst_first, state), id)
                   FILTER (WHERE finished_at IS NULL))[1]::text[] AS unsent,
                bool_or(state = 'processed') AS delivered, max(attempts) AS attempts, min(last_error) AS last_error
           FROM hookonce_forwards WHERE (provider, endpoint, event_id) = (w.provider, w.endpoint, w.event_id)) AS f,
        LATERAL (SELECT unsent IS NULL AND w.processed_at IS NOT NULL,
                        array_position(:states_worst_first, unsent[1]) < coalesce(array_position(:states_worst_first, own.state), 9)
                ) AS forwards (finished, overrides))

-- name: forward_state
-- The state of an unsent forward, as in hookonce_forwards, from the columns of :queued_deliveries.
CASE WHEN available_at = 'infinity' THEN CASE WHEN attempts > 0 THEN 'resting' ELSE 'waiting' END
     WHEN attempts > 0 AND last_error IS NULL THEN 'working'
     WHEN :delivery_has_failed THEN 'failing' ELSE 'waiting' END

-- name: forward_delayed
-- This row of hookonce_forwards waits for the end of its delay.
(state = 'waiting' AND available_at > now() AND available_at < '9000-01-01')

-- name: event_hold
-- Why a forward of the event i is held; null if none is. In WHERE, the filter would invite a scan of all unfinished forwards.
(SELECT string_agg(DISTINCT why, '; ') FILTER (WHERE finished_at IS NULL)
   FROM hookonce_forwards AS d, LATERAL :delivery_hold AS hold
  WHERE (d.provider, d.endpoint, d.event_id) = (i.provider, i.endpoint, i.event_id))

-- name: unsent_forwards
-- A relation of all unsent forwards, in one pass over the queue; message_state.sql explains the FULL JOIN. The view
-- looks a forward up in the queue only if its state is selected, here for the rare forward that is in no queue.
(SELECT provider, endpoint, event_id, coalesce(state, (SELECT state FROM hookonce_forwards WHERE id = joined.id)) AS state,
        CASE WHEN state IS NULL THEN (SELECT last_error FROM outbox WHERE id = joined.id) ELSE last_error END AS last_error
   FROM (SELECT * FROM (SELECT id, provider, endpoint, event_id FROM hookonce_forwards WHERE finished_at IS NULL) AS f
                       FULL JOIN (SELECT message_id, last_error, :forward_state AS state
                                    FROM :queued_deliveries AS d OFFSET 0) AS q ON message_id = id OFFSET 0) AS joined
  WHERE id IS NOT NULL)

-- name: event_hash
-- An event's primary key as 64 bits, for large sets of events: a number takes less time and memory than :event_key.
hashtextextended(event_id, hashtextextended(endpoint, hashtext(provider)))
