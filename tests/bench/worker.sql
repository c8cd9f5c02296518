-- The effect of worker.py: the three rows that the built-in handler writes for a payment.
CREATE FUNCTION book(event text, invoice text, customer text, paid bigint, unit text) RETURNS void LANGUAGE plpgsql AS $$
BEGIN
    INSERT INTO invoices (id, customer_id, status, amount_paid, paid_at, currency)
    VALUES (invoice, customer, 'paid', paid, now(), unit)
        ON CONFLICT (id) DO UPDATE SET status = 'paid', amount_paid = paid;
    -- Without ON CONFLICT, so that a second effect fails the run.
    INSERT INTO ledger_entries (invoice_id, kind, amount, currency, event_id) VALUES (invoice, 'payment', paid, unit, event);
    INSERT INTO outbox (aggregate_type, aggregate_id, event_type, payload, idempotency_key)
    VALUES ('Invoice', invoice, 'InvoicePaymentBooked', jsonb_build_object('invoice_id', invoice, 'amount', paid, 'currency', unit), event);
END $$;

CREATE FUNCTION book_event(event jsonb) RETURNS void LANGUAGE plpgsql AS $$
DECLARE
    invoice jsonb := event #> '{data,object}';
BEGIN
    PERFORM book(event ->> 'id', invoice ->> 'id', invoice ->> 'customer', (invoice ->> 'amount_paid')::bigint, invoice ->> 'currency');
END $$;

ALTER TABLE ledger_entries ADD booked_at timestamptz DEFAULT clock_timestamp();
