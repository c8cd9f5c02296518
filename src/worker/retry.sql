-- name: retry_recall
-- Returns why the receipt was last parked, and whether a handler has failed on it.
-- A skip overwrites the receipt's error, but not its review's. An event without a handler can fail too, with an error
-- of the connection, the transaction or the server, so those classes of SQLSTATE count only for a dead letter.
SELECT CASE WHEN starts_with(last_error, 'parked: ') THEN last_error ELSE parked END,
       NOT starts_with(last_error, 'given up')
       AND (dead_lettered OR starts_with(last_error, 'parked: ')
            OR last_error ~ '^(?!08|25|40|53|55|57|58)[0-9A-Z]{5} ')
  FROM webhook_inbox, LATERAL (
       SELECT min(detail ->> 'error') FILTER (WHERE reason = 'parked'), count(*) > 0 FROM webhook_reviews
        WHERE (provider, endpoint, event_id) = ($provider, $endpoint, $event_id)
          AND reason IN ('parked', 'attempts_exhausted')) AS reviews (parked, dead_lettered)
 WHERE (provider, endpoint, event_id) = ($provider, $endpoint, $event_id)
