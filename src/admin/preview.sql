-- import: admin/sql_parts.sql

-- name: preview_stored
-- with: filters
-- The receipts of the event $ids at the endpoint, or at any if $endpoint is null. An event of which any part has succeeded
-- is previewed as a replay, even if a skipped forward makes it ignored.
SELECT provider, endpoint, event_id, event_type, payload, processed_at IS NULL AS unprocessed,
       request -> 'builtin_handlers' IS NULL AS built_in,
       outcome = 'ignored' AND (SELECT state = 'ignored' FROM :event_of_receipt AS e)
       AND NOT EXISTS (SELECT FROM hookonce_forwards AS f
                        WHERE (f.provider, f.endpoint, f.event_id, f.state) = (w.provider, w.endpoint, w.event_id, 'processed')) AS ignored
  FROM webhook_inbox AS w
 WHERE :event_scope AND event_id = $ids

-- name: preview_counts
-- Returns the session's counts of written and of deleted rows, by table.
SELECT jsonb_object_agg(relid, ARRAY[n_tup_ins + n_tup_upd + n_tup_del, n_tup_del]) FROM pg_stat_xact_user_tables

-- name: preview_written
-- Builds a query that reads what the open transaction wrote: for each table, at most 1000 new or changed rows, and
-- the number of deleted ones. The query accepts a range of xmin, because subtransactions have younger ids.
-- The session's counters may include earlier transactions; $earlier has those counts, from preview_counts.
SELECT string_agg(CASE
         WHEN NOT (has_table_privilege(relid, 'SELECT') AND has_schema_privilege(schemaname, 'USAGE'))
         THEN format('SELECT %L, %L, NULL::text', name, 'unreadable')
         ELSE format('(SELECT %L, %L, to_jsonb(t.*)::text FROM ONLY %s AS t '
                     'WHERE age(t.xmin) BETWEEN -1000000 AND 0 LIMIT 1000)',
                     name, 'written', name)
         END || CASE WHEN n_tup_del > 0
                     THEN format(' UNION ALL SELECT %L, %L, %L', name, 'deleted', n_tup_del)
                     ELSE '' END, ' UNION ALL ' ORDER BY name)
  FROM (SELECT relid, schemaname, relid::regclass::text AS name, n_tup_del - coalesce((earlier ->> 1)::bigint, 0) AS n_tup_del
          FROM pg_stat_xact_user_tables, jsonb_extract_path($earlier::jsonb, relid::text) AS earlier
         WHERE n_tup_ins + n_tup_upd + n_tup_del > coalesce((earlier ->> 0)::bigint, 0)
           AND relid NOT IN ('webhook_inbox'::regclass, 'hookonce_history'::regclass)) AS touched
