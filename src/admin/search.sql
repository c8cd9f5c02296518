-- The statements of search.c.
--
-- One rule decides whether a receipt contains a word: the word occurs in its content, and is not part of a longer
-- identifier there. An e-mail address may also be encoded, and has its own patterns (admin/word_pattern.h).
-- The index only narrows the search: it lists the terms of each period, and a match has all terms of the word.
--
-- Index rows without has_addresses were written by releases that did not index e-mail addresses. A search ignores
-- them, and their receipts are indexed again (search_index.sql).

-- name: search_content
-- The searchable text of a receipt. A body that is not UTF-8 is in the payload only as base64, so its bytes are added.
(payload::text || CASE WHEN raw_body IS NOT NULL AND payload ? 'data_base64' THEN encode(raw_body, 'escape') ELSE '' END)

-- name: search_plain
-- The column "string" in lower case, with a space for each escape: \n and %2F end in a letter, but are delimiters.
lower(regexp_replace(string, '\\(u[0-9a-f]{4}|[0-7]{3}|.)|%[0-9a-fA-F]{2}', ' ', 'g'))

-- name: search_letters
-- The characters that continue an identifier, for a bracket expression. Writing systems without spaces are left out.
'a-z0-9_\u00c0-\u0dff\u1e00-\u1fff\-'

-- name: search_terms
-- A FROM item: the terms of the column "string". A term is a run of those characters, or one character of another
-- writing system.
unnest(string_to_array(regexp_replace(:search_plain, '([' || :search_letters || ']+|[^\u0001-\u00bf])|[^'
                                      || :search_letters || '\u00c0-\U0010ffff]+', '\1 ', 'g'), ' ')) AS term

-- name: search_term_hash
-- The column "term" as a 32-bit hash that is the same on every server.
('x' || left(md5(term), 8))::bit(32)::integer

-- name: search_word_hashes
-- The hashes that an index row has if one of its receipts contains the column "word", which is not an e-mail address.
ARRAY(SELECT DISTINCT :search_term_hash FROM (SELECT to_json(word)::text) AS s (string), :search_terms WHERE term <> '')

-- name: search_row_lacks_terms
-- The index row was written by release 1.1.0 or earlier, which indexed only a few members of a payload. Later rows
-- begin with 0.
(words[1] IS DISTINCT FROM 0)

-- name: search_hits
-- A part of a WITH list. It defines "hits": the keys of the receipts that contain a word, with a row for each period,
-- newest first. It reads the periods in which the index has the word, and the time after the end of the index.
-- Its arguments are the columns of a preceding relation "search":
--   word                 what to find
--   anywhere, delimited  the word's patterns (admin/word_pattern.h) if it is an e-mail address, else null
--   most                 the number of rows to return; null for all
--   times                the range of received_at to cover
--   whole_index          true if that range limits only the receipts that the index lacks
slices AS NOT MATERIALIZED (
  SELECT since, until, words FROM hookonce_index WHERE has_addresses
), spelling AS MATERIALIZED (
  SELECT lower(string) AS exact, :search_plain AS plain,
         CASE WHEN anywhere IS NULL THEN :search_word_hashes ELSE ARRAY[:search_term_hash] END AS hashes
    FROM search, LATERAL (SELECT left(substr(to_json(word)::text, 2), -1), lower(word)) AS w (string, term)
), boundaries AS MATERIALIZED (
  -- A pattern for a text in which each occurrence of the word was replaced by \u0001. A number does not match a part
  -- of a decimal.
  SELECT CASE WHEN plain ~ '^[0-9]+$' THEN '(^|[^.' || letters || ']|[^0-9]\.)\u0001(?![' || letters || ']|\.[0-9])'
              ELSE concat(CASE WHEN plain ~ ('^[' || letters || ']') THEN '(^|[^' || letters || '])' END, '\u0001',
                          CASE WHEN plain ~ ('[' || letters || ']$') THEN '($|[^' || letters || '])' END) END
    FROM spelling, (SELECT '\u0001' || :search_letters) AS l (letters)
), periods AS (
  SELECT greatest((SELECT max(until) FROM slices) + interval '1 microsecond', lower(times), '-infinity') AS since,
         coalesce(upper(times) - interval '1 microsecond', 'infinity') AS until
    FROM search
  UNION
  SELECT since, until FROM slices, search
   WHERE (whole_index OR until BETWEEN (SELECT coalesce(lower(times), '-infinity') FROM search)
            AND (SELECT coalesce(min(until), 'infinity') FROM slices WHERE until >= (SELECT upper(times) FROM search)))
     AND (words @> (SELECT hashes FROM spelling) OR anywhere IS NULL AND :search_row_lacks_terms)
  ORDER BY since DESC, until DESC
), hits AS (
  -- The limit counts periods with a match: the index still lists the words of erased and purged receipts.
  SELECT w.* FROM periods, LATERAL (
    SELECT array_agg(provider) AS providers, array_agg(endpoint) AS endpoints, array_agg(event_id) AS ids
      FROM webhook_inbox, search
     WHERE received_at BETWEEN since AND until
       AND CASE WHEN anywhere IS NOT NULL THEN concat(payload, request, encode(raw_body, 'escape')) ~* ALL (ARRAY[anywhere, delimited])
                WHEN strpos(lower(:search_content), (SELECT exact FROM spelling)) > 0 -- a quick filter
                THEN (SELECT replace(:search_plain, plain, chr(1)) ~ (TABLE boundaries)
                        FROM spelling, (SELECT :search_content) AS c (string)) END) AS w
   WHERE ids IS NOT NULL
   ORDER BY since DESC, until DESC LIMIT (SELECT most FROM search)
)

