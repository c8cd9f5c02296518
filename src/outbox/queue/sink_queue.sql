-- The statements in this directory work on hookonce_queue, which has a row for each message that a sink still needs: a
-- delivery. db/schema.sql states the lock rules.
--
-- A queue's statistics are always stale: it may have been empty when it was analyzed, and hold a large backlog now.
-- PostgreSQL then sees no harm in reading all of it. These idioms prevent that; tests/bench/planner.py measures each.
--   message_id + 0, message_id * 1,   The condition fits only the index that has the same expression.
--   ~order_key, blocked::integer
--   (SELECT true ... LIMIT 1)         A look-up for each row, where EXISTS could become a join or a hash.
--   LATERAL (... OFFSET 0)            The same for a join.
--   id = ANY (ARRAY(...))             The same for an UPDATE or DELETE. So is a change by ctid.

-- part: sink_queue_held
-- The destinations that get no messages.
SELECT name FROM hookonce_sinks WHERE paused_at IS NOT NULL OR gone OR throttled_until > now()

-- name: sink_queue_privileges
-- Fails unless the role may both claim and record. EXPLAIN checks the privileges and changes nothing.
EXPLAIN
WITH routed AS (UPDATE outbox SET routing = NULL, first_sent_at = NULL WHERE false),
     recorded AS (DELETE FROM hookonce_queue WHERE false),
     remembered AS (INSERT INTO hookonce_attempts SELECT * FROM hookonce_attempts WHERE false)
SELECT FROM hookonce_sinks, hookonce_pauses, hookonce_arrivals
