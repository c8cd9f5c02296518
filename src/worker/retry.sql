-- import: inbox/receipt_codes.sql

-- name: retry_recall
-- Returns why the receipt was last parked, whether a handler has failed on it, and whether it is an unreadable event
-- that was left to a route (inbox/statement.c).
-- An event without a handler can fail too, with an error of the connection, the transaction or the server, so those
-- classes of SQLSTATE count only for a dead letter.
SELECT park_reason,
       NOT
       -- include: has_skip_code
       AND (park_reason IS NOT NULL OR last_error ~ '^(?!08|25|40|53|55|57|58)[0-9A-Z]{5} '
            OR EXISTS (SELECT FROM webhook_reviews
                        WHERE (provider, endpoint, event_id, reason) = ($provider, $endpoint, $event_id, 'attempts_exhausted'))),
       request ? 'left_to_route'
  FROM webhook_inbox
 WHERE (provider, endpoint, event_id) = ($provider, $endpoint, $event_id)