-- set: search $word $limit $offset $anywhere $delimited $failures $since $until $most_ids

-- name: search_found
-- with: search
-- Defines "found": the receipts that contain the word, or whose id begins with it; of each kind at least the newest
-- $limit + $offset. $anywhere and $delimited: the word's patterns. $failures: failed requests to add, as JSON. $since
-- and $until: the period of unindexed receipts to read, '' for no limit. $most_ids: the most ids to consider, where
-- speed matters more than completeness.
WITH RECURSIVE search AS NOT MATERIALIZED (
  SELECT $word::text AS word, $anywhere::text AS anywhere, $delimited::text AS delimited, $limit + $offset AS most, true AS whole_index,
         tstzrange(nullif($since, '')::timestamptz, nullif($until, '')::timestamptz) AS times
), :search_hits, walk (provider, endpoint, ids, last, step) AS (
  -- Reads each endpoint's ids from $word on in the primary key, in growing steps, as long as some have the prefix.
  -- A collation may mix upper and lower case, so the comparison here ignores case.
  SELECT provider, endpoint, ARRAY(SELECT event_id FROM webhook_inbox AS w
                                    WHERE (w.provider, w.endpoint, event_id) = (p.provider, p.endpoint, $word)), $word::text, 8
    FROM :stored_endpoints AS p
  UNION ALL
  SELECT provider, endpoint, next.*, step * 2 FROM walk AS p, LATERAL (
    SELECT array_agg(event_id) FILTER (WHERE starts_with(lower(event_id), lower($word))) AS ids,
           max(event_id)
      FROM (SELECT event_id FROM webhook_inbox AS w
             WHERE w.provider = p.provider AND w.endpoint = p.endpoint AND event_id > last
             ORDER BY event_id LIMIT step) AS following) AS next
   WHERE next.ids IS NOT NULL
), prefixed AS NOT MATERIALIZED (
  SELECT provider, endpoint, unnest(ids) AS event_id FROM walk
), recent AS MATERIALIZED (
  -- If the prefix is common, the newest receipts usually fill the page.
  SELECT provider, endpoint, event_id
    FROM (SELECT provider, endpoint, event_id, received_at FROM webhook_inbox
           ORDER BY received_at DESC FETCH FIRST 20000 ROWS WITH TIES) AS newest
   WHERE EXISTS (TABLE prefixed OFFSET 10000) AND starts_with(event_id, $word)
   ORDER BY received_at DESC, event_id LIMIT $limit + $offset
), near AS MATERIALIZED (
  -- Otherwise the receipts with the prefix are looked up and sorted.
  SELECT * FROM prefixed WHERE (SELECT count(*) FROM recent) < $limit + $offset LIMIT least($most_ids, 300000)
), too_many AS (
  -- If those are too many, all receipts are read instead, newest first.
  SELECT count(*) = 300000 FROM near
), by_id AS (
  TABLE recent
  UNION ALL
  (SELECT * FROM near WHERE NOT (TABLE too_many) AND starts_with(event_id, $word)
    ORDER BY (SELECT received_at FROM webhook_inbox
               WHERE (provider, endpoint, event_id) = (near.provider, near.endpoint, near.event_id)) DESC, event_id
    LIMIT $limit + $offset)
  UNION ALL
  (SELECT provider, endpoint, event_id
     FROM (SELECT provider, endpoint, event_id, received_at FROM webhook_inbox ORDER BY received_at DESC OFFSET 0) AS newest
    WHERE (TABLE too_many) AND starts_with(event_id, $word)
    ORDER BY received_at DESC, event_id LIMIT $limit + $offset)
), keys AS (
  TABLE by_id UNION SELECT k.* FROM hits, unnest(providers, endpoints, ids) AS k
), found AS (
  SELECT w.* FROM keys, LATERAL (
    SELECT * FROM webhook_inbox AS i
     WHERE i.provider = keys.provider AND i.endpoint = keys.endpoint AND i.event_id = keys.event_id
     OFFSET 0) AS w -- without OFFSET, PostgreSQL may scan the table and compare each row with all keys
  UNION ALL
  SELECT * FROM jsonb_populate_recordset(NULL::webhook_inbox, $failures::jsonb)
)

