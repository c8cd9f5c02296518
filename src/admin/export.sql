-- The cursor of export.c and its optional parts. The filters are limited to one period.

-- import: admin/sql_parts.sql
-- import: admin/events_change.sql

-- chosen: select_columns failure_hint join_payloads join_fields

-- name: export_cursor
-- with: filters
-- The steps are those of events.sql, for a whole period. OFFSET 0 sorts the receipts before anything is looked up for
-- them, so that no payload is sorted.
DECLARE hookonce_export NO SCROLL CURSOR FOR
:candidates
:select_columns
  FROM (SELECT e.*
          FROM (SELECT * FROM candidates WHERE :event_scope AND :failure_hint AND :on_listed_endpoint
                 ORDER BY received_at, event_id, endpoint, provider OFFSET 0) AS w,
               LATERAL :event_of_receipt AS e
         WHERE :events_matching) AS e
       :join_payloads
       :join_fields
 ORDER BY received_at, event_id, endpoint, provider

-- name: export_unknown_ids
-- with: filters
-- The first few of the ids that no stored event has; null if there is none.
SELECT string_agg(id, ', ' ORDER BY id)
  FROM (SELECT unnest(string_to_array($ids, E'\n')) AS id
        EXCEPT
        SELECT event_id FROM webhook_inbox WHERE :event_scope
        ORDER BY id LIMIT 10) AS unknown

-- name: export_payloads
CROSS JOIN LATERAL (SELECT payload, raw_body, request, purged_digest FROM webhook_inbox
                     WHERE (provider, endpoint, event_id) = (e.provider, e.endpoint, e.event_id) OFFSET 0) AS body

-- name: export_may_read_payloads
SELECT has_column_privilege('webhook_inbox', 'payload', 'SELECT')::int

-- name: export_fields
LEFT JOIN LATERAL :fields_of_event AS fields ON true

-- name: export_fields_unknown
CROSS JOIN (SELECT NULL::text, NULL::text, NULL::numeric, NULL::text) AS fields (customer, object, amount, currency)

-- name: export_period_end
-- with: filters
-- The end of the period that has this many further $receipts; 0 if fewer are left. The subquery hides that number from
-- PostgreSQL, which would sort all remaining receipts for every period if it expected fewer of them.
SELECT coalesce(max(extract(epoch FROM greatest(received_at, 'epoch')) * 1000000)::bigint + 1, 0)
  FROM (SELECT received_at FROM webhook_inbox
         WHERE received_at < '9999-01-01' AND :period_filter
         ORDER BY received_at OFFSET (SELECT $receipts::bigint) LIMIT 1) AS last
