-- import: admin/sql_parts.sql

-- name: events_search
-- with: filters
-- Returns the keys $found, together with those of the period's events whose id begins with the $word, or that contain it.
-- $anywhere and $delimited are the word's patterns if it is an e-mail address. $customers are those whose address it is;
-- they are returned too, for the next period. To avoid comparing every id, the statement first looks into the primary key
-- for any id with that prefix, as step 2 of search.sql does.
WITH search AS NOT MATERIALIZED (
  SELECT $word::text AS word, $anywhere::text AS anywhere, $delimited::text AS delimited,
         nullif($customers, '{}')::text[] AS customers, $subjects_only::boolean AS subjects_only,
         NULL::int AS most, $period::tstzrange AS times, false AS whole_index
), :search_hits, keys AS MATERIALIZED (
  SELECT provider, endpoint, event_id FROM webhook_inbox
   WHERE starts_with(event_id, $word) AND :period_filter
     AND EXISTS (SELECT FROM :stored_endpoints AS p, :search_prefixes AS prefixes, LATERAL (
                   SELECT event_id AS next FROM webhook_inbox
                    WHERE (provider, endpoint) = (p.provider, p.endpoint) AND event_id >= prefixes.prefix
                    ORDER BY event_id LIMIT 9) AS near
                  WHERE starts_with(lower(next), lower($word)))
  UNION ALL
  SELECT k.* FROM hits, unnest(providers, endpoints, ids) AS k
)
SELECT ARRAY(SELECT :event_key FROM keys UNION SELECT unnest($found::text[])), coalesce($customers, '{}')

-- name: events_near_types
-- with: filters
-- Finds the mistakes in $type, among the types of the newest receipts. Returns each pattern that matches none of them, but is
-- a part of one; that type; and a pattern that matches it.
WITH types AS MATERIALIZED (
  SELECT DISTINCT event_type FROM (SELECT event_type FROM webhook_inbox ORDER BY received_at DESC LIMIT :recent_limit) AS newest
)
SELECT given, near.*
  FROM regexp_split_to_table(btrim($type), ' *, *') AS given, LATERAL (
       SELECT event_type, left(event_type, part_end) || CASE WHEN part_end = length(event_type) THEN ''
                                                             WHEN substr(event_type, part_end + 1, 1) = '.' THEN '.*' ELSE '*' END
         FROM types, strpos(lower(event_type), lower(given)) AS part_start, LATERAL (SELECT part_start + length(given) - 1) AS e (part_end)
        WHERE part_start > 0 ORDER BY part_start, event_type LIMIT 1) AS near
 WHERE given <> '' AND given NOT IN (TABLE types)
