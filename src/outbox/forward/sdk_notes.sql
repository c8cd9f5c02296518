-- name: sdk_notes_library
-- Stores the library $2 of the sink $1.
INSERT INTO hookonce_sinks AS s (name, library, confirmed) VALUES ($1, $2, true)
ON CONFLICT (name) DO UPDATE SET library = $2, confirmed = true WHERE s.library IS DISTINCT FROM $2 OR NOT s.confirmed

-- name: sdk_notes_confirmed
-- For a confirmation that names no library: a mark of hookonce_once, or a command's output.
INSERT INTO hookonce_sinks AS s (name, confirmed) VALUES ($1, true)
ON CONFLICT (name) DO UPDATE SET confirmed = true WHERE NOT s.confirmed

-- name: sdk_notes_no_rollback
-- Opens the review of the sink $1 with the reason $2, and describes the forward $3 in it. A review that is open
-- already is neither changed nor locked.
INSERT INTO webhook_reviews (provider, endpoint, event_id, reason, detail)
SELECT 'sink', $1, $1, $2,
       coalesce((SELECT jsonb_build_object('endpoint', source_endpoint, 'event_id', source_event_id, 'event_type', event_type)
                   FROM outbox WHERE id = $3), '{}')
 WHERE NOT EXISTS (SELECT FROM webhook_reviews
                    WHERE provider = 'sink' AND endpoint = $1 AND event_id = $1 AND reason = $2 AND resolved_at IS NULL)
ON CONFLICT (provider, endpoint, event_id, reason)
  DO UPDATE SET detail = excluded.detail, created_at = now(), resolved_at = NULL, note = NULL
