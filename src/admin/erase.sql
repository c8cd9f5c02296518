-- The statements of erase.c and erase_stores.c. The parts :store_* and :column_* are the members of the
-- struct erase_store and struct erase_column that a statement runs for.

-- The word's patterns (admin/word_pattern.h). The conditions that erase_stores.c supplies refer to them as parts.
-- $anywhere also matches the ids of the customers whose address the word is, if those ids are searched for.
-- set: erase_patterns $delimited $anywhere

-- chosen: store_table store_key store_endpoint store_unprocessed store_has_content store_source store_cells store_may_match
-- chosen: store_customer store_xmin column_name column_rewrite

-- name: erase_delimited
-- with: erase_patterns
$delimited

-- name: erase_anywhere
-- with: erase_patterns
$anywhere

-- name: erase_horizon
-- The server's start time, and the oldest transaction that is still running. Whatever a scan that begins now does not
-- see is written by that transaction or a newer one.
SELECT extract(epoch FROM pg_postmaster_start_time()), pg_snapshot_xmin(pg_current_snapshot())::xid

-- name: erase_key_hash
-- A part: a short stand-in for a row's key. A collision only makes a second scan read one more row.
hashtext(ROW(:store_key)::text)

-- name: erase_customer
-- The key of the customer whose event the row v is.
(SELECT :fields_customer_key FROM (SELECT v.provider, v.endpoint, v.event_type, v.payload) AS f)

