-- Lists the keys of due receipts, oldest first: $1 most attempts, $2 how many, $3 the Unix time to
-- start from, or null. The first row also has the next scan's start, which allows for deliveries
-- that have yet to commit. Its key is null if nothing is due.
SELECT key, floor(extract(epoch FROM
         greatest('epoch', least(available_at, now() - interval '5 seconds'))))::bigint
  FROM (SELECT) AS always LEFT JOIN (
       SELECT json_build_array(provider, endpoint, event_id) AS key, available_at
         FROM webhook_inbox
        WHERE processed_at IS NULL AND attempts < $1 AND available_at <= now()
          AND available_at >= coalesce(to_timestamp($3), '-infinity')
        ORDER BY available_at LIMIT $2) AS due ON true
 ORDER BY available_at
