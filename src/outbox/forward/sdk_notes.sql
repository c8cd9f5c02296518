-- import: outbox/sink/route.sql

-- name: sdk_notes_stored
SELECT name, library, confirmed, to_jsonb(s) ->> 'route' FROM hookonce_sinks AS s WHERE strpos(name, '/') = 0

-- name: sdk_notes_library
INSERT INTO hookonce_sinks AS s (name, library, confirmed) SELECT $sink, $library, true WHERE
-- include: same_route
ON CONFLICT (name) DO UPDATE SET library = $library, confirmed = true WHERE s.library IS DISTINCT FROM $library OR NOT s.confirmed

-- name: sdk_notes_confirmed
-- For a confirmation that names no library: a mark of hookonce_once, or a command's output.
INSERT INTO hookonce_sinks AS s (name, confirmed) SELECT $sink, true WHERE
-- include: same_route
ON CONFLICT (name) DO UPDATE SET confirmed = true WHERE NOT s.confirmed

-- name: sdk_notes_no_rollback
-- Opens the review of the sink, and describes the forward $message in it. A review that is open already is
-- neither changed nor locked.
INSERT INTO webhook_reviews (provider, endpoint, event_id, reason, detail)
SELECT 'sink', $sink, $sink, $reason,
       coalesce((SELECT jsonb_build_object('endpoint', source_endpoint, 'event_id', source_event_id, 'event_type', event_type)
                   FROM outbox WHERE id = $message), '{}')
 WHERE NOT EXISTS (SELECT FROM webhook_reviews
                    WHERE provider = 'sink' AND endpoint = $sink AND event_id = $sink AND reason = $reason AND resolved_at IS NULL) AND
-- include: same_route
ON CONFLICT (provider, endpoint, event_id, reason)
  DO UPDATE SET detail = excluded.detail, created_at = now(), resolved_at = NULL, note = NULL