-- name: erase_match
-- with: erase_patterns
-- Finds a word in one table, and decides what happens to each match.
--   $unprocessed  include unprocessed rows
--   $receipts     the selected receipts, as lines of JSON
--   $customers    the keys of the customers whose own address the word is; or null
--   $ambiguous    those of them who share the address at their endpoint, and whose other events are kept; or null
--   $id_delimited the pattern of the others' ids, without any that could mean something else; or null
--   $horizon      the result of erase_horizon before an earlier scan
--   $key_hashes   the rows in which that scan may have found the word
-- :store_xmin is the transaction that wrote the row v. If it is null, the earlier scan is not used.
-- Returns five kinds of row: matches (with endpoint and field), totals for each verdict, batches (with changes and
-- keys) in the order in which they are erased, the $key_hashes for a later scan (with only keys), and the verdicts that
-- each customer's records have (with the customer's position in $customers, from 0).
WITH RECURSIVE selected_keys AS (
  SELECT k.* FROM unnest(string_to_array($receipts, E'\n', '')::jsonb[]) AS batch,
                  jsonb_to_recordset(batch) AS k (provider text, endpoint text, event_id text)
), selected AS (
  -- Maps the key of each selected receipt to its endpoint.
  SELECT jsonb_object_agg(concat_ws(' ', provider, endpoint, event_id), endpoint) FROM selected_keys
), erased AS (
  -- The same, including receipts that were erased earlier: their messages may have been unsent at that time.
  SELECT jsonb_object_agg(name, endpoint)
    FROM (TABLE selected_keys
          UNION
          SELECT provider, endpoint, event_id FROM webhook_inbox WHERE erased_at IS NOT NULL) AS receipts,
         unnest(ARRAY[concat_ws(' ', provider, endpoint, event_id), 'webhook:' || event_id]) AS name
), candidates (key, key_hash, endpoint, unprocessed, has_content, source, customer, name, treatment, value) AS MATERIALIZED (
  -- A row for each column of each record that may contain the word, is the customer's, or derives from an erased receipt.
  -- A row that is unchanged since an earlier scan can contain the word only if it did then. Every UPDATE changes xmin.
  -- The inner SELECT hides the number of hashes, so that PostgreSQL puts them into a hash table however many they are.
  SELECT (SELECT to_jsonb(k.*) FROM (SELECT :store_key) AS k), :erase_key_hash, (:store_endpoint)::text,
         (:store_unprocessed)::boolean, (:store_has_content)::boolean, (:store_source)::text,
         CASE WHEN $customers IS NOT NULL THEN ($customers::text[])[array_position($customers::text[], (:store_customer)::text)] END,
         cells.*
    FROM :store_table AS v, LATERAL (VALUES :store_cells) AS cells
   WHERE cells.column3 IS NOT NULL
     AND CASE WHEN (:store_source) IS NOT NULL THEN true
              WHEN age(:store_xmin) > age($horizon::xid)
              THEN :erase_key_hash IN (SELECT unnest((SELECT string_to_array(ltrim($key_hashes), ' ')::int[])))
              WHEN $customers IS NOT NULL AND (:store_customer)::text = ANY ($customers::text[]) THEN true
              ELSE :store_may_match END
), nodes AS (
  -- Descends into the JSON members and elements that may contain the word, and notes their paths.
  SELECT key, coalesce(endpoint, source) AS endpoint, unprocessed, has_content,
         customer IS NOT NULL AND (customer = ANY ($ambiguous::text[])) IS NOT TRUE OR source IS NOT NULL AS is_own, name, treatment,
         -- A short number may be a quantity or an amount, unless it is in a member that is known to hold an id.
         -- A search matches it anywhere, which would be too much for an erasure.
         CASE WHEN $word !~ '^[0-9]{1,6}$' THEN true ELSE name = 'payload' AND $word = ANY (hookonce_words(value)) END AS is_id,
         nullif(name, 'payload') AS field, value
    FROM candidates
  UNION ALL
  SELECT key, endpoint, unprocessed, has_content, is_own, name, treatment, is_id,
         nullif(left(concat_ws('.', field, CASE WHEN member ~* $delimited THEN '*' ELSE translate(member, ',', '_') END), 120), ''), child
    FROM nodes, LATERAL (
           SELECT m.key, unnest(ARRAY[m.value, to_jsonb(m.key)])
             FROM jsonb_each(CASE jsonb_typeof(nodes.value) WHEN 'object' THEN nodes.value END) AS m
           UNION ALL
           SELECT NULL, jsonb_array_elements(CASE jsonb_typeof(nodes.value) WHEN 'array' THEN nodes.value END)
         ) AS children (member, child)
   WHERE child::text ~* $anywhere
), matches AS (
  -- A match is certain if the word is an e-mail address, an id in a text, or a whole value.
  SELECT key, endpoint, unprocessed, name, coalesce(field, name) AS field, name AS rewritten,
         CASE WHEN treatment = 'event_id' AND NOT (has_content AND ($is_address OR string = $word)) THEN 'key'
              WHEN treatment = 'message_key' AND NOT ($is_address AND string LIKE '%@%') THEN 'key'
              ELSE treatment END AS treatment,
         $is_address OR treatment = 'text' AND is_id
            OR string ~* ('^' || $anywhere || '$')
               AND (jsonb_typeof(value) = 'string' OR is_id OR field ~* '(customer|user)[._]?(id)?$') AS certain,
         NULL::text AS customer, NULL::text AS text_with_id
    FROM nodes, LATERAL (SELECT value #>> '{}') AS s (string)
   WHERE CASE WHEN jsonb_typeof(value) IN ('string', 'number') THEN string ~* $delimited END
  UNION ALL
  SELECT key, source, unprocessed, name, '(event)', name, treatment, true, NULL, NULL
    FROM candidates WHERE name = 'payload' AND has_content AND source IS NOT NULL
  UNION ALL
  SELECT key, endpoint, unprocessed, name,
         CASE WHEN customer = ANY ($ambiguous::text[])
              THEN '(customer ' || left(translate(customer::jsonb ->> 2, ',', '_'), 100) || ')' ELSE '(customer)' END,
         name, treatment, true, customer, NULL
    FROM candidates WHERE name = 'payload' AND customer IS NOT NULL
  UNION ALL
  -- The customer's id elsewhere. It is removed from texts, but never costs a record its content: that record may be about
  -- somebody else, such as a customer whom this one has referred.
  SELECT key, endpoint, unprocessed, name, coalesce(field, name), 'id:' || name,
         CASE WHEN treatment = 'text' OR treatment = 'label' AND is_own THEN 'text'
              WHEN treatment IN ('content', 'label') THEN 'mention'
              ELSE 'key' END, true, NULL, value #>> '{}'
    FROM nodes
   WHERE NOT (treatment = 'content' AND is_own)
     AND CASE WHEN jsonb_typeof(value) = 'string' THEN value #>> '{}' ~* $id_delimited END
), classified AS (
  -- The numbers are those of enum erase_verdict.
  SELECT *, CASE WHEN treatment = 'key' THEN 6
                 WHEN treatment = 'mention' THEN 7
                 WHEN customer = ANY ($ambiguous::text[]) AND named IS NOT TRUE THEN 8
                 WHEN (certain OR named) IS NOT TRUE THEN 4
                 WHEN NOT starts_with(coalesce(endpoint, '') || '/', $endpoint || '/') THEN 2
                 WHEN NOT named AND field <> '(event)' THEN 2
                 WHEN unprocessed AND NOT $unprocessed THEN 1
                 WHEN treatment NOT IN ('content', 'event_id') AND NOT has_column_privilege($table, name, 'UPDATE') THEN 3
                 ELSE 0 END AS own_verdict
    FROM matches, LATERAL (SELECT field = ANY (regexp_split_to_array($fields, ', *'))) AS f (named)
), verdicts AS (
  -- Blanking a record removes all of its content, including matches that were not selected themselves.
  SELECT *, CASE WHEN (treatment = 'content' OR treatment = 'mention' AND name IN ('payload', 'raw_body', 'request'))
                      AND bool_or(own_verdict = 0 AND treatment <> 'text') OVER (PARTITION BY key)
                 THEN 0 ELSE own_verdict END AS verdict
    FROM classified
), records AS (
  SELECT key, min(verdict) AS verdict, bool_or(unprocessed AND verdict = 0 AND treatment <> 'text') AS discarded,
         concat_ws(' ', min('blank') FILTER (WHERE verdict = 0 AND treatment <> 'text'),
                   string_agg(DISTINCT rewritten, ' ')
                     FILTER (WHERE verdict = 0 AND treatment NOT IN ('content', 'event_id', 'mention'))) AS changes
    FROM verdicts GROUP BY key
)
SELECT verdict, count(DISTINCT key), coalesce(endpoint, '') AS endpoint, field, NULL AS changes, NULL AS keys,
       0 AS discarded, NULL::bigint AS customer, NULL::bigint AS batch
  FROM verdicts GROUP BY 1, 3, 4
UNION ALL
SELECT verdict, count(*), NULL, NULL, NULL, NULL, count(*) FILTER (WHERE discarded), NULL, NULL FROM records GROUP BY verdict
UNION ALL
SELECT 0, count(*), NULL, NULL, changes, jsonb_agg(key)::text, 0, NULL, batch
  FROM (SELECT *, (row_number() OVER (PARTITION BY changes ORDER BY key) - 1) / $batch_rows AS batch FROM records WHERE verdict = 0) AS numbered
 GROUP BY changes, batch
UNION ALL
SELECT 0, 0, NULL, NULL, NULL, string_agg(DISTINCT key_hash::text, ' '), 0, NULL, NULL FROM candidates HAVING count(*) > 0
UNION ALL
SELECT verdict, 0, NULL, NULL, NULL, NULL, 0, c.n - 1, NULL
  FROM verdicts, unnest($customers::text[]) WITH ORDINALITY AS c (key, n)
 WHERE customer = c.key OR strpos(lower(text_with_id), lower(c.key::jsonb ->> 2)) > 0
 GROUP BY verdict, c.n
 ORDER BY endpoint, verdict, field, changes, batch

-- name: erase_message_source
-- The endpoint of the erased receipt that a message derives from, or null; it reads "erased" of erase_match.
-- A message without a recorded source is linked by any prefix of its key that ends in a colon.
CASE WHEN source_event_id IS NOT NULL
     THEN (TABLE erased) ->> concat_ws(' ', source_provider, source_endpoint, source_event_id)
     WHEN starts_with(idempotency_key, 'webhook:')
     THEN (SELECT min((TABLE erased) ->> array_to_string(parts[:n], ':'))
             FROM string_to_array(idempotency_key, ':') AS parts, generate_series(2, cardinality(parts) - 1) AS n) END

-- name: erase_redacted
-- with: erase_patterns
-- A part: old_value, with [erased] in place of the word.
regexp_replace(old_value, $delimited, '\1\2[erased]', 'gi')

-- name: erase_failure_open
-- A part: the failed request v is unresolved.
EXISTS (SELECT FROM webhook_open_failures AS f
         WHERE (f.provider, f.endpoint, f.event_id) = (v.provider, v.endpoint, v.event_id))

-- name: erase_rewrite
-- with: erase_patterns
-- Removes the word from one column. $keys and $unprocessed are as in the statements below.
WITH rewritten AS (
  UPDATE :store_table AS v
     SET :column_name = (SELECT :column_rewrite FROM (SELECT v.:column_name) AS o (old_value))
   WHERE (:store_key) IN (SELECT :store_key FROM jsonb_populate_recordset(NULL:: :store_table, $keys::jsonb))
     AND ($unprocessed OR NOT (:store_unprocessed))
  RETURNING 1
)
SELECT count(*) FROM rewritten


-- The statements below remove the content of the rows whose keys are in the JSON array $keys, and return their number.
-- They leave unprocessed rows alone unless $unprocessed is true, because a row may have been requeued since the scan.
-- set: erase_rows $keys $unprocessed

-- name: erase_receipts
-- with: erase_rows
-- Blanks receipts and the details of their reviews; a trigger blanks the request. An unprocessed receipt is skipped,
-- and the reviews that ask for it to be processed are resolved.
WITH chosen AS (
  SELECT w.provider, w.endpoint, w.event_id, processed_at IS NULL AS unprocessed
    FROM webhook_inbox AS w, jsonb_to_recordset($keys::jsonb) AS k (provider text, endpoint text, event_id text)
   WHERE (w.provider, w.endpoint, w.event_id) = (k.provider, k.endpoint, k.event_id)
     AND ($unprocessed OR processed_at IS NOT NULL)
     FOR NO KEY UPDATE OF w
), processed AS (
  -- Setting outcome or processed_at, even to its own value, would fire a site's trigger for the event's effect again.
  UPDATE webhook_inbox AS w SET payload = '{}', raw_body = NULL
    FROM chosen AS c WHERE (w.provider, w.endpoint, w.event_id) = (c.provider, c.endpoint, c.event_id) AND NOT c.unprocessed
  RETURNING w.provider, w.endpoint, w.event_id
), skipped AS (
  UPDATE webhook_inbox AS w SET payload = '{}', raw_body = NULL, processed_at = now(), outcome = 'ignored', last_error = 'given up: erased'
    FROM chosen AS c WHERE (w.provider, w.endpoint, w.event_id) = (c.provider, c.endpoint, c.event_id) AND c.unprocessed
  RETURNING w.provider, w.endpoint, w.event_id
), blanked AS (
  TABLE processed UNION ALL TABLE skipped
), reviews AS (
  UPDATE webhook_reviews AS r
     SET detail = '{}',
         (resolved_at, note) = (SELECT CASE WHEN closes THEN now() ELSE resolved_at END,
                                       CASE WHEN closes THEN 'erased' ELSE note END
                                  FROM (SELECT resolved_at IS NULL AND reason IN ('parked', 'attempts_exhausted')) AS c (closes))
    FROM blanked AS b
   WHERE (r.provider, r.endpoint, r.event_id) = (b.provider, b.endpoint, b.event_id)
     AND reason NOT IN ('variant', 'unidentified') -- such a review also covers other events
)
SELECT count(*) FROM blanked

-- name: erase_variants
-- with: erase_rows
WITH blanked AS (
  UPDATE webhook_variants AS v SET payload = NULL, raw_body = NULL, request = NULL
   WHERE id IN (SELECT id FROM jsonb_to_recordset($keys::jsonb) AS k (id bigint)) AND ($unprocessed OR NOT :variant_pending)
  RETURNING 1
)
SELECT count(*) FROM blanked

-- name: erase_messages
-- with: erase_rows
-- Blanks messages that are marked as redacted, and resolves the reviews of unsent ones.
WITH chosen AS (
  SELECT id, :message_finished AS finished FROM outbox
   WHERE id IN (SELECT id FROM jsonb_to_recordset($keys::jsonb) AS k (id bigint)) AND ($unprocessed OR published_at IS NOT NULL)
     FOR NO KEY UPDATE
), blanked AS (
  UPDATE outbox SET payload = '{}' WHERE id IN (SELECT id FROM chosen WHERE finished)
), deleted AS (
  -- A message that is still unfinished must not be sent with an empty payload.
  DELETE FROM outbox WHERE id IN (SELECT id FROM chosen WHERE finished IS NOT TRUE)
), resolved AS (
  UPDATE webhook_reviews SET resolved_at = now(), note = 'erased'
   WHERE $unprocessed AND provider = 'outbox' AND resolved_at IS NULL AND (detail ->> 'message' IN (SELECT id::text FROM chosen)) IS TRUE
)
SELECT count(*) FROM chosen

-- name: erase_reviews
-- with: erase_rows
-- Deletes the reviews of messages, whose event_id is the message's key.
WITH deleted AS (
  DELETE FROM webhook_reviews
   WHERE id IN (SELECT id FROM jsonb_to_recordset($keys::jsonb) AS k (id bigint)) AND ($unprocessed OR resolved_at IS NOT NULL)
  RETURNING 1
)
SELECT count(*) FROM deleted

-- name: erase_failures
-- with: erase_rows
-- Deletes failed requests.
WITH deleted AS (
  DELETE FROM webhook_failures AS v
   USING jsonb_to_recordset($keys::jsonb) AS k (provider text, endpoint text, event_id text)
   WHERE (v.provider, v.endpoint, v.event_id) = (k.provider, k.endpoint, k.event_id)
     AND ($unprocessed OR NOT :erase_failure_open)
  RETURNING 1
)
SELECT count(*) FROM deleted

-- name: erase_mark_redacted
-- with: erase_rows
-- A trigger marks the unsent ones among these messages as skipped.
UPDATE outbox SET redacted = true
 WHERE id IN (SELECT id FROM jsonb_to_recordset($keys::jsonb) AS k (id bigint))
   AND ($unprocessed OR published_at IS NOT NULL)

-- name: erase_rejections
-- with: erase_rows
WITH deleted AS (
  DELETE FROM hookonce_rejections
   WHERE id IN (SELECT id FROM jsonb_to_recordset($keys::jsonb) AS k (id uuid))
  RETURNING 1
) SELECT count(*) FROM deleted

-- name: erase_actor
-- with: erase_patterns
-- The command line contains the word, and the name or the note may too.
SELECT :erase_redacted FROM unnest(ARRAY[$name, $command, $note]) AS old_value
