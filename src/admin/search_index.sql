-- name: search_index_gap
-- The next period that the index lacks, about $1 receipts long: its start, its end, and the seconds that are still
-- missing after it. No row if the index is complete. The last 5 minutes are left out, because their receipts may not
-- be committed yet. Periods end on whole seconds, which earlier releases rely on.
WITH indexed AS (
  SELECT coalesce(date_trunc('second', max(until)) + interval '1 second', '-infinity') AS until
    FROM hookonce_index WHERE has_addresses
), settled AS (
  SELECT date_trunc('second', now() - interval '5 minutes') AS until
), period AS (
  SELECT min(received_at) AS since, date_trunc('second', max(received_at)) + interval '1 second' AS until, count(*) AS receipts
    FROM (SELECT received_at FROM webhook_inbox
           WHERE received_at >= (TABLE indexed) AND received_at < (TABLE settled) AND isfinite(received_at)
           ORDER BY received_at LIMIT $1) AS next
)
SELECT to_json(since) #>> '{}', to_json(until) #>> '{}',
       CASE WHEN receipts = $1 THEN extract(epoch FROM (TABLE settled) - until)::bigint ELSE 0 END
  FROM period WHERE receipts > 0

-- name: search_index_add
-- Indexes the receipts from the time $1 to before $2, with 100 receipts in each row. $3: the rows' has_addresses.
-- A receipt's words are the ids that hookonce_words finds, and every e-mail address in it, also percent-encoded or
-- escaped ones. Each word is stored as a 32-bit hash that is the same on every server.
WITH receipts AS MATERIALIZED (
  SELECT received_at, hookonce_words(payload) || ARRAY(
           SELECT lower(btrim(address, '.''-'))
             FROM unnest(string_to_array(concat(payload, request, encode(raw_body, 'escape')), '"')) AS string,
                  LATERAL (SELECT regexp_replace(string, '%(25)?40|\\+u0040|&#0?64;|&#x40;', '@', 'g') OFFSET 0) AS a (with_at),
                  LATERAL (SELECT CASE WHEN with_at = string AND strpos(string, '%') = 0 THEN string
                                  ELSE regexp_replace(regexp_replace(with_at || ' ' || replace(with_at, '+', ' '),
                                                                     '%(25)?2b', '+', 'gi'), '%(25)?2e', '.', 'gi') END) AS d (decoded),
                  -- The whole string is a candidate too, because an address may contain the characters that split it here.
                  unnest(left(string, 254) || string_to_array(regexp_replace(decoded,
                    '\\+([nrtfb]|000|u[0-9a-fA-F]{4})|%(25)?[0-9a-fA-F]{2}|\.\.+|[^ A-Za-z0-9\u00c0-\u0dff\u1e00-\u1fff_+.''@-]',
                    ' ', 'g'), ' ')) AS address
            WHERE octet_length(string) > 2 AND string LIKE ANY ('{%@%,%40%,%64;%}') AND with_at LIKE '%@%' AND address LIKE '%_@_%') AS words
    FROM webhook_inbox
   WHERE received_at >= $1::timestamptz AND received_at < $2::timestamptz
), slices AS (
  SELECT *, (row_number() OVER (ORDER BY received_at) - 1) / 100 AS slice FROM receipts
)
INSERT INTO hookonce_index (since, until, words, has_addresses)
SELECT min(received_at), max(received_at),
       coalesce(array_agg(DISTINCT ('x' || left(md5(word), 8))::bit(32)::integer) FILTER (WHERE word <> ''), '{}'), $3
  FROM slices, unnest(words || ''::text) AS word GROUP BY slice
