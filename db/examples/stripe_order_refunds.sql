-- Example: how much of each order was refunded, with a message per change.
--
-- To install or update it, run these commands in this directory. Replace billing if you gave
-- hookonce setup another database. The grants let the responder's role, hookonce, use the tables.
--   cat stripe_orders.sql stripe_refunds.sql stripe_order_refunds.sql | sudo -u postgres psql -d billing -q1 -v ON_ERROR_STOP=1 -c 'SET search_path = public, hooks' -f -
--   sudo -u postgres psql -d billing -c 'GRANT SELECT, UPDATE ON orders TO hookonce;'
--   sudo -u postgres psql -d billing -c 'GRANT SELECT, INSERT, UPDATE ON payment_return_facts, payment_invoices TO hookonce;'
--   sudo -u postgres psql -d billing -c 'GRANT SELECT, INSERT ON payment_returns TO hookonce;'
--   sudo -u postgres psql -d billing -c 'GRANT SELECT ON order_states TO hookonce;'
--
-- A refund names the payment, not the order, and may arrive before the checkout. A checkout in
-- subscription mode names no payment, so a third event must link the two: subscribe to invoice.paid too.
-- Whichever arrives last writes OrderRefunded. A failed refund or a won dispute writes it again, with a
-- lower amount.
--
-- Limits, besides those of the other two files:
-- * For a subscription only refunds of the checkout's invoice count, not those of renewals.
-- * A dispute counts as refunded while Stripe withholds the funds.

DO $$ BEGIN
    IF to_regclass('webhook_handlers') IS NULL THEN
        RAISE 'hookonce''s tables are missing in database %, or not in the search_path: run hookonce migrate first', current_database();
    END IF;
END $$;

-- The subscription whose first invoice a payment was for.
ALTER TABLE payment_invoices ADD IF NOT EXISTS subscription_id text;
CREATE INDEX IF NOT EXISTS payment_invoices_invoice_id_idx ON payment_invoices (invoice_id);
CREATE INDEX IF NOT EXISTS payment_invoices_subscription_id_idx ON payment_invoices (subscription_id);

-- Before 2025-03-31, invoice.paid names the payment. Binding a handler to that type would replace the
-- built-in one, so a trigger reads the event when it is processed.
CREATE OR REPLACE FUNCTION invoice_names_payment() RETURNS trigger
LANGUAGE plpgsql SET search_path FROM CURRENT AS $$
DECLARE
    o       jsonb := NEW.payload #> '{data,object}';
    payment text  := coalesce(o ->> 'payment_intent', o ->> 'charge');
BEGIN
    IF payment <> '' AND o ->> 'id' <> '' AND strpos(NEW.endpoint, '/') = 0 THEN  -- not a tenant's
        PERFORM pg_advisory_xact_lock(hashtextextended(payment, 0));
        INSERT INTO payment_invoices VALUES (payment, o ->> 'id',
               CASE o ->> 'billing_reason' WHEN 'subscription_create' THEN o ->> 'subscription' END)
        ON CONFLICT (payment_id) DO UPDATE SET subscription_id = excluded.subscription_id;
    END IF;
    RETURN NULL;
END $$;

-- Status of each order: open, paid, partly refunded or refunded. returned is in paid_currency.
-- last_return is the order's latest entry in payment_returns.
CREATE OR REPLACE VIEW order_states AS
SELECT id, total, currency, paid_at, returned,
       CASE WHEN paid_by IS NULL THEN 'open' WHEN returned <= 0 THEN 'paid'
            WHEN returned < coalesce(amount_paid, total) THEN 'partly refunded'
            ELSE 'refunded' END AS state,
       amount_paid, paid_currency, last_return
  FROM orders AS o, LATERAL (
       SELECT -coalesce(sum(r.amount), 0)::bigint AS returned, max(r.id) AS last_return
         FROM payment_returns AS r
        WHERE r.payment_id = ANY (o.payment_id || ARRAY(
              SELECT i.payment_id FROM payment_invoices AS i
               WHERE i.invoice_id = o.invoice_id OR i.subscription_id = o.subscription_id))) AS returns;

-- Runs for a new refund, for a paid order, and for a new link between a payment and an invoice.
CREATE OR REPLACE FUNCTION order_returned() RETURNS trigger LANGUAGE plpgsql AS $$
DECLARE
    invoice      text;
    subscription text;
BEGIN
    -- The locks serialize those three, so that the last one sees the others. The payment's lock is
    -- the same as in payment_returned, and always comes first.
    PERFORM pg_advisory_xact_lock(hashtextextended(NEW.payment_id, 0));
    IF TG_TABLE_NAME = 'orders' THEN
        SELECT NEW.invoice_id, NEW.subscription_id INTO invoice, subscription;
    ELSE
        SELECT invoice_id, subscription_id INTO invoice, subscription
          FROM payment_invoices WHERE payment_id = NEW.payment_id;
    END IF;
    PERFORM pg_advisory_xact_lock(hashtextextended(invoice, 0));
    PERFORM pg_advisory_xact_lock(hashtextextended(subscription, 0));
    INSERT INTO outbox (aggregate_type, aggregate_id, event_type, payload, idempotency_key)
    SELECT 'Order', o.id, 'OrderRefunded',
           jsonb_build_object('order_id', o.id, 'state', o.state, 'returned', o.returned,
                              'currency', coalesce(o.paid_currency, o.currency)),
           format('order:%s:returned:%s', o.id, o.last_return)
      FROM order_states AS o
     WHERE o.id IN (SELECT id FROM orders WHERE payment_id = NEW.payment_id OR invoice_id = invoice
                                             OR subscription_id = subscription)
       AND o.last_return IS NOT NULL
    ON CONFLICT (idempotency_key) DO NOTHING;
    RETURN NULL;
END $$;

CREATE UNIQUE INDEX IF NOT EXISTS orders_payment_id_idx ON orders (payment_id);
CREATE INDEX IF NOT EXISTS orders_invoice_id_idx ON orders (invoice_id);
CREATE INDEX IF NOT EXISTS orders_subscription_id_idx ON orders (subscription_id);
DROP TRIGGER IF EXISTS invoice_names_payment ON webhook_inbox;
CREATE TRIGGER invoice_names_payment AFTER INSERT OR UPDATE OF outcome ON webhook_inbox
    FOR EACH ROW WHEN (NEW.event_type = 'invoice.paid' AND NEW.provider = 'stripe' AND NEW.outcome = 'processed')
    EXECUTE FUNCTION invoice_names_payment();
DROP TRIGGER IF EXISTS returned ON payment_returns;
CREATE TRIGGER returned AFTER INSERT ON payment_returns
    FOR EACH ROW EXECUTE FUNCTION order_returned();
DROP TRIGGER IF EXISTS returned ON payment_invoices;
CREATE TRIGGER returned AFTER INSERT OR UPDATE ON payment_invoices
    FOR EACH ROW EXECUTE FUNCTION order_returned();
DROP TRIGGER IF EXISTS returned ON orders;
CREATE TRIGGER returned AFTER UPDATE OF payment_id, invoice_id, subscription_id ON orders
    FOR EACH ROW EXECUTE FUNCTION order_returned();
