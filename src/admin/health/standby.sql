-- The queries of standby.c.

-- name: standby_required
-- Whether commits wait for a standby, and whether the role may read the views of the next query.
SELECT current_setting('synchronous_standby_names') <> '' AND NOT pg_is_in_recovery(),
       has_table_privilege('pg_catalog.pg_stat_replication', 'SELECT')
         AND has_table_privilege('pg_catalog.pg_stat_activity', 'SELECT')

-- name: standby_substitutes
-- The replication clients that synchronous_standby_names accepts although they cannot be promoted: the
-- highest enum risk of standby.c, and the clients that have it. No row if there are none.
-- A role without pg_read_all_stats sees only a client's name and database, and NULL as its sync_state.
WITH listed AS (
  -- The setting is "a, b" or "[FIRST|ANY] 2 (a, b)". Names may be quoted, and their case is ignored.
  SELECT lower(coalesce(replace(token[1], '""', '"'), token[2])) AS name
    FROM regexp_replace(current_setting('synchronous_standby_names'),
                        '^[[:space:]]*(first|any)?[[:space:]]*[0-9]+[[:space:]]*[(]', '', 'i') AS list,
         regexp_matches(list, '"((?:[^"]|"")*)"|([^[:space:],()"]+)', 'g') AS token
), clients AS (
  SELECT r.application_name AS name, sync_state,
         CASE WHEN a.datid IS NOT NULL THEN 'subscriber'
              -- Only a standby replays what it receives.
              WHEN sync_state IS NOT NULL THEN CASE WHEN replay_lsn IS NULL THEN 'backup client' ELSE 'standby' END
              WHEN r.application_name ~ '^(pg_basebackup|pg_receivewal|barman_)' THEN 'backup client'
              -- A standby's default name is its cluster_name, or else walreceiver.
              WHEN lower(r.application_name) IN (TABLE listed)
                OR r.application_name IN ('walreceiver', nullif(current_setting('cluster_name'), '')) THEN 'standby'
              ELSE 'client' END AS kind
    FROM pg_catalog.pg_stat_replication AS r JOIN pg_catalog.pg_stat_activity AS a USING (pid)
   WHERE sync_state IS DISTINCT FROM 'async'
     AND EXISTS (SELECT FROM listed WHERE name IN ('*', lower(r.application_name)))
)
SELECT CASE WHEN sync_state = 'potential' THEN 0
            WHEN sync_state IS NOT NULL THEN 4
            WHEN kind = 'client' THEN 1
            WHEN EXISTS (SELECT FROM clients WHERE kind IN ('standby', 'client')) THEN 2
            ELSE 3 END AS risk,
       string_agg(DISTINCT format('%s "%s"', kind, name), ', ')
  FROM clients
 WHERE kind <> 'standby'
 GROUP BY 1 ORDER BY 1 DESC LIMIT 1
