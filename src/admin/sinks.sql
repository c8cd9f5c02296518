-- import: admin/backlog.sql

-- name: sinks_before_measure
-- Leaves one plan for backlog_measure: a bitmap scan for the unsent messages, and a hash join with the whole queue. After a
-- backlog, PostgreSQL would read all of outbox by its primary key for a merge join. It also expects a group for each
-- message, and would sort them all.
-- A bitmap scan visits finished messages again each time until the next VACUUM, unless an index scan has marked their entries.
SELECT set_config('enable_indexscan', 'off', true), set_config('enable_sort', 'off', true), count(*)
  FROM (SELECT FROM outbox WHERE published_at IS NULL ORDER BY aggregate_type LIMIT 100) AS marked

-- name: sinks_after_measure
SET LOCAL enable_indexscan TO DEFAULT; SET LOCAL enable_sort TO DEFAULT

-- name: sinks_backlog
-- with: backlog
SELECT aggregate_type, event_type, coalesce(finished_sinks, ''), count, retrying, dead,
       greatest(extract(epoch FROM now() - since), 0)::bigint, sink, pending,
       greatest(extract(epoch FROM now() - pending_since), 0)::bigint, first_pending, blocked
  FROM :backlog_sinks AS totals

-- name: sinks_libraries
-- The sinks' libraries, with the LIBRARY_ columns of sinks.h.
-- Only a confirmation replaces the stored library, so it stays after an application has removed it. It is
-- therefore left out if the sink's latest 20 successes, among the latest 1000 messages, are all unconfirmed.
SELECT name, library
  FROM hookonce_sinks
 WHERE CASE WHEN library IS NOT NULL
            THEN (SELECT bool_or(applied_at IS NOT NULL)
                    FROM (SELECT applied_at FROM hookonce_forwards
                           WHERE id > (SELECT max(id) - 1000 FROM outbox) AND sink = name AND state = 'processed'
                           ORDER BY id DESC LIMIT 20) AS latest) IS NOT FALSE END
 ORDER BY name

-- name: sinks_pause_restored
-- Pauses the sinks that are active, and counts them. $sinks has the configured ones, one on each line. Another
-- configuration, such as a dispatcher's, may have further sinks, which only the tables know.
WITH paused AS (
  INSERT INTO hookonce_sinks AS s (name, paused_at, pause_note, paused_by_restore)
  SELECT name, now(), 'by a restore; hookonce backup resume ends all its pauses', true
    FROM (SELECT unnest(string_to_array($sinks, E'\n'))
           UNION SELECT split_part(k.name, '/', 1) FROM hookonce_sinks AS k
           UNION SELECT q.sink FROM hookonce_queue AS q) AS sinks (name)
   WHERE name <> ''
      ON CONFLICT (name) DO UPDATE SET paused_at = now(), pause_note = excluded.pause_note, paused_by_restore = true
   WHERE s.paused_at IS NULL
  RETURNING 1
)
SELECT count(*) FROM paused

-- name: sinks_resume_restored
-- Ends those pauses. Lists the sinks that were paused, and whether each is resumed.
WITH resumed AS (
  UPDATE hookonce_sinks AS s SET paused_at = NULL, pause_note = NULL, resume_note = NULL, paused_by_restore = false
   WHERE s.paused_at IS NOT NULL AND s.paused_by_restore
  RETURNING s.name
)
SELECT s.name, s.name IN (TABLE resumed) FROM hookonce_sinks AS s WHERE s.paused_at IS NOT NULL ORDER BY s.name
