-- name: secret_test_take
-- Returns a row if the message may test the sink's route. Of all dispatchers, one may do so every ten seconds, until the
-- route accepts. A rejected message is never the next test too, so that it is sent however rarely a dispatcher runs.
INSERT INTO hookonce_secret_tests AS t (sink, rotation, message)
SELECT $sink, $rotation, $message
 WHERE NOT EXISTS (SELECT FROM hookonce_secret_tests -- spares most forwards the lock and the commit of a conflict
                    WHERE sink = $sink AND rotation = $rotation AND (accepted OR tried_at > now() - interval '10 seconds'))
ON CONFLICT (sink) DO UPDATE
   SET rotation = $rotation, message = $message, tried_at = now(), accepted = CASE WHEN t.rotation = $rotation THEN t.accepted END
 WHERE t.message <> $message AND (t.rotation <> $rotation OR t.tried_at <= now() - interval '10 seconds')
RETURNING true

-- name: secret_test_store
UPDATE hookonce_secret_tests SET accepted = accepted IS TRUE OR $accepted WHERE sink = $sink AND rotation = $rotation