-- name: search_page
-- with: search
-- The FROM clause that follows search_found: $limit receipts after the first $offset. States are looked up only for
-- this page, and the ledger is read once for all of the page's blanked payloads.
  FROM (
    WITH page AS MATERIALIZED (
      SELECT * FROM found ORDER BY received_at DESC, event_id LIMIT $limit OFFSET $offset
    ), blanked AS MATERIALIZED (
      SELECT event_id FROM page WHERE :receipt_purged
    ), booked AS MATERIALIZED (
      SELECT event_id, invoice_id FROM ledger_entries
       WHERE EXISTS (SELECT FROM blanked)
         AND event_id IN (SELECT event_id FROM blanked)
    )
    SELECT received_at, provider, endpoint, event_id, event_type, deliveries, payload, purged_digest,
           coalesce(state, outcome) AS state, CASE WHEN state IS NULL THEN last_error ELSE error END AS last_error,
           ARRAY(SELECT invoice_id FROM booked WHERE booked.event_id = page.event_id) AS booked_for
      FROM page LEFT JOIN LATERAL (
           SELECT e.state, e.last_error AS error FROM webhook_inbox AS w, LATERAL :event_of_receipt AS e
            WHERE (w.provider, w.endpoint, w.event_id) = (page.provider, page.endpoint, page.event_id) LIMIT 1) AS event ON true
  ) AS i, LATERAL :event_failures AS failed
 ORDER BY received_at DESC, event_id

-- name: search_window
-- Finds how far back from the time $until a search can go if it reads about this many $bytes of unindexed receipts.
-- Returns the end of the index and the oldest time to read, both in microseconds; no row if the search reaches the index.
WITH indexed AS (
  SELECT max(until) FROM hookonce_index WHERE has_addresses
), unindexed AS NOT MATERIALIZED (
  SELECT received_at, 100 + pg_column_size(payload) + coalesce(pg_column_size(raw_body), 0) AS size FROM webhook_inbox
   WHERE received_at > coalesce((TABLE indexed), '-infinity') AND received_at < (SELECT coalesce($until::timestamptz, 'infinity'))
), oldest AS (
  SELECT received_at
    FROM (SELECT received_at, sum(size) OVER (ORDER BY received_at DESC ROWS UNBOUNDED PRECEDING) AS total FROM unindexed) AS read
   WHERE total > $bytes LIMIT 1
)
SELECT (extract(epoch FROM (TABLE indexed)) * 1000000)::bigint, (extract(epoch FROM received_at) * 1000000)::bigint
  FROM oldest WHERE received_at > (SELECT min(received_at) FROM unindexed)

-- set: search_related $ids $limit

-- name: search_invoices
-- with: search_related
-- A FROM clause: the newest $limit invoices whose id or customer is among the lines of $ids, with their ledger entries.
-- Customers are found by a scan, because an index on customer_id would slow down every payment.
  FROM (SELECT * FROM invoices WHERE id = ANY (string_to_array($ids, E'\n'))
        UNION
        SELECT * FROM invoices WHERE (customer_id IN (SELECT unnest((SELECT string_to_array($ids, E'\n'))))) IS TRUE
         ORDER BY updated_at DESC, id LIMIT $limit) AS i
       LEFT JOIN ledger_entries AS l ON l.invoice_id = i.id
 ORDER BY i.updated_at DESC, i.id, l.id

-- name: search_messages
-- with: search_related
-- A FROM clause: the newest $limit messages of the events whose ids are the lines of $ids. A message is found by its
-- source event, or by a key that begins with "webhook:" and the event's id. Forwards are left out, because their
-- events show their state.
  FROM :messages_with_state AS o
 WHERE id = ANY (ARRAY(
         SELECT id FROM outbox WHERE source_event_id = ANY (string_to_array($ids, E'\n')) AND sink IS NULL
         UNION
         SELECT id FROM unnest(string_to_array($ids, E'\n')) AS event,
                LATERAL (SELECT id, sink, idempotency_key FROM outbox WHERE idempotency_key >= 'webhook:' || event || ':'
                          ORDER BY idempotency_key LIMIT 5) AS near
          WHERE starts_with(idempotency_key, 'webhook:' || event || ':') AND sink IS NULL
          ORDER BY id DESC LIMIT $limit))
 ORDER BY o.id DESC
