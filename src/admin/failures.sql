-- name: failures_list
-- with: $endpoint
-- Verified events that failed or were misrouted, and have no receipt, oldest first. The columns are FAILURE_*
-- of failures.h.
-- $endpoint: an endpoint, or a section with its tenants; NULL: all, as for $event_id.
-- A $limit of 0 means none.
SELECT to_char(first_at AT TIME ZONE 'UTC', :iso_time_format),
       to_char(last_at AT TIME ZONE 'UTC', :iso_time_format),
       provider, endpoint, event_id, event_type, 'not stored', deliveries,
       CASE reason WHEN 'no_such_endpoint' THEN concat_ws(': ', reason, last_error) ELSE coalesce(last_error, reason) END
  FROM :open_failures AS f
 WHERE :endpoint_filter AND ($event_id IS NULL OR event_id = $event_id)
 ORDER BY first_at, event_id LIMIT nullif($limit, 0) OFFSET $offset
