-- name: invoice_effect
-- The effect of the built-in handlers for Stripe's invoices; a part of the receive statement
-- (receive.sql). Each event carries the whole invoice, so one effect serves all types: insert the
-- invoice if it is missing, move its status forward and, for a payment, book it and publish it.
--
-- The final state does not depend on the order of delivery. The status only moves along
-- draft -> open -> uncollectible -> paid or void, and paid_at is the time of the earliest payment.
--
-- $11 invoice, $12 customer, $13 status, $14 amount paid, $15 time of payment, $16 currency, $17
-- whether the event is a payment. In a batch, $11 is null for events of other types.
, invoice AS (
    INSERT INTO invoices AS i (id, customer_id, status, amount_paid, paid_at, currency, livemode,
                               account)
    SELECT $11, $12, $13, $14, CASE WHEN $17 THEN coalesce(to_timestamp($15), now()) END,
           $16, livemode, account
      FROM receipt
      --batch WHERE $11[n] IS NOT NULL
        -- The update has no WHERE, so that the invoice is always locked and returned.
        ON CONFLICT (id) DO UPDATE SET
           status = CASE WHEN i.status = ANY ('{paid,void}') THEN i.status
                         WHEN excluded.status = ANY ('{paid,void}') THEN excluded.status
                         WHEN 'uncollectible' IN (i.status, excluded.status) THEN 'uncollectible'
                         WHEN 'open' IN (i.status, excluded.status) THEN 'open'
                         ELSE 'draft' END,
           amount_paid = CASE WHEN i.status = 'void' THEN i.amount_paid
                              ELSE greatest(i.amount_paid, excluded.amount_paid) END,
           paid_at = CASE WHEN i.status = 'void' THEN i.paid_at
                          ELSE least(i.paid_at, excluded.paid_at) END,
           customer_id = coalesce(i.customer_id, excluded.customer_id),
           currency = coalesce(i.currency, excluded.currency),
           livemode = coalesce(i.livemode, excluded.livemode),
           account = coalesce(i.account, excluded.account),
           updated_at = now()
    RETURNING id, status
              --batch , array_position($11, id) AS n
), booking AS (
    INSERT INTO ledger_entries (invoice_id, kind, amount, currency, event_id)
    SELECT id, 'payment', $14, $16, $3 FROM invoice
     -- An invoice that is both paid and voided keeps the first of the two, and gets a review.
     WHERE CASE WHEN $17 AND status = 'void' OR $13 = 'void' AND status = 'paid'
                THEN NOT webhook_review($1, $2, $3,
                     CASE status WHEN 'void' THEN 'payment_for_void_invoice'
                                 ELSE 'void_for_paid_invoice' END,
                     jsonb_build_object('invoice_id', id, 'amount', $14, 'currency', $16))
                ELSE $17 AND $14 > 0 AND status = 'paid' END
        -- The business key: an invoice is booked once, even if its payment has two event ids.
        ON CONFLICT (invoice_id, kind) DO NOTHING
    RETURNING invoice_id AS id
              --batch , array_position($11, invoice_id) AS n
), message AS (
    -- A trigger on the inbox has set hookonce.test if the event is test traffic.
    INSERT INTO outbox (aggregate_type, aggregate_id, event_type, payload, idempotency_key,
                        source_provider, source_endpoint, source_event_id, test)
    SELECT 'Invoice', id, 'InvoicePaymentBooked',
           jsonb_build_object('invoice_id', id, 'amount', $14, 'currency', $16),
           'webhook:' || $3 || ':InvoicePaymentBooked',
           $1, $2, $3, (current_setting('hookonce.test', true) = $3) IS TRUE
      FROM booking
)
