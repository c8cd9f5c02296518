-- name: delays_activity
-- What $sink is doing: whether an attempt is running, whether one is a retry, and whether it has accepted any of the
-- messages just ahead of its first pending one in the last $seconds. A killed attempt runs until its turn ends.
SELECT count(*) > 0, count(last_error) > 0,
       EXISTS (SELECT FROM (SELECT delivered_to, published_at FROM outbox WHERE id < $first_pending ORDER BY id DESC LIMIT 100) AS ahead
                WHERE $sink = ANY (delivered_to) AND published_at > now() - make_interval(secs => $seconds))
  FROM hookonce_queue
 WHERE (sink, state) = ($sink, 'sending') AND least(available_at, turn_ends_at) > now()
