-- The statements of rate.c, which run in one transaction.
--   $1 the sink   $2 the permits wanted
--   $3 the microseconds between two permits   $4 the microseconds by which a permit may be used early

-- name: sink_rate_add
INSERT INTO hookonce_rates (sink, next_at) VALUES ($1, now()) ON CONFLICT DO NOTHING

-- name: sink_rate_take
-- Returns the permits granted, the milliseconds until the next one, and whether more deliveries are due.
-- least() ends a wait that is left over from a lower rate, or from a clock that was set back.
WITH locked AS MATERIALIZED (
  SELECT next_at FROM hookonce_rates WHERE sink = $1 FOR NO KEY UPDATE
), first_permit AS MATERIALIZED (
  SELECT at, least(greatest(extract(epoch FROM next_at - at) * 1000000, 0), $3 + $4)::bigint AS in_us
    FROM (SELECT next_at, clock_timestamp() AS at FROM locked OFFSET 0) AS clock
), permits AS (
  SELECT at, granted, in_us + granted * $3 AS next_in_us
    FROM first_permit, least($2, ($4 - in_us + $3) / $3) AS granted
), taken AS (
  UPDATE hookonce_rates SET next_at = at + next_in_us * interval '1 microsecond' FROM permits WHERE sink = $1
)
SELECT granted, (greatest(next_in_us - $4, 0) + 999) / 1000,
       granted < $2 OR EXISTS (SELECT FROM hookonce_queue
                                WHERE sink = $1 AND NOT blocked AND isfinite(available_at) AND available_at <= now())
  FROM permits
