-- Groups failed events, or failed messages, by cause. A statement is causes_events or causes_messages,
-- followed by causes_group.
--
-- Each failure has two keys. The broad key covers the source of the error. The narrow key adds the
-- error's text, with # for each word that has a digit, an @ or an inner capital, so it is the same for
-- errors that differ only in numbers, ids and addresses.
--
-- A finding passes its key to --cause, and its fingerprint to the dashboard's confirmation
-- (selection.h). The statements that select rows for retry and skip must compute both in the same way.

-- name: causes_events
-- Receipts that are dead-lettered, or wait for a retry. The source of an error is the endpoint with the
-- SQLSTATE or "parked". A thin event waits for its object to be fetched from the provider.
-- Grouping by the whole error first leaves few rows for which keys must be computed.
WITH errors AS MATERIALIZED (
  SELECT endpoint AS subject, event_type, last_error, count, since, latest, dead, thin, fingerprint,
         left(md5(concat_ws(' ', endpoint, thin, source, pattern)), 8) AS narrow,
         left(md5(concat_ws(' ', endpoint, thin, source)), 8) AS broad
    FROM (SELECT endpoint, event_type, last_error, count(*), min(received_at) AS since, max(received_at) AS latest,
                 bool_or(available_at = 'infinity') AS dead,
                 last_error = 'parked: its object is wanted: run hookonce reconcile' AS thin,
                 substring(last_error FROM '^[0-9A-Z]{5} |^parked:') AS source,
                 regexp_replace(last_error, '[[:alnum:]_.+-]*(?:[0-9@]|[[:alnum:]_][A-Z])[[:alnum:]_.@-]*', '#', 'g')
                   AS pattern,
                 sum(hashtextextended(provider || ' ' || endpoint || ' ' || event_id, 0)) AS fingerprint
            FROM webhook_inbox
           WHERE processed_at IS NULL AND (available_at = 'infinity' OR last_error IS NOT NULL AND attempts > 0)
             AND NOT test AND event_type <> 'hookonce.selftest'
           GROUP BY endpoint, event_type, last_error) AS by_error
)

-- name: causes_messages
-- Messages that are dead-lettered, or wait for a retry; not those that an operator has retried and that
-- are due. The source of an error is the HTTP status or exit status. Test messages count only while a
-- real message is blocked, as in health_real_messages.
WITH errors AS MATERIALIZED (
  SELECT 'outbox' AS subject, event_type, last_error, count, since, latest, dead, false AS thin, fingerprint,
         left(md5(concat_ws(' ', source, pattern)), 8) AS narrow,
         left(md5(concat_ws(' ', source)), 8) AS broad
    FROM (SELECT event_type, last_error, count(*), min(created_at) AS since, max(created_at) AS latest,
                 bool_or(available_at = 'infinity' AND attempts > 0) AS dead,
                 substring(last_error FROM '^(?:HTTP |exit status |sink )?[^ :]*') AS source,
                 regexp_replace(last_error, '[[:alnum:]_.+-]*(?:[0-9@]|[[:alnum:]_][A-Z])[[:alnum:]_.@-]*', '#', 'g')
                   AS pattern,
                 sum(hashtextextended(id::text, 0)) AS fingerprint
            FROM outbox
           WHERE published_at IS NULL
             AND (available_at = 'infinity' AND attempts > 0
                  OR last_error IS NOT NULL AND (attempts > 0 OR available_at > now()))
             AND (NOT test OR EXISTS (SELECT FROM outbox
                                       WHERE published_at IS NULL AND available_at = 'infinity' AND attempts = 0
                                         AND NOT test))
           GROUP BY event_type, last_error) AS by_error
)

-- name: causes_group
-- A row for each cause, dead letters first: the columns RULE_* of rules.h, then GROUP_* of causes.c.
-- More than three narrow keys under one broad key suggest that the error's text contains event data.
-- They are then reported as one cause, under the broad key.
SELECT subject, extract(epoch FROM min(since))::bigint, extract(epoch FROM max(latest))::bigint, sum(count),
       (array_agg(last_error ORDER BY latest DESC))[1], cause,
       CASE WHEN min(event_type) = max(event_type) THEN min(event_type) END,
       bool_or(dead), bool_or(thin), sum(fingerprint)
  FROM (SELECT *, CASE WHEN max(rank) OVER (PARTITION BY broad) > 3 THEN broad ELSE narrow END AS cause
          FROM (SELECT *, dense_rank() OVER (PARTITION BY broad ORDER BY narrow) AS rank FROM errors) AS ranked) AS keyed
 GROUP BY subject, cause
 ORDER BY bool_or(dead) DESC, min(since) LIMIT 200
