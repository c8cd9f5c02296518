-- Masks the credentials in a stored request before it is shown. The parts build up to the last two.

-- import: admin/timeline.sql

-- name: credential_name
-- Matches the folded names that provider/event/sensitive.c rates as SENSITIVE_MAYBE.
'(key|(^|-)(pass|psk|sign|mac|hash))(?![a-z])|passcode|request-uri|session|^(code|referer)$'

-- name: credential_masks
-- A part: {"headers": {NAME: mask}, "query": {...}} for the credentials in the column request. A field with such a name
-- is stored only if the key "context" lists it, or if it gives the event's id or type, which are shown anyway.
-- "masked" adds those that are stored only for forwards (provider/original.h).
(SELECT jsonb_object_agg(part, coalesce(request #> ARRAY['original', 'masked', part], '{}') || (
        SELECT coalesce(jsonb_object_agg(key, '********'::text), '{}')
          FROM jsonb_each_text(request -> part), regexp_replace(lower(key), '[^a-z0-9]', '-', 'g') AS folded
         WHERE (folded ~ :credential_name AND folded !~ 'idempotency-key'
                OR part = 'headers' AND value ~* '^(bearer |basic |eyJ.*[.])')
           AND (part = 'query' OR strpos(concat(event_id, ' ', event_type), value) = 0)))
   FROM unnest('{headers,query}'::text[]) AS part)

-- name: forward_only_masks
-- A part: the same for scripts. Like handlers, they get every field of the context, so this masks only the credentials
-- that are stored for forwards alone.
(SELECT jsonb_object_agg(part, masked - ARRAY(SELECT jsonb_object_keys(request -> part)))
   FROM jsonb_each(request #> '{original,masked}') AS parts (part, masked))

-- name: masked_query_strings
-- A part: the members of original that hold the query string, with the masks. An escaped name may be a credential's.
(SELECT coalesce(jsonb_object_agg(key, (
        SELECT string_agg(CASE WHEN masks -> 'query' ? split_part(pair, '=', 1) OR pair ~ '^[^=]*[%+]'
                               THEN regexp_replace(pair, '=.*', '=********') ELSE pair END, '&' ORDER BY n)
          FROM unnest(string_to_array(value, '&')) WITH ORDINALITY AS pairs (pair, n))), '{}')
   FROM jsonb_each_text(original)
  WHERE key IN ('query', 'partial_query') AND masks -> 'query' <> '{}')

-- name: masked_request
-- A part: the column request of a receipt or a variant, with the masks in place of credentials. Its member "original"
-- keeps a provider's JWT if forwards cannot renew it. Such a token may still be valid, for any body, so it is masked
-- too. webhook_call does the same for handlers.
(request
        || (SELECT coalesce(jsonb_object_agg(key, coalesce(request -> key, '{}') || value), '{}')
              FROM jsonb_each(masks) WHERE value <> '{}')
        || CASE WHEN original IS NULL THEN '{}'
                ELSE jsonb_build_object('original', regexp_replace(
                     (original - '{masked,credentials}'::text[] || :masked_query_strings)::text,
                     'e(?:yJ|yA|w[ok0])[[:alnum:]_-]{8,}(?:(?:[.]|%2[Ee])[[:alnum:]_-]+){2}',
                     '********', 'g')::jsonb) END)

-- name: shown_request
-- with: timeline
(SELECT :masked_request
   FROM (SELECT CASE WHEN $for_json THEN :forward_only_masks ELSE :credential_masks END,
                request -> 'original' OFFSET 0) AS parts (masks, original))

-- name: exported_request
-- An export leaves the server, and the dashboard offers one, so it masks all that the event's page does.
(SELECT :masked_request FROM (SELECT :credential_masks, request -> 'original' OFFSET 0) AS parts (masks, original))
