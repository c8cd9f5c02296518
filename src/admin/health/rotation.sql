-- name: rotation_state
-- Returns a row for an endpoint's rotation, unless no worker has seen it. $is_known: the secrets could be read.
-- The last two columns name the forwards that have accepted and rejected the new secret, separated by spaces.
SELECT extract(epoch FROM started_at)::bigint, verified_at IS NOT NULL, old_used_at IS NOT NULL, expired_at IS NOT NULL, error,
       coalesce(tests.accepting, ''), coalesce(tests.rejecting, '')
  FROM hookonce_rotations AS r,
       LATERAL (SELECT string_agg(sink, ' ') FILTER (WHERE accepted), string_agg(sink, ' ') FILTER (WHERE NOT accepted)
                  FROM hookonce_secret_tests WHERE rotation = r.rotation) AS tests (accepting, rejecting)
 WHERE endpoint = $endpoint AND (rotation = $rotation OR NOT $is_known)
