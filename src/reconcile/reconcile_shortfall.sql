-- The reviews of incomplete runs. A review's event_id is the shortfall's subject.
-- Its detail has the period as "from" and "until", the event type if it concerns only one, and "cleared" if a later run
-- resolved it instead of an operator. Parameters that are times are seconds since 1970, and 0 stands for none.

-- import: reconcile/reconcile_inbox.sql
-- set: shortfall reconciled $subject $from $until

-- name: reconcile_accepted
-- with: shortfall
-- Returns whether an operator has resolved a review of the subject that includes the period between $from and $until.
SELECT count(*) > 0 FROM webhook_reviews
 WHERE (provider, endpoint, event_id, reason) = ($provider, $endpoint, $subject, 'reconcile_incomplete')
   AND resolved_at IS NOT NULL AND NOT detail ? 'cleared'
   AND ($from = 0 OR (detail ->> 'from')::timestamptz <= to_timestamp($from) AND (detail ->> 'until')::timestamptz >= to_timestamp($until))

-- name: reconcile_joined_period
-- with: shortfall
-- Returns the period that the subject's review has once it includes the one between $from and $until.
SELECT least($from, extract(epoch FROM min((r.detail ->> 'from')::timestamptz))::bigint),
       greatest($until, extract(epoch FROM max((r.detail ->> 'until')::timestamptz))::bigint)
  FROM webhook_reviews AS r
 WHERE (r.provider, r.endpoint, r.event_id, r.reason) = ($provider, $endpoint, $subject, 'reconcile_incomplete') AND r.resolved_at IS NULL

-- name: reconcile_open_review
-- with: shortfall
-- Opens that review with the type, the error and the advice, or extends its period if it is open.
-- $whole_period: only a run over the whole period can clear it, even if the provider no longer lists all of it.
-- $with_unhandled: it concerns events without a handler too.
INSERT INTO webhook_reviews AS r (provider, endpoint, event_id, reason, detail)
VALUES ($provider, $endpoint, $subject, 'reconcile_incomplete', jsonb_strip_nulls(jsonb_build_object(
        'from', to_timestamp(nullif($from, 0)), 'until', to_timestamp(nullif($until, 0)),
        'type', $type::text, 'error', $error::text, 'advice', $advice::text, 'whole_period', nullif($whole_period, false),
        'with_unhandled', nullif($with_unhandled, false))))
    ON CONFLICT (provider, endpoint, event_id, reason) DO UPDATE
   SET created_at = CASE WHEN r.resolved_at IS NULL THEN r.created_at ELSE now() END, resolved_at = NULL, note = NULL,
       detail = excluded.detail || CASE WHEN r.resolved_at IS NOT NULL THEN '{}' ELSE jsonb_strip_nulls(jsonb_build_object(
                'from', least((r.detail ->> 'from')::timestamptz, (excluded.detail ->> 'from')::timestamptz),
                'until', greatest((r.detail ->> 'until')::timestamptz, (excluded.detail ->> 'until')::timestamptz))) END

-- name: reconcile_clear_reviews
-- with: reconciled
-- Resolves the reviews without a list of events that a run between $from and $until has made up for. $type is the run's
-- type, which may end in *; null: any.
-- $oldest_listed is the oldest time that the provider lists. $subjects are the subjects of the run's own shortfalls,
-- one per line. So are $unhandled_types, whose events the run has left out because they have no handler.
UPDATE webhook_reviews
   SET resolved_at = now(), note = $note, detail = detail || '{"cleared": true}'
 WHERE (provider, endpoint, reason) = ($provider, $endpoint, 'reconcile_incomplete') AND resolved_at IS NULL
   AND jsonb_typeof(detail -> 'events') IS DISTINCT FROM 'object' AND event_id <> ALL (string_to_array($subjects, E'\n'))
   AND NOT EXISTS (SELECT FROM unnest(string_to_array($unhandled_types, E'\n')) AS left_out,
                               coalesce(detail ->> 'type', '*') AS reviewed
                    WHERE detail ? 'with_unhandled'
                      AND (left_out = reviewed OR right(reviewed, 1) = '*' AND starts_with(left_out, left(reviewed, -1))))
   AND ($type::text IS NULL OR $type = '*' OR detail ->> 'type' = $type
        OR right($type, 1) = '*' AND starts_with(detail ->> 'type', left($type, -1)))
   AND (NOT detail ? 'from'
        OR to_timestamp($until) >= (detail ->> 'until')::timestamptz
           AND to_timestamp($from) <= greatest((detail ->> 'from')::timestamptz,
                                            CASE WHEN NOT detail ? 'whole_period' THEN to_timestamp($oldest_listed) END))

-- name: reconcile_clear_restore
-- with: reconciled
-- Returns the endpoint's open review of a restore (outbox/queue/restore.sql), if the run between $from and $until covers
-- its period. Resolves it, unless the run $awaits_events that it has asked for.
WITH covered AS (
  SELECT id FROM webhook_reviews
   WHERE (provider, endpoint, reason) = ($provider, $endpoint, 'restore_gap') AND resolved_at IS NULL
     AND to_timestamp($from) <= (detail ->> 'from')::timestamptz AND to_timestamp($until) >= (detail ->> 'until')::timestamptz
), resolved AS (
  UPDATE webhook_reviews SET resolved_at = now(), note = $note WHERE id IN (TABLE covered) AND NOT $awaits_events
)
TABLE covered
