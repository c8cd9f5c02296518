-- The state of an event, as parts (admin/sql.h). While its receipt or any of its forwards is unfinished, an event has the
-- worst of their states. Lists, searches, the export and an event's page all read :event_of_receipt. The view
-- hookonce_receipts gives the same states to the users' own queries; test_backlog.py compares the two.

-- name: states_worst_first
(ARRAY[STATE_DEAD, 'paused', STATE_RETRYING, STATE_RUNNING, STATE_PENDING])

-- name: receipt_columns
-- The columns of webhook_inbox that :event_of_receipt needs. The monitor role may read them.
provider, endpoint, event_id, event_type, received_at, available_at, processed_at, outcome, attempts, deliveries, last_error

-- name: event_of_receipt
-- A lateral relation with the columns of hookonce_receipts for the receipt w. It looks up only that event's forwards.
-- processed_at is the time at which the event's last work finished.
-- unsent describes the oldest of the worst unsent forwards. Its first element orders them, because an aggregate with
-- ORDER BY would set up a sort for every event, also if it has no unsent forward.
(SELECT w.received_at, w.provider, w.endpoint, w.event_id, w.event_type,
        CASE WHEN overrides THEN unsent[2] WHEN delivered AND own.state = 'ignored' THEN 'processed' ELSE own.state END AS state,
        w.deliveries,
        CASE WHEN overrides THEN unsent[3]::integer WHEN finished THEN greatest(w.attempts, f.attempts) ELSE w.attempts END AS attempts,
        CASE WHEN finished THEN greatest(w.processed_at, f.finished_at) END AS processed_at,
        CASE WHEN overrides THEN unsent[4] WHEN finished THEN coalesce(w.last_error, f.last_error) ELSE w.last_error END AS last_error
   FROM (SELECT :receipt_state FROM (SELECT w.processed_at, w.outcome, w.available_at, w.last_error, w.attempts) AS receipt) AS own (state),
        (SELECT min(ARRAY[array_position(:states_worst_first, state) || lpad(id::text, 19, '0'), state, attempts::text, last_error])
                  FILTER (WHERE finished_at IS NULL) AS unsent,
                bool_or(state = 'processed') AS delivered, max(attempts) AS attempts, min(last_error) AS last_error,
                max(finished_at) FILTER (WHERE isfinite(finished_at)) AS finished_at
           FROM hookonce_forwards WHERE (provider, endpoint, event_id) = (w.provider, w.endpoint, w.event_id)) AS f,
        LATERAL (SELECT unsent IS NULL AND w.processed_at IS NOT NULL,
                        unsent IS NOT NULL AND array_position(:states_worst_first, unsent[2])
                                               < coalesce(array_position(:states_worst_first, own.state), 9)
                ) AS forwards (finished, overrides))

-- name: event_hold
-- Why a forward of the event i is held; null if none is. In WHERE, the filter would invite a scan of all unfinished forwards.
(SELECT string_agg(DISTINCT why, '; ') FILTER (WHERE finished_at IS NULL)
   FROM hookonce_forwards AS d, LATERAL :delivery_hold AS hold
  WHERE (d.provider, d.endpoint, d.event_id) = (i.provider, i.endpoint, i.event_id))

-- name: unsent_forwards
-- A relation of all unsent forwards, in one pass over the queue. As in hookonce_forwards, one that is in no queue is pending.
(SELECT provider, endpoint, event_id, CASE WHEN queued THEN event_state ELSE STATE_PENDING END AS state, last_error
   FROM hookonce_unsent WHERE forward)

-- name: event_hash
-- An event's primary key as 64 bits, for large sets of events: a number takes less time and memory than :event_key.
hashtextextended(event_id, hashtextextended(endpoint, hashtext(provider)))
