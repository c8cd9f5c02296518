-- name: waits_of_event
-- What is ahead of each forward of an event that is due or blocked, unless a pause holds it. Returns the columns of waits.c.
-- Each look-up reads at most $most deliveries.

-- 1. Which forwards wait?
WITH waiting AS MATERIALIZED (
  SELECT q.* FROM hookonce_forwards AS d, LATERAL (
           SELECT message_id, sink, tenant, state, attempts, available_at, related, order_key, ordered_at
             FROM hookonce_queue WHERE message_id = d.id OFFSET 0) AS q
   WHERE (d.provider, d.endpoint, d.event_id) = ($provider, $endpoint, $event_id)
     AND (q.state = 'blocked' OR q.state IN ('new', 'pending', 'retrying') AND q.available_at <= now())
     AND NOT EXISTS (SELECT FROM :delivery_hold AS hold)

-- 2. How many precede each one under its order? Those are the head, and the earlier ones in line.
), ordered AS (
  SELECT * FROM waiting AS q, LATERAL (
    SELECT count(*) FROM (
      SELECT FROM hookonce_queue
       WHERE order_key = q.order_key AND state NOT IN ('new', 'blocked', 'dead', 'withheld') AND message_id <> q.message_id
      UNION ALL
      (SELECT FROM hookonce_queue
        WHERE order_key = q.order_key AND state IN ('new', 'blocked', 'dead', 'withheld')
          AND (ordered_at, message_id) < (q.ordered_at, q.message_id) ORDER BY ordered_at, message_id LIMIT $most)) AS earlier
  ) AS aggregate (in_order)

-- 3. How many of its tenant are being sent, are due before it, or have just failed and hold it back? Due retries precede an
--    untried delivery, although they may yield to it.
), queued AS (
  SELECT * FROM ordered AS q, LATERAL (
    SELECT count(*), count(*) FILTER (WHERE (related && q.related) IS NOT FALSE),
           bool_or(state = 'retrying' AND q.state <> 'retrying' AND array_remove(related, 0::bigint) && q.related) FROM (
      SELECT others.* FROM unnest('{sending,retrying,pending}'::text[]) AS of_state, LATERAL (
        SELECT state, related FROM hookonce_queue
         WHERE state IN ('pending', 'sending', 'retrying') AND (sink, state, tenant) = (q.sink, of_state, q.tenant)
           AND (available_at, message_id) < (CASE WHEN of_state = 'sending' THEN 'infinity'
                                                  WHEN of_state = 'retrying' AND q.state <> 'retrying' THEN now()
                                                  ELSE q.available_at END, q.message_id)
         ORDER BY available_at, message_id LIMIT $most) AS others
      UNION ALL
      SELECT state, related FROM hookonce_queue
       WHERE state = 'retrying' AND related IS NOT NULL AND (sink, tenant) = (q.sink, q.tenant) AND holds_until > now()
         AND available_at > now() AND q.state <> 'retrying' AND array_remove(related, 0::bigint) && q.related) AS before
  ) AS queue (ahead, in_line, behind_failure)
)

-- 4. Add the earlier ones that an order still blocks, and what is known about the route. A first retry seldom pauses,
--    so that is assumed only if nothing else holds it.
SELECT q.sink, q.tenant <> '', in_order, ahead, in_line, behind_failure, 0 = ANY (q.related),
       (SELECT count(*) FROM (SELECT sink, tenant, state FROM hookonce_queue
                               WHERE message_id < q.message_id ORDER BY message_id DESC LIMIT $most) AS earlier
         WHERE (sink, tenant) = (q.sink, q.tenant) AND state IN ('new', 'blocked')),
       q.state = 'retrying' AND (q.attempts > 1 OR ahead = 0),
       ceil(extract(epoch FROM s.retries_yield_until - now()))::bigint,
       (SELECT ceil(extract(epoch FROM retries_yield_until - now()))::bigint FROM hookonce_sinks WHERE name = q.sink || '/' || q.tenant),
       s.confirmed, s.succeeded_plainly
  FROM queued AS q LEFT JOIN hookonce_sinks AS s ON s.name = q.sink
 ORDER BY q.sink
