-- The statements in this directory work on hookonce_queue, which has a row for each message that a sink still needs: a
-- delivery. db/schema.sql states the lock rules. Expressions such as "message_id + 0" and "~order_key" look redundant,
-- but each makes a condition fit exactly one index, because a queue's statistics are always stale.

-- name: sink_queue_memory
-- Returns the MEMORY_ columns of sink_queue.h, for the sinks and for the tenants that are failing.
SELECT name, library, confirmed, failing_since IS NOT NULL FROM hookonce_sinks
 WHERE strpos(name, '/') = 0 OR failing_since IS NOT NULL

-- name: sink_queue_privileges
-- Fails unless the role may both claim and record. EXPLAIN checks the privileges and changes nothing.
EXPLAIN
WITH routed AS (UPDATE outbox SET routing = NULL, first_sent_at = NULL WHERE false),
     recorded AS (DELETE FROM hookonce_queue WHERE false),
     remembered AS (INSERT INTO hookonce_attempts SELECT * FROM hookonce_attempts WHERE false)
SELECT FROM hookonce_sinks, hookonce_pauses, hookonce_arrivals
