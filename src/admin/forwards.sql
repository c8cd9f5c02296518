-- The statements of forwards.c. $ids is an array of message ids.

-- name: forwards_resend
-- The members of struct forwards_resend.
SELECT count(mark), count(applied_at) - count(mark), count(*) FILTER (WHERE applied_at IS NULL AND state = 'processed')
  FROM hookonce_forwards, LATERAL (SELECT (SELECT true FROM hookonce_applied WHERE message = id)) AS m (mark)
 WHERE id = ANY ((SELECT $ids::bigint[])::bigint[])

-- name: forwards_risky
-- Counts the unmarked forwards that were first sent longer ago than their sink's window, or were dead-lettered as
-- unconfirmed, except the replays.
--   $windows lines "SINK SECONDS"
SELECT count(*)
  FROM :messages_with_state AS m
  LEFT JOIN (SELECT split_part(line, ' ', 1) AS sink, split_part(line, ' ', 2)::bigint AS seconds
               FROM unnest(string_to_array($windows, E'\n')) AS line WHERE line <> '') AS windows USING (sink)
 WHERE id = ANY ((SELECT $ids::bigint[])::bigint[]) AND id NOT IN (SELECT unnest((SELECT $replays::bigint[])))
   AND (first_sent_at <= now() - make_interval(secs => seconds)
        OR (SELECT true FROM webhook_reviews
             WHERE (provider, endpoint, event_id, reason) = ('outbox', sink, idempotency_key, 'message_may_be_there')
               AND resolved_at IS NULL))
   AND (SELECT true FROM hookonce_applied WHERE message = id) IS NULL
