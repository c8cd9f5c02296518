-- 036: the dispatcher's upkeep reads no backlog.
-- By hand: psql -1 -v ON_ERROR_STOP=1 -f 036_costs.sql

-- On a large table hookonce migrate builds the index afterwards, without blocking deliveries.
DO $$ BEGIN
    IF pg_relation_size('outbox') < 67108864 THEN
        CREATE INDEX IF NOT EXISTS hookonce_outbox_routed ON outbox (routing) WHERE published_at IS NULL AND sink IS NULL AND routing <> 0;
    END IF;
END $$;

CREATE INDEX IF NOT EXISTS hookonce_queue_blocked ON hookonce_queue (order_key) WHERE blocked::integer = 1;
CREATE INDEX IF NOT EXISTS hookonce_queue_retried ON hookonce_queue ((attempts + 0))
    WHERE attempts + 0 > 1 AND available_at < 'infinity';

INSERT INTO hookonce_versions (version, name) VALUES (36, 'costs');
