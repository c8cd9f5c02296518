-- Example: orders paid by PayPal, with their refunds and chargebacks.
--
-- To install or update it, run these commands in this directory. Replace billing if you gave
-- hookonce setup another database. The grants let the responder's role, hookonce, use the tables.
--   cat paypal_orders.sql | sudo -u postgres psql -d billing -q1 -v ON_ERROR_STOP=1 -c 'SET search_path = public, hooks' -f -
--   sudo -u postgres psql -d billing -c 'GRANT SELECT, UPDATE ON paypal_orders TO hookonce;'
--   sudo -u postgres psql -d billing -c 'GRANT SELECT, INSERT ON paypal_payments, paypal_refunds, paypal_order_states TO hookonce;'
--
-- The site creates the order and passes its id as custom_id of the purchase unit. total includes tax,
-- shipping and discounts. Subscribe to the event types at the end of this file.
--
-- PayPal signs only a checksum of an event. Before you ship goods for OrderPaid, look up payment_id
-- in PayPal's API.
--
-- An order stays open while its payment is only authorized, or pending, denied or declined. A refund
-- counts until it fails or is cancelled, and a reversal (chargeback) counts as a refund. Both name
-- the payment, not the order, and may arrive first: whichever arrives second writes the message.
--
-- Limits:
-- * One capture pays an order. Parked for review: partial and further captures, another currency, no
--   custom_id. An unknown order, such as another shop's, is retried until the event is an hour old,
--   then parked.
-- * Holds during a dispute are not booked, nor is money that returns after a won dispute. A dispute
--   that ends other than in the buyer's favour is parked: if PayPal repaid a reversal, insert a
--   negative amount into paypal_refunds.
-- * Refunds of unknown payments, such as those before the installation, are kept but change no order.
-- * Amounts are gross, and refunds are taken to be in the order's currency. Fees and conversion are
--   not booked, nor are subscriptions (PAYMENT.SALE.*) and free orders, which have no capture.
-- * Sandbox payments look like real ones: give their endpoint another database.

DO $$ BEGIN
    IF to_regclass('webhook_handlers') IS NULL THEN
        RAISE 'hookonce''s tables are missing in database %, or not in the search_path: run hookonce migrate first', current_database();
    END IF;
END $$;

CREATE TABLE IF NOT EXISTS paypal_orders (
    id       text    PRIMARY KEY,
    total    numeric NOT NULL,                           -- as PayPal writes amounts: 20.00
    currency text    NOT NULL                            -- EUR
);

CREATE TABLE IF NOT EXISTS paypal_payments (
    id       text        PRIMARY KEY,                    -- the capture id
    order_id text        NOT NULL UNIQUE REFERENCES paypal_orders,
    paid_at  timestamptz NOT NULL
);

CREATE TABLE IF NOT EXISTS paypal_refunds (
    id         text    PRIMARY KEY,
    payment_id text    NOT NULL,
    amount     numeric NOT NULL                          -- below 0: undoes a refund that failed
);
CREATE INDEX IF NOT EXISTS paypal_refunds_payment_id_idx ON paypal_refunds (payment_id);

-- Status of each order: open, paid, partly refunded or refunded.
CREATE OR REPLACE VIEW paypal_order_states AS
SELECT o.id, o.total, o.currency, p.id AS payment_id, p.paid_at, r.returned,
       CASE WHEN p.id IS NULL THEN 'open' WHEN r.returned = 0 THEN 'paid'
            WHEN r.returned < o.total THEN 'partly refunded' ELSE 'refunded' END AS state
  FROM paypal_orders AS o LEFT JOIN paypal_payments AS p ON p.order_id = o.id,
       LATERAL (SELECT coalesce(sum(amount), 0) AS returned
                  FROM paypal_refunds WHERE payment_id = p.id) AS r;

-- Writes the messages for a change in a payment's order. previous: what was returned before the
-- change, null for a new payment. OrderPaid comes first, but not while all of the money is returned.
DROP FUNCTION IF EXISTS paypal_order_told(text, boolean);  -- from an earlier version
CREATE OR REPLACE FUNCTION paypal_order_changed(payment text, previous numeric) RETURNS void
LANGUAGE sql AS $$
    INSERT INTO outbox (aggregate_type, aggregate_id, event_type, payload, idempotency_key)
    SELECT 'Order', id, m.type,
           jsonb_build_object('order_id', id, 'payment_id', payment, 'state', m.state,
                              'returned', m.returned, 'total', total, 'currency', currency),
           concat_ws(':', 'paypal', payment, m.returned, nullif(m.failures, 0))
      FROM paypal_order_states AS o,
           LATERAL (SELECT 'OrderPaid', 'paid', 0, 0
                     WHERE o.state <> 'refunded' AND coalesce(previous, total) >= total
                    UNION ALL
                    -- After a failure an amount can occur again, and needs another key.
                    SELECT 'OrderRefunded', o.state, o.returned,
                           (SELECT count(*) FROM paypal_refunds WHERE payment_id = payment AND amount < 0)
                     WHERE o.returned <> coalesce(previous, 0)) AS m (type, state, returned, failures)
     WHERE payment_id = payment ORDER BY m.type
    ON CONFLICT (idempotency_key) DO NOTHING
