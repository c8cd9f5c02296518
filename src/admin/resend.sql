-- name: resend_beyond_purge
-- Returns 1 if purge may have deleted messages of the period. A deleted row leaves no trace, but purge deletes by
-- age: it has not reached the period if it never ran since then, or has kept an event that was finished before it.
-- $takes_messages: the sink takes handlers' messages, so one of those is proof too.
SELECT (EXISTS (SELECT FROM hookonce_actions WHERE command LIKE 'purge%' AND changed > 0 AND at >= since)
        AND (SELECT true FROM webhook_inbox
              WHERE received_at < since AND processed_at < since
                AND (SELECT count(*) = count(*) FILTER (WHERE published_at < since) FROM outbox
                      WHERE (source_provider, source_endpoint, source_event_id) = (provider, endpoint, event_id)
                        AND sink IS NOT NULL)
              ORDER BY received_at LIMIT 1) IS NULL
        AND NOT ($takes_messages AND EXISTS (SELECT FROM outbox WHERE sink IS NULL AND published_at < since)))::integer
  FROM coalesce(lower($period::tstzrange), '-infinity') AS since
