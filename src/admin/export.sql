-- The cursor of export.c and its optional parts. $1 to $7 are the filters of sql_parts.sql, with $5 limited to one
-- period. $8 is the word to search for, and $9 and $10 are its patterns if it is an e-mail address.

-- name: export_cursor
-- OFFSET 0 sorts the events before their payloads are joined, so that no payload is sorted.
DECLARE hookonce_export NO SCROLL CURSOR FOR
:with_search
:select_columns
  FROM (SELECT * FROM hookonce_receipts WHERE :event_filter AND :word_filter
         ORDER BY received_at, event_id, endpoint, provider OFFSET 0) AS e
       :join_payloads
 ORDER BY received_at, event_id, endpoint, provider

-- name: export_search
-- Defines "keys": the period's events whose id begins with the word, or that contain it. To avoid comparing every
-- id, it first looks into the primary key for any id with that prefix, as the first step of search_found does.
WITH search AS NOT MATERIALIZED (
  SELECT $8::text AS word, $9::text AS anywhere, $10::text AS delimited, NULL::int AS most,
         $5::tstzrange AS times, false AS whole_index
), :search_hits, keys AS MATERIALIZED (
  SELECT provider, endpoint, event_id FROM webhook_inbox
   WHERE starts_with(event_id, $8) AND :period_filter
     AND EXISTS (SELECT FROM :stored_endpoints AS p, LATERAL (
                   SELECT event_id AS next FROM webhook_inbox
                    WHERE (provider, endpoint) = (p.provider, p.endpoint) AND event_id >= $8
                    ORDER BY event_id LIMIT 9) AS near
                  WHERE starts_with(lower(next), lower($8)))
  UNION ALL
  SELECT k.* FROM hits, unnest(providers, endpoints, ids) AS k
)

-- name: export_word_filter
-- The event is among those keys. EXISTS lets PostgreSQL skip a period that has none.
(EXISTS (TABLE keys) AND (:event_key IN (SELECT unnest((SELECT ARRAY(SELECT :event_key FROM keys))))) IS TRUE)

-- name: export_payloads
CROSS JOIN LATERAL (SELECT payload, raw_body FROM webhook_inbox
                     WHERE (provider, endpoint, event_id) = (e.provider, e.endpoint, e.event_id) OFFSET 0) AS body
