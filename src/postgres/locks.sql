-- All advisory locks that hookonce takes. Each ends with its transaction. Never change a key: during an upgrade, the programs of
-- two releases must exclude each other.
--
-- A part below is the key of a lock, for the arguments of pg_advisory_xact_lock. To a single number, the statement adds a
-- hash of what it locks. The functions in db/schema.sql cannot use a part, so they spell out lock_pause and these keys:
--
--   lock_variant_review  730947120, a hash             Only one request opens the review of a variant.
--   lock_sink_arrivals   730947121, the sink           Stands in for lock_arrivals on all of the sink's aggregates.
--   lock_arrivals        730947122, the aggregate      An aggregate's arrivals commit in order.
--   lock_heads           hookonce_queue's OID, 45      One dispatcher at a time admits deliveries and settles aggregates.
--   lock_rejections      hookonce_rejections' OID, 0   One process at a time stores rejected requests.
--
-- A session's marker (db_session.h) is a shared lock with a random key. It excludes nobody, and only identifies the session.

-- name: lock_migrations
-- One process at a time migrates. The key is hookonce's own, so that other programs' migrations do not wait.
SELECT pg_advisory_xact_lock(7309471201)

-- name: lock_search_index
-- One process at a time changes the search index.
SELECT pg_advisory_xact_lock(7309471202)

-- name: try_lock_search_index
-- The same lock, without waiting. Returns 1 if it was free, and otherwise 0.
SELECT pg_try_advisory_xact_lock(7309471202)::integer

-- part: lock_pause
-- No receipt is held back while its endpoint's pause ends.
730947123

-- part: lock_variants
-- One request at a time keeps variants for an endpoint.
730947124

-- part: lock_refetch
-- One worker at a time stores an object that it has fetched for an endpoint.
730947131

-- part: lock_routing
-- One dispatcher at a time routes messages.
'hookonce_queue'::regclass::oid::integer, 18

-- part: lock_turns
-- One claim at a time may take a turn (outbox/queue/turns.h).
'hookonce_queue'::regclass::oid::integer, 47
