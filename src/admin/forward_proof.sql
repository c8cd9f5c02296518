-- name: forward_proof_reach
-- How many of the newest messages are read, so that a forward without a delivery does not cost the whole outbox.
100000

-- name: forward_proof
-- One row: the seconds since $forward delivered a real event, the seconds since its last test, and that test's error.
-- A delivery before a failed test does not count, and neither does one to an earlier URL.
SELECT (SELECT greatest(extract(epoch FROM now() - f.finished_at), 0)::bigint FROM hookonce_forwards AS f
         WHERE f.id > (SELECT max(id) - :forward_proof_reach FROM outbox)
           AND f.sink = $forward AND f.finished_at IS NOT NULL AND f.state = 'processed' AND NOT f.test
           AND (s.test_error IS NULL OR f.finished_at > s.tested_at) AND f.finished_at >= coalesce(s.route_since, '-infinity')
         ORDER BY f.id DESC LIMIT 1),
       CASE WHEN s.tested_at IS NOT NULL THEN greatest(extract(epoch FROM now() - s.tested_at), 0)::bigint END,
       s.test_error
  FROM (SELECT) AS always LEFT JOIN hookonce_sinks AS s ON s.name = $forward

-- name: forward_proof_store
INSERT INTO hookonce_sinks (name, tested_at, test_error) VALUES ($forward, now(), $error)
    ON CONFLICT (name) DO UPDATE SET tested_at = excluded.tested_at, test_error = excluded.test_error
