-- Example: orders paid through Stripe Checkout.
--
-- To install or update it, run these commands in this directory. Replace billing if you gave
-- hookonce setup another database. The grants let the responder's role, hookonce, use the tables.
--   cat stripe_orders.sql | sudo -u postgres psql -d billing -q1 -v ON_ERROR_STOP=1 -c 'SET search_path = public, hooks' -f -
--   sudo -u postgres psql -d billing -c 'GRANT SELECT, UPDATE ON orders TO hookonce;'
--
-- The site creates the order and passes its id to the session as client_reference_id. Subscribe to
-- checkout.session.completed and checkout.session.async_payment_succeeded.
--
-- total is your price. Checkout may apply a discount (up to 100%), add tax and shipping, or convert
-- the currency: amount_paid is what it charged. An order stays open while a delayed payment is
-- pending, if that fails, and if the session expires.
--
-- Limits:
-- * Parked for review: another price (such as a quantity that the buyer changed), a second payment
--   for one order, a session that names no order. An unknown order, such as another shop's, is
--   retried until the event is an hour old, then parked.
-- * Manual capture is not followed: only the session's payment_status counts.
-- * For a subscription only the checkout counts, not the renewals.
-- * Test payments pay orders too, unless the endpoint has livemode = true.
-- * Refunds and disputes need stripe_order_refunds.sql.

DO $$ BEGIN
    IF to_regclass('webhook_handlers') IS NULL THEN
        RAISE 'hookonce''s tables are missing in database %, or not in the search_path: run hookonce migrate first', current_database();
    END IF;
END $$;

CREATE TABLE IF NOT EXISTS orders (
    id         text        PRIMARY KEY,
    total      bigint      NOT NULL,                     -- minor units of the currency
    currency   text        NOT NULL,                     -- as Stripe writes it: usd
    paid_at    timestamptz,
    paid_by    text,                                     -- the checkout session that paid it
    payment_id text                                      -- pi_…, which its refunds name
);
ALTER TABLE orders
    ADD IF NOT EXISTS amount_paid   bigint,              -- minor units of paid_currency
    ADD IF NOT EXISTS paid_currency text,
    ADD IF NOT EXISTS invoice_id    text,                -- in_…: a subscription's checkout names no payment
    ADD IF NOT EXISTS subscription_id text;              -- sub_…: older sessions name no invoice either
UPDATE orders SET amount_paid = total, paid_currency = currency  -- paid before these columns existed
 WHERE paid_by IS NOT NULL AND amount_paid IS NULL;

-- Whether a session charges price in the currency unit, exactly or with adjustments that add up.
CREATE OR REPLACE FUNCTION checkout_matches(session jsonb, price bigint, unit text)
RETURNS boolean
IMMUTABLE LANGUAGE sql AS $$
    SELECT ((unit = s.currency AND price = s.amount_total)
            OR (unit = s.currency AND price IN (s.amount_subtotal, s.amount_total + d.amount_discount)
                -- What remains is the tax that the prices did not include.
                AND s.amount_total - s.amount_subtotal + coalesce(d.amount_discount, 0)
                    - coalesce(d.amount_shipping, 0) BETWEEN 0 AND coalesce(d.amount_tax, 0))
            -- Before 2025-03-31, Adaptive Pricing puts the session into the buyer's currency.
            OR (unit = c.source_currency AND price IN (c.amount_subtotal, c.amount_total))) IS TRUE
      FROM jsonb_to_record(session) AS s (currency text, amount_subtotal bigint, amount_total bigint,
                                          total_details jsonb, currency_conversion jsonb),
           jsonb_to_record(s.total_details)
               AS d (amount_discount bigint, amount_shipping bigint, amount_tax bigint),
           jsonb_to_record(s.currency_conversion)
               AS c (source_currency text, amount_subtotal bigint, amount_total bigint)
$$;

CREATE OR REPLACE FUNCTION order_checkout(event jsonb, receipt jsonb)
RETURNS void LANGUAGE plpgsql AS $$
DECLARE
    session jsonb := event #> '{data,object}';
    created timestamptz := to_timestamp((event ->> 'created')::bigint);
    ordered orders;
BEGIN
    IF receipt ? 'tenant' THEN
        RAISE EXCEPTION 'this handler does not keep tenants apart' USING ERRCODE = 'HK001';
    END IF;
    -- A session in setup mode only saves a card. With a delayed payment method, a completed session is
    -- unpaid until the second event arrives.
    IF session ->> 'mode' = 'setup' OR session ->> 'payment_status' = 'unpaid' THEN
        RETURN;
    END IF;
    -- Errors that a retry cannot fix go to manual review. A missing member is null, hence coalesce.
    IF coalesce(session ->> 'payment_status', '') NOT IN ('paid', 'no_payment_required') THEN
        RAISE EXCEPTION 'the session has no payment status' USING ERRCODE = 'HK001';
    ELSIF session ->> 'id' IS NULL OR session ->> 'client_reference_id' IS NULL THEN
        RAISE EXCEPTION 'the session names no order' USING ERRCODE = 'HK001';
    END IF;
    -- The lock makes two sessions for one order wait for each other.
    SELECT * INTO ordered FROM orders WHERE id = session ->> 'client_reference_id' FOR UPDATE;
    IF NOT FOUND THEN  -- perhaps not committed yet: retry for an hour, then park
        RAISE EXCEPTION 'there is no order %', session ->> 'client_reference_id'
            USING ERRCODE = CASE WHEN created < now() - interval '1 hour' THEN 'HK001' ELSE 'P0001' END;
    ELSIF NOT checkout_matches(session, ordered.total, ordered.currency) THEN
        RAISE EXCEPTION 'order % has a different amount', ordered.id USING ERRCODE = 'HK001';
    ELSIF ordered.paid_by IS NOT NULL AND ordered.paid_by <> session ->> 'id' THEN
        RAISE EXCEPTION 'order % was paid by another session', ordered.id USING ERRCODE = 'HK001';
    END IF;
    IF ordered.paid_by IS NULL THEN  -- before the UPDATE, which may write a refund message
        INSERT INTO outbox (aggregate_type, aggregate_id, event_type, payload, idempotency_key)
        VALUES ('Order', ordered.id, 'OrderPaid',
                jsonb_build_object('order_id', ordered.id, 'total', ordered.total,
                                   'currency', ordered.currency,
                                   'amount_paid', session -> 'amount_total',
                                   'paid_currency', session -> 'currency',
                                   'email', session #>> '{customer_details,email}'),
                format('webhook:%s:OrderPaid', receipt ->> 'event_id'));
    END IF;
    UPDATE orders SET paid_at = least(paid_at, created),
                      amount_paid = (session ->> 'amount_total')::bigint,
                      paid_currency = session ->> 'currency',
                      paid_by = session ->> 'id',
                      payment_id = coalesce(session #>> '{payment_intent,id}',
                                            session ->> 'payment_intent'),
                      invoice_id = coalesce(session #>> '{invoice,id}', session ->> 'invoice'),
                      subscription_id = coalesce(session #>> '{subscription,id}', session ->> 'subscription')
     WHERE id = ordered.id;
END $$;

INSERT INTO webhook_handlers (provider, event_type, handler) VALUES
    ('stripe', 'checkout.session.completed', 'order_checkout(jsonb, jsonb)'),
    ('stripe', 'checkout.session.async_payment_succeeded', 'order_checkout(jsonb, jsonb)')
ON CONFLICT DO NOTHING;
