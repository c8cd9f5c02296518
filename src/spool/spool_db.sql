-- What the database records about spools (spool_db.c).

-- name: spool_db_arrival
-- Adds the time at which a spooled delivery arrived to the history of its receipts. A file may be
-- replayed twice. All its events are noted by this one statement, so the history of the first event
-- tells whether that has happened already.
-- $1 provider, $2 endpoint, $3 event ids, one per line, $4 the arrival in microseconds since 1970.
INSERT INTO hookonce_history (provider, endpoint, event_id, at, what)
SELECT provider, endpoint, event_id, arrived, 'arrived, and was spooled to disk'
  FROM webhook_inbox, to_timestamp($4 / 1e6) AS arrived
 WHERE provider = $1 AND endpoint = $2
   AND event_id IN (SELECT unnest(string_to_array($3, chr(10))))
   AND NOT EXISTS (SELECT FROM hookonce_history
                    WHERE event_id = split_part($3, chr(10), 1) AND endpoint = $2
                      AND at = to_timestamp($4 / 1e6))

-- name: spool_db_report
-- Records a spool's depth, so that health checks on other hosts see it. The row is that of a
-- responder that was never seen and has ended, so it does not count as a running one.
-- $1 "HOST:PATH", $2 files, $3 bytes, $4 the oldest file's age in seconds, $5 files in retry/,
-- $6 files in bad/.
INSERT INTO webhook_responders (process, seen_at, ended_at, spool_files, spool_bytes,
                                spool_oldest_at, spool_failing, spool_bad)
VALUES ($1, '-infinity', now(), $2, $3,
        CASE WHEN $2 > 0 THEN now() - make_interval(secs => $4) END, $5, $6)
    ON CONFLICT (process) DO UPDATE
   SET ended_at = now(), spool_files = $2, spool_bytes = $3, spool_failing = $5, spool_bad = $6,
       spool_oldest_at = excluded.spool_oldest_at

-- name: spool_db_depths
-- Lists the spools that were reported as not empty. $1 the "HOST:PATH" to leave out, or NULL.
SELECT process, spool_files, spool_bytes,
       extract(epoch FROM greatest(now(), spool_oldest_at) - spool_oldest_at)::bigint, spool_failing, spool_bad
  FROM webhook_responders
 WHERE spool_files + spool_bad > 0 AND process IS DISTINCT FROM $1
 ORDER BY process
