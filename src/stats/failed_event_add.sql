-- Counts failed deliveries of an event: $1 provider, $2 endpoint, $3 id, $4 type, $5 reason, $6 error,
-- $7 and $8 seconds since the first and the last, $9 how many, $10 whether a new row has room.
-- A skipped event stays skipped; a resolved overflow row starts again. Returns whether the row is new.
INSERT INTO webhook_failures AS f
       (provider, endpoint, event_id, event_type, reason, last_error, first_at, last_at, deliveries)
SELECT $1, CASE WHEN fits THEN $2 ELSE split_part($2, '/', 1) END,
       CASE WHEN fits THEN $3 ELSE 'hookonce.overflow' END, CASE WHEN fits THEN $4 ELSE 'unknown' END,
       $5, nullif($6, ''), now() - make_interval(secs => greatest($7, 0)),
       now() - make_interval(secs => greatest($8, 0)), $9
  FROM (SELECT $10 OR EXISTS (SELECT FROM webhook_failures
                               WHERE (provider, endpoint, event_id) = ($1, $2, $3))) AS room (fits)
    ON CONFLICT (event_id, endpoint, provider) DO UPDATE
   SET reason = excluded.reason, last_error = excluded.last_error,
       first_at = least(CASE WHEN f.resolved_at IS NULL THEN f.first_at END, excluded.first_at),
       last_at = greatest(f.last_at, excluded.last_at),
       deliveries = CASE WHEN f.resolved_at IS NULL THEN f.deliveries ELSE 0 END + excluded.deliveries,
       resolved_at = CASE WHEN f.event_id <> 'hookonce.overflow' THEN f.resolved_at END
RETURNING deliveries = $9
