-- Example: the newest state of each Shopify order, and a message when it is paid.
--
-- To install or update it, run these commands in this directory. Replace billing if you gave
-- hookonce setup another database. The grants let the responder's role, hookonce, use the tables.
--   cat shopify_orders.sql | sudo -u postgres psql -d billing -q1 -v ON_ERROR_STOP=1 -c 'SET search_path = public, hooks' -f -
--   sudo -u postgres psql -d billing -c 'GRANT SELECT, INSERT, UPDATE ON shopify_orders TO hookonce;'
--
-- Subscribe to orders/create, orders/updated, orders/paid and orders/cancelled.
--
-- Topics arrive in any order, and one change arrives under several of them. The newest updated_at
-- wins; within one second the later lifecycle state, then the greater event id.
--
-- OrderPaid is written once per order: on orders/paid, for a new order that is paid (or free), or for
-- one seen both unpaid and, later, paid. So tagging an order from before the installation writes none.
-- Nor does an event whose order is pending, authorized, partially paid, cancelled or a test.
--
-- Limits:
-- * Refunds, edits, further payments and cancellations change the row but write no message, and may
--   arrive before the payment. Check status and cancelled_at before you ship.
-- * Totals are prices in the shop's currency, with discounts, tax and shipping. Single captures and
--   refunds, failed refunds, disputes (chargebacks) and fees are not booked. Deleted orders stay.
-- * An imported order is announced if Shopify sends orders/paid for it.
-- * An app gets all its shops' orders. shop comes from a header that Shopify does not sign.

DO $$ BEGIN
    IF to_regclass('webhook_handlers') IS NULL THEN
        RAISE 'hookonce''s tables are missing in database %, or not in the search_path: run hookonce migrate first', current_database();
    END IF;
END $$;

CREATE TABLE IF NOT EXISTS shopify_orders (
    id           bigint      PRIMARY KEY,
    name         text,                                   -- as the shop shows it: #1001
    status       text,                                   -- financial_status; may be absent
    total        numeric,
    currency     text,
    updated_at   timestamptz NOT NULL,                   -- Shopify's timestamp of this state
    changed_rank integer     NOT NULL,                   -- tie-breaker for equal timestamps
    changed_by   text        NOT NULL,                   -- its event id
    paid_by      text                                    -- the event that wrote OrderPaid
);
ALTER TABLE shopify_orders
    ADD IF NOT EXISTS shop          text,                -- example.myshopify.com, if known
    ADD IF NOT EXISTS current_total numeric,             -- after edits, returns and refunds
    ADD IF NOT EXISTS cancelled_at  timestamptz,
    ADD IF NOT EXISTS test          boolean,
    ADD IF NOT EXISTS first_unpaid  timestamptz,         -- when it is first known to have awaited payment
    ADD IF NOT EXISTS last_paid     timestamptz;         -- when it was last seen paid and not cancelled

CREATE OR REPLACE FUNCTION shopify_unpaid(status text) RETURNS boolean IMMUTABLE LANGUAGE sql AS $$
    SELECT status IN ('pending', 'authorized', 'partially_paid', 'voided', 'expired')
$$;

UPDATE shopify_orders SET first_unpaid = updated_at      -- stored before this column existed
 WHERE first_unpaid IS NULL AND paid_by IS NULL AND shopify_unpaid(status);

-- Writes OrderPaid once the events so far show a step from unpaid to paid. The caller locks the row.
CREATE OR REPLACE FUNCTION shopify_announce_payment(event jsonb, receipt jsonb) RETURNS void
LANGUAGE plpgsql AS $$
DECLARE
    topic    text        := receipt ->> 'event_type';
    state    text        := event ->> 'financial_status';
    created  timestamptz := event ->> 'created_at';
    updated  timestamptz := event ->> 'updated_at';
    imported boolean     := (event ->> 'processed_at')::timestamptz < created - interval '1 day';
    is_new   boolean     := topic = 'orders/create' OR updated < created + interval '1 minute';
    was_due  boolean     := shopify_unpaid(state) OR topic = 'orders/paid'
                            OR (is_new AND imported IS NOT TRUE);
    is_paid  boolean     := (state = 'paid' OR (topic = 'orders/paid' AND state = 'partially_refunded'))
                            AND event ->> 'cancelled_at' IS NULL;
    o        shopify_orders;
