-- Lists the keys of due receipts, oldest first. $since: the Unix time to start from, or null.
-- The first row also has the next scan's start, which allows for requests
-- that have yet to commit. Its key is null if nothing is due.
SELECT key, floor(extract(epoch FROM
         greatest('epoch', least(available_at, now() - interval '5 seconds'))))::bigint
  FROM (SELECT) AS always LEFT JOIN (
       SELECT json_build_array(provider, endpoint, event_id) AS key, available_at
         FROM webhook_inbox
        WHERE processed_at IS NULL AND attempts < $max_attempts AND available_at <= now()
          AND available_at >= coalesce(to_timestamp($since), '-infinity')
        ORDER BY available_at LIMIT $limit) AS due ON true
 ORDER BY available_at
