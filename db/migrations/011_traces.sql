-- 011: who did what, what became of a receipt, and words to find it by.
-- By hand: psql -1 -v ON_ERROR_STOP=1 -f 011_traces.sql

-- What people did with hookonce's commands.
CREATE TABLE hookonce_actions (
    id      bigint      GENERATED ALWAYS AS IDENTITY PRIMARY KEY,
    at      timestamptz NOT NULL DEFAULT now(),
    who     text        NOT NULL,                        -- the person behind sudo, or a login's
    command text        NOT NULL,                        -- retry --endpoint shop
    changed bigint      NOT NULL DEFAULT 0,              -- receipts, messages, …
    note    text
);

-- What a receipt's row forgets: the errors of earlier attempts, and who gave it back.
CREATE TABLE hookonce_history (
    provider text        NOT NULL,
    endpoint text        NOT NULL,
    event_id text        NOT NULL,
    at       timestamptz NOT NULL DEFAULT now(),
    attempt  integer,                                    -- null: a person's deed
    what     text        NOT NULL                        -- the error, or the deed
);
CREATE INDEX hookonce_history_event ON hookonce_history (event_id);
CREATE INDEX hookonce_history_at ON hookonce_history USING brin (at);

-- Runs for failures, and for what a person's command changes: that sets hookonce.action. With the
-- owner's rights, as the role of a worker may have none here.
CREATE FUNCTION hookonce_remember() RETURNS trigger
LANGUAGE plpgsql SECURITY DEFINER SET search_path = pg_catalog, pg_temp AS $$
DECLARE
    insertion text := format('INSERT INTO %I.hookonce_history VALUES ($1, $2, $3, $4, $5, $6)', TG_TABLE_SCHEMA);
    deed      text := nullif(current_setting('hookonce.action', true), '');
BEGIN
    IF deed IS NOT NULL THEN
        EXECUTE insertion USING NEW.provider, NEW.endpoint, NEW.event_id, now(), NULL::integer, deed;
        RETURN NULL;
    END IF;
    IF OLD.last_error IS NOT NULL AND OLD.attempts = 2 THEN -- that of the delivery itself
        EXECUTE format('INSERT INTO %1$I.hookonce_history SELECT $1, $2, $3, $4, 1, $5 WHERE NOT EXISTS
                        (SELECT FROM %1$I.hookonce_history WHERE (provider, endpoint, event_id) = ($1, $2, $3))',
                       TG_TABLE_SCHEMA)
          USING OLD.provider, OLD.endpoint, OLD.event_id, OLD.received_at, OLD.last_error;
    END IF;
    EXECUTE insertion USING NEW.provider, NEW.endpoint, NEW.event_id, now(), NEW.attempts, NEW.last_error;
    RETURN NULL;
END $$;
CREATE TRIGGER hookonce_remember AFTER UPDATE OF last_error, outcome ON webhook_inbox FOR EACH ROW
    WHEN (NEW.processed_at IS NULL AND NEW.last_error IS NOT NULL
          OR current_setting('hookonce.action', true) <> '')
    EXECUTE FUNCTION hookonce_remember();

-- What a person may ask for, besides the event's id: customers, invoices, orders, e-mail addresses.
-- The parts are taken out first, so that a large payload is unpacked three times and not forty.
CREATE FUNCTION hookonce_words(payload jsonb) RETURNS text[] LANGUAGE sql IMMUTABLE PARALLEL SAFE AS $$
    SELECT ARRAY[
               lower(o ->> 'id'), lower(o ->> 'customer'), lower(o #>> '{customer,id}'), lower(o ->> 'customer_email'),
               lower(o ->> 'receipt_email'), lower(o ->> 'email'), lower(o ->> 'invoice'), lower(o ->> 'subscription'),
               lower(o ->> 'payment_intent'), lower(o ->> 'charge'), lower(o ->> 'number'), lower(o ->> 'client_reference_id'),
               lower(o #>> '{customer_details,email}'), lower(o #>> '{billing_details,email}'), lower(o #>> '{metadata,order_id}'),
               lower(d ->> 'id'), lower(d ->> 'email'), lower(d ->> 'customer_id'), lower(d #>> '{customer,email}'),
               lower(d ->> 'subscription_id'), lower(d ->> 'transaction_id'), lower(d ->> 'order_id'), lower(d ->> 'invoice_id'),
               lower(d ->> 'invoice_number'),
               lower(p ->> 'id'), lower(p ->> 'name'), lower(p ->> 'number'), lower(p ->> 'reference'), lower(p ->> 'email'),
               lower(p ->> 'contact_email'), lower(p ->> 'order_id'), lower(p ->> 'order_number'), lower(p ->> 'invoice_id'),
               lower(p ->> 'customer_id'), lower(p #>> '{customer,id}'), lower(p #>> '{customer,email}'),
               lower(p #>> '{billing,email}'), lower(p #>> '{user,email}'), lower(p #>> '{repository,full_name}'),
               lower(p #>> '{resource,id}'), lower(p #>> '{resource,invoice_id}'), lower(p #>> '{resource,custom_id}'),
               lower(p #>> '{resource,payer,email_address}')]
      FROM (SELECT payload || '{}' AS p, payload -> 'data' AS d, payload #> '{data,object}' AS o OFFSET 0) AS parts
     WHERE jsonb_typeof(payload) = 'object'
$$;

-- For some hundred receipts each, which words they have, as numbers made of them. hookonce find and
-- purge write it, so that no delivery has to.
CREATE TABLE hookonce_index (
    since timestamptz NOT NULL,                          -- received_at of the first and the last
    until timestamptz NOT NULL,
    words integer[]   NOT NULL
);
ALTER TABLE hookonce_index ALTER words SET STORAGE EXTERNAL; -- there is nothing in them to compress

-- Receipts by time. New ones go wherever an old page has room after a vacuum, and a BRIN index then
-- finds most of a large table. There hookonce migrate builds it afterwards, while deliveries go on.
DO $$
BEGIN
    IF pg_relation_size('webhook_inbox') < 67108864 THEN
        CREATE INDEX webhook_inbox_time ON webhook_inbox (received_at);
        DROP INDEX webhook_inbox_received;
    END IF;
END $$;

-- Nobody but the owner has any right on a new table, whatever a host gives by itself; the operator's
-- role, which may give receipts back, writes down who did it.
DO $$
DECLARE
    given record;
BEGIN
    FOR given IN SELECT DISTINCT c.oid::regclass AS relation,
                        CASE grantee WHEN 0 THEN 'PUBLIC' ELSE quote_ident(pg_get_userbyid(grantee)) END AS role
                   FROM pg_class AS c, aclexplode(c.relacl)
                  WHERE c.oid IN ('hookonce_actions'::regclass, 'hookonce_actions_id_seq'::regclass,
                                 'hookonce_history'::regclass, 'hookonce_index'::regclass)
                    AND grantee <> c.relowner LOOP
        EXECUTE format('REVOKE ALL ON %s FROM %s', given.relation, given.role);
    END LOOP;
    FOR given IN SELECT DISTINCT grantee::regrole AS role FROM pg_attribute, aclexplode(attacl)
                  WHERE attrelid = 'webhook_inbox'::regclass AND attname = 'attempts'
                    AND privilege_type = 'UPDATE' AND grantee <> 0 LOOP
        EXECUTE format('GRANT SELECT, INSERT ON hookonce_actions, hookonce_index TO %s', given.role);
        EXECUTE format('GRANT SELECT ON hookonce_history TO %s', given.role);
    END LOOP;
END $$;

INSERT INTO hookonce_versions (version, name) VALUES (11, 'traces');