BEGIN
    UPDATE shopify_orders SET first_unpaid = least(first_unpaid, CASE WHEN was_due THEN updated END),
                              last_paid = greatest(last_paid, CASE WHEN is_paid THEN updated END),
                              shop = coalesce(shop, receipt -> 'headers' ->> 'x-shopify-shop-domain')
     WHERE id = (event ->> 'id')::bigint RETURNING * INTO o;
    -- On a development store, remove the condition on test.
    IF o.paid_by IS NULL AND o.first_unpaid <= o.last_paid AND o.test IS NOT TRUE THEN
        UPDATE shopify_orders SET paid_by = receipt ->> 'event_id' WHERE id = o.id;
        INSERT INTO outbox (aggregate_type, aggregate_id, event_type, payload, idempotency_key)
        VALUES ('Order', o.id, 'OrderPaid',
                jsonb_build_object('order', o.name) || jsonb_strip_nulls(jsonb_build_object('shop', o.shop)),
                format('webhook:%s:OrderPaid', receipt ->> 'event_id'));
    END IF;
END $$;

CREATE OR REPLACE FUNCTION shopify_order_changed(event jsonb, receipt jsonb) RETURNS void
LANGUAGE plpgsql AS $$
BEGIN
    IF receipt ? 'tenant' THEN
        RAISE EXCEPTION 'this handler does not keep tenants apart' USING ERRCODE = 'HK001';
    END IF;
    IF event ->> 'id' IS NULL OR event ->> 'updated_at' IS NULL THEN  -- not retryable
        RAISE EXCEPTION 'the order has no id or no updated_at' USING ERRCODE = 'HK001';
    END IF;
    INSERT INTO shopify_orders AS o (id, name, status, total, current_total, currency, cancelled_at, test,
                                     updated_at, changed_rank, changed_by)
    VALUES ((event ->> 'id')::bigint, event ->> 'name', event ->> 'financial_status',
            (event ->> 'total_price')::numeric, (event ->> 'current_total_price')::numeric,
            event ->> 'currency', (event ->> 'cancelled_at')::timestamptz, (event ->> 'test')::boolean,
            (event ->> 'updated_at')::timestamptz,
            coalesce(array_position(ARRAY['pending', 'authorized', 'partially_paid', 'paid',
                                          'partially_refunded', 'refunded', 'voided', 'expired'],
                                    event ->> 'financial_status'), 0)
                + CASE WHEN event ->> 'cancelled_at' IS NULL THEN 0 ELSE 10 END,
            receipt ->> 'event_id')
    ON CONFLICT (id) DO UPDATE SET
        name = excluded.name, status = excluded.status, total = excluded.total,
        current_total = excluded.current_total, currency = excluded.currency,
        cancelled_at = excluded.cancelled_at, test = excluded.test, updated_at = excluded.updated_at,
        changed_rank = excluded.changed_rank, changed_by = excluded.changed_by
      WHERE (o.updated_at, o.changed_rank, o.changed_by)
         <= (excluded.updated_at, excluded.changed_rank, excluded.changed_by);
    PERFORM shopify_announce_payment(event, receipt);
END $$;

INSERT INTO webhook_handlers (provider, event_type, handler)
SELECT 'shopify', topic, 'shopify_order_changed(jsonb, jsonb)'
  FROM unnest(ARRAY['orders/create', 'orders/updated', 'orders/paid', 'orders/cancelled']) AS topic
ON CONFLICT DO NOTHING;
