-- name: rejected_list
-- Samples of rejected requests, newest first. The columns are SAMPLE_* of rejected.h.
-- $1: an endpoint, or a section with its tenants; NULL: all. $2: a tstzrange, or NULL.
-- $3: the limit; 0: none. $4: the offset.
SELECT to_char(received_at AT TIME ZONE 'UTC', :iso_time_format),
       nullif(endpoint, ''), kind, address, request #>> '{headers,x-forwarded-for}',
       bytes, status, reason, skew_seconds, request ->> 'url',
       (SELECT coalesce(json_object_agg(key, value ORDER BY key), '{}') FROM jsonb_each_text(request -> 'headers')),
       (request -> 'omitted')::int, hint
  FROM hookonce_rejections
 WHERE :endpoint_filter AND ($2 IS NULL OR received_at <@ $2::tstzrange)
 ORDER BY received_at DESC, id LIMIT nullif($3, 0) OFFSET $4
