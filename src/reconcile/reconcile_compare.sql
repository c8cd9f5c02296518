-- Finds the missing events, and whether each is wanted: $1 [{"n", "id", "type"}], $2 provider, $3
-- endpoint, $4 a type with * or null, $5 whether events without a handler count, $6 the types with
-- a handler in C. A receipt at any endpoint counts, so that no event is applied again after a
-- section of the configuration got another name; but not a receipt that another endpoint ignored
-- for the account or mode, nor one at the endpoints $7. Tenants choose their own ids, so a tenant's
-- receipts count only for itself, and no others count for it.
WITH RECURSIVE walk AS (
  SELECT min(endpoint) AS name FROM webhook_inbox WHERE provider = $2
  UNION ALL
  SELECT (SELECT min(endpoint) FROM webhook_inbox WHERE provider = $2 AND endpoint > name)
    FROM walk WHERE name IS NOT NULL AND strpos($3, '/') = 0
), endpoints AS (
  SELECT name FROM walk WHERE strpos(name || $3, '/') = 0 UNION SELECT $3
)
SELECT e.n,
       $5 OR $4 IS NOT NULL OR e.type = ANY (string_to_array($6, ' '))
          OR EXISTS (SELECT FROM webhook_handlers AS h
                      WHERE h.provider = $2
                        AND (h.event_type = e.type
                             OR right(h.event_type, 1) = '*'
                                AND starts_with(e.type, left(h.event_type, -1))))
  FROM jsonb_to_recordset($1) AS e(n integer, id text, type text)
 WHERE ($4::text IS NULL OR starts_with(e.type, rtrim($4, '*'))
        AND (right($4, 1) = '*' OR e.type = $4))
   AND NOT EXISTS (SELECT FROM webhook_inbox AS w
                    WHERE w.provider = $2 AND w.event_id = e.id
                      AND w.endpoint = ANY (ARRAY(SELECT name FROM endpoints))
                      AND w.endpoint <> ALL (string_to_array($7, ' '))
                      AND (w.endpoint = $3 OR w.last_error IS NULL
                           OR w.last_error NOT IN ('not for this endpoint: livemode',
                                                   'not for this endpoint: account')))
