-- name: rejected_list
-- with: $endpoint
-- Samples of rejected requests, newest first. The columns are SAMPLE_* of rejected.h.
-- $endpoint: an endpoint, or a section with its tenants; NULL: all. $period: a tstzrange, or NULL.
-- A $limit of 0 means none.
SELECT to_char(received_at AT TIME ZONE 'UTC', :iso_time_format),
       nullif(endpoint, ''), kind, address, request #>> '{headers,x-forwarded-for}',
       bytes, status, reason, skew_seconds, request ->> 'url',
       (SELECT coalesce(json_object_agg(key, value ORDER BY key), '{}') FROM jsonb_each_text(request -> 'headers')),
       (request -> 'omitted')::int, hint
  FROM hookonce_rejections
 WHERE :endpoint_filter AND ($period IS NULL OR received_at <@ $period::tstzrange)
 ORDER BY received_at DESC, id LIMIT nullif($limit, 0) OFFSET $offset
