-- name: delays_activity
-- What $sink is doing, going by its queue and the $most messages just ahead of its first pending one:
--   sends, retries  an attempt is running; a retry is. A killed attempt runs until its turn ends
--   progresses      it has accepted a message in the last $seconds
--   fails           a retry is due within that time of now, as it is after a recent failure
--   awaits_retry    the first pending message shares an id with a retry that is due, but yields or pauses (outbox/queue/turns.h)
--   has_lasted      it was also being called just before that time, or the messages cannot tell
-- The monitor's role runs this, and may not read hookonce_attempts.
WITH running AS (
  SELECT last_error, first_sent_at FROM hookonce_queue
   WHERE (sink, state) = ($sink, 'sending') AND available_at > now()
), ahead AS (
  -- published_at is null while another sink lacks the message.
  SELECT $sink = ANY (delivered_to) AS accepted, published_at FROM outbox WHERE id < $first_pending ORDER BY id DESC LIMIT $most
)
SELECT EXISTS (TABLE running) AS sends, EXISTS (SELECT FROM running WHERE last_error IS NOT NULL) AS retries,
       EXISTS (SELECT FROM ahead WHERE accepted AND published_at > recent) AS progresses,
       EXISTS (SELECT FROM hookonce_queue
                WHERE (sink, state) = ($sink, 'retrying') AND available_at BETWEEN recent AND now() + period) AS fails,
       EXISTS (SELECT FROM hookonce_queue AS first, hookonce_queue AS failed
                WHERE (first.message_id, first.sink) = ($first_pending, $sink)
                  AND (failed.sink, failed.state, failed.tenant) = ($sink, 'retrying', first.tenant) AND failed.available_at <= now()
                  AND array_remove(failed.related, 0::bigint) && first.related
                  AND EXISTS (SELECT FROM hookonce_sinks
                               WHERE name IN ($sink, $sink || '/' || first.tenant) AND retries_yield_until > now())) AS awaits_retry,
       EXISTS (SELECT FROM running WHERE last_error IS NULL AND first_sent_at <= recent)
       OR EXISTS (SELECT FROM ahead WHERE accepted AND (published_at BETWEEN earlier AND recent) IS NOT FALSE)
       OR (SELECT count(*) = $most AND (min(published_at) FILTER (WHERE accepted) > recent) IS TRUE FROM ahead) AS has_lasted
  FROM make_interval(secs => $seconds) AS period, LATERAL (
         SELECT now() - period, now() - period - greatest(period, $timeout_ms * interval '1 millisecond')) AS times (recent, earlier)
