-- chosen: selected_rows requested_ids

-- name: selection_summary
-- Describes the rows that an action would change: their number, keys and fingerprint, and the requested ids that
-- are not among them. selection_load supplies :selected_rows, the action's query, and :requested_ids, the
-- parameter that follows those of the query.
WITH selected (key, id) AS (:selected_rows)
SELECT count(*), coalesce(array_agg(key), '{}'), :key_fingerprint,
       (SELECT string_agg(id, ', ')
          FROM (SELECT unnest(string_to_array(:requested_ids, E'\n')) AS id
                EXCEPT SELECT id FROM selected ORDER BY 1 LIMIT 20) AS missing)
  FROM selected
