-- import: worker/rotation_progress.sql

-- name: rotation_state
-- Returns a row for an endpoint's rotation, unless no worker has seen it. $is_known: the secrets could be read.
-- Two columns name the forwards that have accepted and rejected the new secret, separated by spaces. The last one says
-- whether the role may run rotation_recent.
SELECT extract(epoch FROM started_at)::bigint, coalesce(extract(epoch FROM verified_at)::bigint, 0), old_used_at IS NOT NULL,
       expired_at IS NOT NULL, error, coalesce(tests.accepting, ''), coalesce(tests.rejecting, ''),
       coalesce(extract(epoch FROM tests.last)::bigint, 0), has_column_privilege('webhook_inbox', 'request', 'SELECT')
  FROM hookonce_rotations AS r,
       LATERAL (SELECT string_agg(sink, ' ') FILTER (WHERE accepted), string_agg(sink, ' ') FILTER (WHERE NOT accepted), max(tried_at)
                  FROM hookonce_secret_tests WHERE rotation = r.rotation) AS tests (accepting, rejecting, last)
 WHERE endpoint = $endpoint AND (rotation = $rotation OR NOT $is_known)

-- name: rotation_recent
-- What a worker's next check will find: when the new secret verified a delivery, or 0, and whether only an old one has verified any.
-- include: rotation_receipts
SELECT coalesce(extract(epoch FROM min(received_at) FILTER (WHERE is_new))::bigint, 0), bool_or(is_old) IS TRUE FROM recent
