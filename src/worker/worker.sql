-- The statements that the loop of postgres/queue.h needs from the worker.

-- name: worker_look
-- Returns the members of struct queue_outlook.
SELECT (SELECT available_at <= now() FROM webhook_inbox WHERE processed_at IS NULL ORDER BY available_at LIMIT 1),
       (SELECT ceil(date_part('epoch', available_at - now()) * 1000::float8)::bigint FROM webhook_inbox
         WHERE processed_at IS NULL AND available_at > now() - interval '3 seconds' AND available_at < 'infinity'
         ORDER BY available_at LIMIT 1)

-- name: worker_probe
-- Checks that commits are confirmed. If there is a synchronous standby, locks one due receipt: nothing changes, but
-- COMMIT waits for the standby.
SELECT 1 FROM webhook_inbox
 WHERE processed_at IS NULL AND available_at <= now() AND current_setting('synchronous_standby_names') <> ''
 ORDER BY available_at LIMIT 1 FOR UPDATE SKIP LOCKED
