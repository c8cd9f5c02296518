-- The cursor of export.c and its optional parts. The filters are limited to one period. $anywhere and $delimited are
-- the patterns of the word to search for, if it is an e-mail address.

-- import: admin/sql_parts.sql
-- set: export filters $word $anywhere $delimited

-- chosen: with_search select_columns word_filter failure_hint join_payloads

-- name: export_cursor
-- with: export
-- The steps are those of events.sql, for a whole period. OFFSET 0 sorts the receipts before anything is looked up for
-- them, so that no payload is sorted.
DECLARE hookonce_export NO SCROLL CURSOR FOR
:candidates
:with_search
:select_columns
  FROM (SELECT e.*
          FROM (SELECT * FROM candidates WHERE :event_scope AND :word_filter AND :failure_hint
                 ORDER BY received_at, event_id, endpoint, provider OFFSET 0) AS w,
               LATERAL :event_of_receipt AS e
         WHERE :events_matching) AS e
       :join_payloads
 ORDER BY received_at, event_id, endpoint, provider

-- name: export_search
-- with: export
-- Defines "keys": the period's events whose id begins with the word, or that contain it. To avoid comparing every
-- id, it first looks into the primary key for any id with that prefix, as step 2 of search.sql does.
, search AS NOT MATERIALIZED (
  SELECT $word::text AS word, $anywhere::text AS anywhere, $delimited::text AS delimited, NULL::int AS most,
         $period::tstzrange AS times, false AS whole_index
), :search_hits, keys AS MATERIALIZED (
  SELECT provider, endpoint, event_id FROM webhook_inbox
   WHERE starts_with(event_id, $word) AND :period_filter
     AND EXISTS (SELECT FROM :stored_endpoints AS p, :search_prefixes AS prefixes, LATERAL (
                   SELECT event_id AS next FROM webhook_inbox
                    WHERE (provider, endpoint) = (p.provider, p.endpoint) AND event_id >= prefix
                    ORDER BY event_id LIMIT 9) AS near
                  WHERE starts_with(lower(next), lower($word)))
  UNION ALL
  SELECT k.* FROM hits, unnest(providers, endpoints, ids) AS k
)

-- name: export_word_filter
-- The event is among those keys. EXISTS lets PostgreSQL skip a period that has none.
(EXISTS (TABLE keys) AND (:event_key IN (SELECT unnest((SELECT ARRAY(SELECT :event_key FROM keys))))) IS TRUE)

-- name: export_payloads
CROSS JOIN LATERAL (SELECT payload, raw_body FROM webhook_inbox
                     WHERE (provider, endpoint, event_id) = (e.provider, e.endpoint, e.event_id) OFFSET 0) AS body

-- name: export_period_end
-- with: filters
-- The end of the period that has this many further $receipts; 0 if fewer are left. The subquery hides that number from
-- PostgreSQL, which would sort all remaining receipts for every period if it expected fewer of them.
SELECT coalesce(max(extract(epoch FROM greatest(received_at, 'epoch')) * 1000000)::bigint + 1, 0)
  FROM (SELECT received_at FROM webhook_inbox
         WHERE received_at < '9999-01-01' AND :period_filter
         ORDER BY received_at OFFSET (SELECT $receipts::bigint) LIMIT 1) AS last
