-- name: bindings_list
-- Lists the handlers of each endpoint. A binding replaces the handler in C for the same event type.
-- $known: {"endpoints": [{"name", "provider", "builtin_handlers"}], "in_c": [{"provider", "event_type"}]}.
-- $endpoint: an endpoint, or null for all.
WITH endpoints AS (
  SELECT * FROM jsonb_to_recordset($known -> 'endpoints') AS e (name text, provider text, builtin_handlers boolean)
), in_c AS (
  SELECT * FROM jsonb_to_recordset($known -> 'in_c') AS c (provider text, event_type text)
), bound AS (
  -- A binding stores its function's name. "function" is null if no function has that name any more.
  SELECT provider, event_type, handler AS name, to_regprocedure(handler) AS function,
         webhook_renamed(known_as) AS renamed, shared_transaction
    FROM webhook_handlers
), handlers AS (
  SELECT provider, event_type, 'SQL' AS kind, coalesce(function::text, renamed::text, name) AS name,
         CASE WHEN function IS NOT NULL THEN 'in force' WHEN renamed IS NOT NULL THEN 'renamed' ELSE 'dropped' END AS state,
         CASE WHEN shared_transaction THEN 'shared' ELSE 'own' END AS transaction
    FROM bound
  UNION ALL
  SELECT provider, event_type, 'C', NULL, CASE WHEN b.name IS NULL THEN 'in force' ELSE 'replaced' END, 'shared'
    FROM in_c LEFT JOIN bound AS b USING (provider, event_type)
)
SELECT e.name, coalesce(e.provider, h.provider), h.event_type, h.kind, h.name,
       CASE WHEN e.name IS NULL AND EXISTS (SELECT FROM endpoints) THEN 'unused'
            WHEN h.kind IS NULL THEN 'none bound' ELSE h.state END,
       h.transaction
  FROM endpoints AS e FULL JOIN handlers AS h ON h.provider = e.provider AND (h.kind = 'SQL' OR e.builtin_handlers)
 WHERE $endpoint::text IS NULL OR e.name = split_part($endpoint, '/', 1)
 ORDER BY e.name, 2, h.event_type, h.kind
