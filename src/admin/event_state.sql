-- The state of an event, as parts (admin/sql.h). Lists, searches, the export and an event's page all read :event_of_receipt,
-- which is the definition in the view hookonce_receipts.

-- name: states_worst_first
-- The unfinished states in the order of that definition, for statements that total or change a whole backlog.
(ARRAY[STATE_DEAD, 'paused', STATE_RETRYING, STATE_RUNNING, STATE_PENDING])

-- name: receipt_columns
-- The columns of webhook_inbox that :event_of_receipt needs. The monitor role may read them.
provider, endpoint, event_id, event_type, received_at, available_at, processed_at, outcome, attempts, earlier_attempts, deliveries,
last_error

-- name: event_of_receipt
-- A lateral relation with the columns of hookonce_receipts for the receipt w, and the column "forward". It looks up only
-- that event's forwards.
-- from: db/schema.sql

-- name: event_hold
-- Why a forward of the event i is held; null if none is. In WHERE, the filter would invite a scan of all unfinished forwards.
(SELECT string_agg(DISTINCT why, '; ') FILTER (WHERE finished_at IS NULL)
   FROM hookonce_forwards AS d, LATERAL :delivery_hold AS hold
  WHERE (d.provider, d.endpoint, d.event_id) = (i.provider, i.endpoint, i.event_id))

-- name: event_deliveries
-- A relation of the unfinished deliveries of the event i, with the columns of hookonce_queue_states.
(SELECT q.* FROM hookonce_forwards AS f, LATERAL (SELECT * FROM hookonce_queue_states WHERE message_id = f.id OFFSET 0) AS q
  WHERE (f.provider, f.endpoint, f.event_id) = (i.provider, i.endpoint, i.event_id))

-- name: event_blocker
-- The id of the event that blocks a forward of the event i; null if none does.
(SELECT min(:delivery_blocker) FROM :event_deliveries AS d)

-- name: event_blocks
-- How many later events the failed forwards of the event i block. It counts up to TIMELINE_BLOCKS_MAX of timeline.h.
(SELECT max((SELECT count(*) FROM (SELECT FROM hookonce_queue WHERE order_key = d.order_key AND state = 'blocked' LIMIT 1000) AS later))
   FROM :event_deliveries AS d WHERE event_state IN (STATE_RETRYING, STATE_DEAD))

-- name: skipped_forwards
-- A relation of the keys of the events that have a skipped forward. The conditions are those of the index
-- hookonce_outbox_undelivered, whose column PostgreSQL would not recognize if ANY were a plain =.
(SELECT provider, endpoint, event_id FROM hookonce_forwards
  WHERE finished_at IS NOT NULL AND skipped_at IS NOT NULL AND (skipped_at IS NULL) = ANY (ARRAY[false]))

-- name: unsent_forwards
-- A relation of all unsent forwards, in one pass over the queue. As in hookonce_forwards, one that is in no queue is pending.
(SELECT provider, endpoint, event_id, CASE WHEN queued THEN event_state ELSE STATE_PENDING END AS state, last_error, test
   FROM hookonce_unsent WHERE forward)

-- name: event_hash
-- An event's primary key as 64 bits, for large sets of events: a number takes less time and memory than :event_key.
hashtextextended(event_id, hashtextextended(endpoint, hashtext(provider)))
