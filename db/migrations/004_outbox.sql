-- 004: what the dispatcher keeps of a message, and the outbox for change-data-capture readers.
-- By hand: psql -1 -v ON_ERROR_STOP=1 -f 004_outbox.sql

ALTER TABLE outbox
    ADD COLUMN delivered_to  text[],                     -- the sinks that have it already
    ADD COLUMN first_sent_at timestamptz;                -- when a sink may first have seen it

-- One token for each lease, greater than all before it: a receiver can tell a late sender.
CREATE SEQUENCE outbox_lease_tokens;

-- Whether an earlier message of the same aggregate still waits.
CREATE INDEX outbox_order ON outbox (aggregate_type, aggregate_id, id) WHERE published_at IS NULL;

-- The outbox under the names that Debezium's outbox event router expects, for readers that query.
-- A connector that reads the log of changes needs the table itself, and is told its names:
--   transforms.outbox.table.field.event.id=idempotency_key
--   transforms.outbox.table.field.event.key=aggregate_id
--   transforms.outbox.table.field.event.type=event_type
--   transforms.outbox.route.by.field=aggregate_type
-- and reads a publication of inserts alone, so that what the dispatcher notes is not a message:
--   CREATE PUBLICATION outbox FOR TABLE outbox WITH (publish = 'insert');
CREATE VIEW outbox_events AS
SELECT coalesce(idempotency_key, 'outbox:' || id) AS id,
       aggregate_type AS aggregatetype,
       aggregate_id   AS aggregateid,
       event_type     AS type,
       payload,
       created_at     AS timestamp,
       id             AS position                        -- insert order, not commit order: no cursor
  FROM outbox;

INSERT INTO hookonce_versions (version, name) VALUES (4, 'outbox');
