-- The state of sinks in hookonce_sinks. Each change returns one row for each sink that it changed.

-- name: sink_state_list
-- Lists the held sinks, with the HOLD_ columns of state.c.
SELECT name, paused_at IS NOT NULL, gone,
       floor(extract(epoch FROM coalesce(paused_at, failed_at, now()))),
       floor(extract(epoch FROM now())),
       extract(epoch FROM throttled_until - now())::bigint + 1,
       CASE WHEN paused_at IS NULL THEN error ELSE pause_note END
  FROM hookonce_sinks
 WHERE paused_at IS NOT NULL OR gone OR throttled_until > now()
 ORDER BY name

-- name: sink_state_fail
-- Throttles the sink $1 for $4 seconds or, if $4 is 0, marks it as gone. $2 is the error and $3 the message id.
INSERT INTO hookonce_sinks AS s (name, error, message, gone, throttled_until, failed_at)
VALUES ($1, $2, $3, $4 = 0, now() + make_interval(secs => nullif($4, 0)), now())
ON CONFLICT (name) DO UPDATE
  SET error = $2, message = $3, gone = excluded.gone,
      throttled_until = CASE WHEN $4 > 0 THEN greatest(s.throttled_until, excluded.throttled_until) END,
      failed_at = now()
  WHERE NOT s.gone
RETURNING 1

-- name: sink_state_pause
-- Pauses the sink $1 with the note $2, unless it is paused already.
INSERT INTO hookonce_sinks AS s (name, paused_at, pause_note)
VALUES ($1, now(), $2)
ON CONFLICT (name) DO UPDATE SET paused_at = now(), pause_note = $2
  WHERE s.paused_at IS NULL
RETURNING 1

-- name: sink_state_resume
-- Resumes the sink $1 and its tenants, with the note $2. Only the pause of $1 itself is ended.
UPDATE hookonce_sinks
   SET gone = false, throttled_until = NULL, error = NULL, message = NULL,
       paused_at = CASE WHEN name <> $1 THEN paused_at END,
       pause_note = CASE WHEN name <> $1 THEN pause_note END, resume_note = $2
 WHERE $1 IN (name, split_part(name, '/', 1)) AND (gone OR throttled_until > now())
    OR name = $1 AND paused_at IS NOT NULL
RETURNING 1
