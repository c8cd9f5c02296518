-- 042: the result of each destination's probe; the views show a parked delivery as due.
-- By hand: psql -1 -v ON_ERROR_STOP=1 -f 042_retries.sql

-- The roles' privileges on the table cover the new columns.
ALTER TABLE hookonce_sinks ADD probed_at timestamptz, ADD probe_status smallint;

-- Where 1.2.0 has postponed a backlog, any response below 500 to the first probe ends the wait.
UPDATE hookonce_sinks SET probe_status = 0 WHERE down IS NOT NULL;

CREATE OR REPLACE VIEW hookonce_queued AS
SELECT message_id, bool_or(sending) AS sending, max(attempts) AS attempts,
       coalesce(max(available_at) FILTER (WHERE sending),
                max(available_at) FILTER (WHERE available_at = 'infinity' AND attempts > 0), min(available_at)) AS available_at,
       coalesce(min(last_error) FILTER (WHERE available_at = 'infinity' AND attempts > 0),
                min(last_error) FILTER (WHERE attempts > 0), min(last_error)) AS last_error
  FROM (SELECT message_id, last_error, sending,
               CASE WHEN blocked AND NOT sending THEN 'infinity' WHEN available_at < 'epoch' THEN now()
                    ELSE available_at END AS available_at,
               CASE WHEN blocked AND NOT sending THEN 0 ELSE attempts END AS attempts
          FROM hookonce_queue,
               LATERAL (SELECT lease_token IS NOT NULL AND available_at > now() AND isfinite(available_at)) AS lease (sending)
       ) AS deliveries
 GROUP BY message_id;

INSERT INTO hookonce_versions (version, name) VALUES (42, 'retries');
