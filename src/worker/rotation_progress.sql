-- part: rotation_receipts
-- The receipts since a rotation's last check. Events that hookonce has signed itself prove nothing about the provider.
-- The periods overlap, because a receipt is committed some time after its received_at. Two hours suffice for an hourly
-- cron job, and bound the cost on a busy site.
WITH known AS (
  SELECT * FROM hookonce_rotations WHERE endpoint = $endpoint AND rotation = $rotation
), recent AS (
  SELECT w.received_at, w.request -> 'rotation_new' = to_jsonb($rotation::integer) AS is_new,
         w.request -> 'rotation_old' = to_jsonb($rotation::integer) AS is_old
    FROM webhook_inbox AS w
   WHERE w.received_at > greatest((SELECT checked_at - interval '5 minutes' FROM known), now() - interval '2 hours')
     AND w.endpoint = $endpoint AND NOT w.test AND (SELECT verified_at FROM known) IS NULL
)

-- name: rotation_check
-- Notes what the new receipts say about a rotation, and returns whether its old secrets are due to expire. $sinks names the
-- forwards that it waits for, separated by spaces.
-- include: rotation_receipts
INSERT INTO hookonce_rotations AS r (endpoint, rotation, started_at, verified_at, old_used_at)
SELECT $endpoint, $rotation, coalesce((SELECT started_at FROM known), now()), min(received_at) FILTER (WHERE is_new),
       greatest((SELECT old_used_at FROM known), max(received_at) FILTER (WHERE is_old))
  FROM recent
ON CONFLICT (endpoint) DO UPDATE
   SET rotation = $rotation, started_at = excluded.started_at, checked_at = now(), old_used_at = excluded.old_used_at,
       verified_at = coalesce(CASE WHEN r.rotation = $rotation THEN r.verified_at END, excluded.verified_at),
       expired_at = CASE WHEN r.rotation = $rotation THEN r.expired_at END,
       error = CASE WHEN r.rotation = $rotation THEN r.error END
RETURNING verified_at IS NOT NULL AND
          string_to_array($sinks, ' ') <@ ARRAY(SELECT sink FROM hookonce_secret_tests WHERE rotation = $rotation AND accepted)

-- name: rotation_note_expiry
-- Only the first process to note an expiry adds it to the audit log.
WITH expired AS (
  UPDATE hookonce_rotations SET error = NULL, expired_at = now()
   WHERE endpoint = $endpoint AND rotation = $rotation AND expired_at IS NULL
  RETURNING endpoint
)
INSERT INTO hookonce_actions (who, command, changed, note)
SELECT 'hookonce', 'rotate ' || endpoint, 1, 'the old secret has expired' FROM expired

-- name: rotation_note_error
UPDATE hookonce_rotations SET error = $error, expired_at = NULL WHERE endpoint = $endpoint AND rotation = $rotation