$$;

CREATE OR REPLACE FUNCTION paypal_paid(event jsonb) RETURNS void LANGUAGE plpgsql AS $$
DECLARE
    o       jsonb := event -> 'resource';
    created timestamptz := event ->> 'create_time';
    ordered paypal_orders;
BEGIN
    IF o ->> 'status' IN ('PENDING', 'DECLINED', 'FAILED') THEN
        RETURN;
    ELSIF o ->> 'id' IS NULL OR o ->> 'custom_id' IS NULL THEN  -- not retryable
        RAISE EXCEPTION 'the payment has no id, or names no order' USING ERRCODE = 'HK001';
    END IF;
    -- The lock serializes a payment and its refund.
    PERFORM pg_advisory_xact_lock(hashtextextended(o ->> 'id', 0));
    SELECT * INTO ordered FROM paypal_orders WHERE id = o ->> 'custom_id' FOR UPDATE;
    IF NOT FOUND THEN  -- perhaps not committed yet: retry for an hour, then park
        RAISE EXCEPTION 'there is no order %', o ->> 'custom_id'
            USING ERRCODE = CASE WHEN created < now() - interval '1 hour' THEN 'HK001' ELSE 'P0001' END;
    ELSIF ordered.total IS DISTINCT FROM (o #>> '{amount,value}')::numeric
          OR ordered.currency IS DISTINCT FROM o #>> '{amount,currency_code}' THEN
        RAISE EXCEPTION 'order % has a different amount', ordered.id USING ERRCODE = 'HK001';
    ELSIF EXISTS (SELECT FROM paypal_payments WHERE order_id = ordered.id AND id <> o ->> 'id') THEN
        RAISE EXCEPTION 'order % was paid by another payment', ordered.id USING ERRCODE = 'HK001';
    END IF;
    INSERT INTO paypal_payments
    VALUES (o ->> 'id', ordered.id, coalesce((o ->> 'create_time')::timestamptz, now()))
    ON CONFLICT (id) DO NOTHING;
    IF FOUND THEN
        PERFORM paypal_order_changed(o ->> 'id', NULL);
    END IF;
END $$;

CREATE OR REPLACE FUNCTION paypal_refunded(event jsonb) RETURNS void LANGUAGE plpgsql AS $$
DECLARE
    o        jsonb   := event -> 'resource';
    payment  text    := (SELECT max(substring(link ->> 'href' FROM '/captures/([^/]+)$'))
                           FROM jsonb_path_query(o, '$.links[*] ? (@.rel == "up")') AS link);
    gone     numeric := abs((o #>> '{amount,value}')::numeric);  -- a debit, regardless of sign
    previous numeric;
BEGIN
    IF o ->> 'id' IS NULL OR gone IS NULL OR payment IS NULL THEN
        RAISE EXCEPTION 'the refund has no id, amount or payment' USING ERRCODE = 'HK001';
    END IF;
    PERFORM pg_advisory_xact_lock(hashtextextended(payment, 0));
    SELECT returned INTO previous FROM paypal_order_states WHERE payment_id = payment;
    INSERT INTO paypal_refunds
    SELECT o ->> 'id', payment, gone
    UNION ALL
    SELECT (o ->> 'id') || ':failed', payment, -gone WHERE o ->> 'status' IN ('FAILED', 'CANCELLED')
    ON CONFLICT (id) DO NOTHING;
    PERFORM paypal_order_changed(payment, previous);
END $$;

-- The outcome does not say whether a reversal was repaid, or only a hold was lifted.
CREATE OR REPLACE FUNCTION paypal_dispute_resolved(event jsonb) RETURNS void LANGUAGE plpgsql AS $$
BEGIN
    IF event #>> '{resource,dispute_outcome,outcome_code}' IS DISTINCT FROM 'RESOLVED_BUYER_FAVOUR' THEN
        RAISE EXCEPTION 'a dispute ended: check whether PayPal repaid a reversal' USING ERRCODE = 'HK001';
    END IF;
END $$;

INSERT INTO webhook_handlers (provider, event_type, handler) VALUES
    ('paypal', 'PAYMENT.CAPTURE.COMPLETED', 'paypal_paid(jsonb)'),
    ('paypal', 'PAYMENT.CAPTURE.REFUNDED', 'paypal_refunded(jsonb)'),
    ('paypal', 'PAYMENT.CAPTURE.REVERSED', 'paypal_refunded(jsonb)'),
    ('paypal', 'PAYMENT.REFUND.FAILED', 'paypal_refunded(jsonb)'),
    ('paypal', 'CUSTOMER.DISPUTE.RESOLVED', 'paypal_dispute_resolved(jsonb)')
ON CONFLICT DO NOTHING;
