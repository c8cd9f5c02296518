-- The statements of messages.c. An array of ids is written as ANY ((SELECT $1::bigint[])::bigint[]), so that it is
-- parsed once and the plan does not depend on its length.

-- name: messages_filter
-- A part: the condition on the relation "messages" for a struct message_filter.
--   $1 ids   $2 type   $3 states   $4 minimum age in seconds   $5 the states to use if $3 is null   $6 cause   $10 period
--   $14 tenant   $15 this is a resend   $16 only forwards
-- The statements also use $7 limit, $8 offset, $9 the keys of a selection, $11 sink, $12 its kinds, and $13.
-- A resend takes each message that was unfinished at some time in the period. One that was never for the sink has no
-- such time, and goes by its creation.
-- The conditions on published_at and maybe_unsent follow from the states, and let PostgreSQL use a partial index.
(($1 IS NULL OR key = ANY (string_to_array($1, E'\n')))
 AND :type_filter
 AND state = ANY (string_to_array(coalesce($3, $5), ' '))
 AND (published_at IS NULL OR string_to_array($3, ' ') && '{published,ignored,skipped}')
 AND (published_at IS NOT NULL OR $11 IS NOT NULL OR $3 IS NULL OR NOT string_to_array($3, ' ') <@ '{published,ignored,skipped}')
 AND (maybe_unsent OR coalesce($3, '') NOT IN ('ignored', 'skipped'))
 AND ($4 = 0 OR created_at < now() - make_interval(secs => $4))
 AND ($10 IS NULL
      OR created_at <@ $10::tstzrange
      OR $15 AND created_at < lower($10::tstzrange) AND (published_at IS NULL OR $11 IS NULL OR $11 = ANY (delivered_to))
             AND (published_at IS NULL OR published_at >= lower($10::tstzrange) AND isfinite(published_at)))
 AND ($14 IS NULL OR split_part(source_endpoint, '/', 2) = $14)
 AND (NOT $16 OR sink IS NOT NULL)
 AND ($6 IS NULL OR published_at IS NULL AND :message_cause_filter))

-- name: message_superseded
-- A part: the message "id" is a finished forward that must not be sent again, because its sink is one of those with
-- latest = on, $13, and a newer event has arrived. An unfinished one is left to the dispatcher, which ends it.
CASE WHEN $13 = '' THEN false
     ELSE (SELECT :forward_superseded FROM (SELECT id) AS message
            WHERE EXISTS (SELECT FROM outbox AS o
                           WHERE o.id = message.id AND o.published_at IS NOT NULL
                             AND o.sink = ANY (string_to_array($13, ' ')))) IS TRUE END

-- name: messages_excluded
-- The members of struct messages_excluded. Follows the definition of "messages".
SELECT count(*) FILTER (WHERE superseded), count(*) FILTER (WHERE redacted AND NOT superseded),
       count(*) FILTER (WHERE state = 'sending')
  FROM (SELECT state, redacted, :message_superseded AS superseded FROM messages WHERE :messages_filter OFFSET 0) AS matching

-- name: messages_attempts
-- A column: the failed attempts of the row m of "deliveries", as JSON. A sink has no row once it is removed or its
-- message is skipped; its attempts are then listed in the message's first row.
(SELECT :attempts_json FROM :attempts_of_message AS a
  WHERE m.sink IS NOT DISTINCT FROM (SELECT d.sink FROM deliveries AS d WHERE d.id = m.id
                                      ORDER BY d.sink IS DISTINCT FROM a.sink, d.sink LIMIT 1))

-- name: messages_remember
-- Adds the operator's action, as audit_begin has described it, to the history of each event that has a forward in $1.
INSERT INTO hookonce_history (provider, endpoint, event_id, at, what)
SELECT DISTINCT provider, endpoint, event_id, now(), current_setting('hookonce.action')
  FROM hookonce_forwards WHERE id = ANY ((SELECT $1::bigint[])::bigint[])
