-- Example: a ledger of Stripe's refunds and disputes, with a message per entry.
--
-- To install or update it, run these commands in this directory. Replace billing if you gave
-- hookonce setup another database. The grants let the responder's role, hookonce, use the tables.
--   cat stripe_refunds.sql | sudo -u postgres psql -d billing -q1 -v ON_ERROR_STOP=1 -c 'SET search_path = public, hooks' -f -
--   sudo -u postgres psql -d billing -c 'GRANT SELECT, INSERT, UPDATE ON payment_return_facts, payment_invoices TO hookonce;'
--   sudo -u postgres psql -d billing -c 'GRANT SELECT, INSERT ON payment_returns TO hookonce;'
--
-- Subscribe to all of these events that your API version offers:
--   charge.captured, charge.expired, charge.refunded, charge.refund.updated,
--   refund.created, refund.updated, refund.failed, invoice_payment.paid,
--   charge.dispute.closed, charge.dispute.funds_withdrawn, charge.dispute.funds_reinstated
--
-- Several events report one refund: some have its amount, others only the charge's sum of refunds.
-- So the facts are kept, and the ledger gets the difference between their total and what is booked.
-- The final balance is the same in any order of events; on the way, one entry may undo another.
-- The uncaptured part of an authorization is not a refund, even where Stripe reports it as one.
--
-- Limits:
-- * Amounts are in the payment's currency. Fees, exchange differences, Connect transfers and credit
--   notes without a refund are not booked. If the account has another currency, a partly won
--   dispute counts as won.
-- * All payments that reach the endpoint count: other shops', and tests unless livemode = true.
-- * A refund from before the installation is booked with its charge's next event. If a refund of
--   that charge fails and another follows, too little may be booked. An invoice that was paid before
--   the installation lacks its payment in invoice_balances.
-- * If a partial capture's charge.captured is missing and the amounts are ambiguous, the capture is
--   assumed to have used the endpoint's API version.

DO $$ BEGIN
    IF to_regclass('webhook_handlers') IS NULL THEN
        RAISE 'hookonce''s tables are missing in database %, or not in the search_path: run hookonce migrate first', current_database();
    END IF;
END $$;

-- The ledger. A negative amount was returned to the customer. A positive amount was recovered: a refund
-- failed, or a dispute was won.
CREATE TABLE IF NOT EXISTS payment_returns (
    id         bigint      GENERATED ALWAYS AS IDENTITY PRIMARY KEY,
    payment_id text        NOT NULL,                     -- pi_…, or ch_… without a payment intent
    kind       text        NOT NULL,                     -- refund or dispute
    amount     bigint      NOT NULL,                     -- minor units of the currency
    currency   text        NOT NULL,
    event_id   text        NOT NULL,                     -- the event that caused the entry
    created_at timestamptz NOT NULL                      -- that event's own time
);
CREATE INDEX IF NOT EXISTS payment_returns_payment_id_idx ON payment_returns (payment_id);

-- The amounts that Stripe reported for each refund and dispute, and each charge's total refunds.
CREATE TABLE IF NOT EXISTS payment_return_facts (
    id         text   PRIMARY KEY,                       -- re_…, dp_…, ch_…
    payment_id text   NOT NULL,
    kind       text   NOT NULL,                          -- refund, dispute or charge
    gone       bigint NOT NULL,
    back       bigint NOT NULL                           -- the part recovered or never withdrawn
);
ALTER TABLE payment_return_facts                         -- of a charge's back: see stripe_release
    ADD IF NOT EXISTS certainty integer NOT NULL DEFAULT 0;
CREATE INDEX IF NOT EXISTS payment_return_facts_payment_id_idx ON payment_return_facts (payment_id);

-- Which invoice a payment was for.
CREATE TABLE IF NOT EXISTS payment_invoices (
    payment_id text PRIMARY KEY,
    invoice_id text NOT NULL
);

-- Net balance of each invoice. Payments come from the built-in ledger.
CREATE OR REPLACE VIEW invoice_balances AS
SELECT invoice_id, currency, sum(amount)::bigint AS amount
  FROM (SELECT invoice_id, currency, amount FROM ledger_entries
        UNION ALL
        SELECT invoice_id, currency, amount
          FROM payment_returns JOIN payment_invoices USING (payment_id)) AS entries
 GROUP BY invoice_id, currency;

-- How much of a charge's amount_refunded is only a released authorization. Stripe counts a release
-- there if the capture request used an API version before 2025-03-31. The event's version may differ
-- from the request's, so it is the last resort. certainty: 0 not known yet, 1 assumed, 2 evident.
CREATE OR REPLACE FUNCTION stripe_release(event jsonb, OUT released bigint, OUT certainty integer)
IMMUTABLE LANGUAGE plpgsql AS $$
DECLARE
    o        jsonb   := event #> '{data,object}';
    captured bigint  := coalesce(o ->> 'amount_captured',
                                 CASE o ->> 'captured' WHEN 'false' THEN '0' ELSE o ->> 'amount' END);
    rest     bigint  := greatest((o ->> 'amount')::bigint - captured, 0);
    refunded bigint  := coalesce(o ->> 'amount_refunded', '0');
    earlier  bigint  := event #>> '{data,previous_attributes,amount_refunded}';
    capture  boolean := event ->> 'type' = 'charge.captured';
    multiple boolean := o #>> '{payment_method_details,card,multicapture,status}' = 'available';
    counted  boolean := CASE
        WHEN refunded < rest THEN false
        WHEN refunded > captured THEN true
        WHEN o ->> 'refunded' = 'true' THEN false        -- fully refunded without the rest
        WHEN earlier < rest AND refunded - earlier <> rest THEN false
        WHEN capture AND multiple THEN (refunded - earlier = rest) IS TRUE
        WHEN capture AND refunded = rest THEN true       -- no refund can precede a single capture
    END;
BEGIN
    IF o ->> 'captured' = 'false' AND refunded <= captured THEN  -- more captures may follow
        SELECT 0, 0 INTO released, certainty;
    ELSE
        certainty := CASE WHEN counted IS NULL THEN 1 ELSE 2 END;
        released := CASE WHEN coalesce(counted, event ->> 'api_version' < '2025-03-31', true)
                         THEN rest ELSE 0 END;
    END IF;
END $$;

DROP FUNCTION IF EXISTS stripe_return_facts(jsonb);      -- from an earlier version
CREATE OR REPLACE FUNCTION stripe_return_facts(event jsonb, o jsonb)
RETURNS TABLE (id text, kind text, gone bigint, back bigint, certainty integer) LANGUAGE sql AS $$
    -- A refund counts from its creation, however long the bank takes, until it fails or is
    -- canceled. Before 2022-11-15 a charge lists its refunds.
    SELECT r ->> 'id', 'refund', (r ->> 'amount')::bigint,
           CASE WHEN r ->> 'status' IN ('failed', 'canceled') THEN (r ->> 'amount')::bigint ELSE 0 END, 0
      FROM jsonb_array_elements(CASE o ->> 'object' WHEN 'refund' THEN jsonb_build_array(o)
                                ELSE coalesce(o #> '{refunds,data}', '[]') END) AS r
    UNION ALL
    SELECT o ->> 'id', 'charge', coalesce((o ->> 'amount_refunded')::bigint, 0), released, certainty
      FROM stripe_release(event) WHERE o ->> 'object' = 'charge'
    UNION ALL
    -- The refund of an expired authorization is explicitly marked as a release.
    SELECT coalesce(o #>> '{charge,id}', o ->> 'charge'), 'charge', 0, (o ->> 'amount')::bigint, 2
     WHERE o ->> 'reason' = 'expired_uncaptured_charge' AND o ->> 'charge' IS NOT NULL
    UNION ALL
    -- A dispute lists withdrawals and reinstatements in the account's currency. If the payment's
    -- currency differs, the disputed amount is used instead.
    SELECT o ->> 'id', 'dispute', coalesce(-sum(moved) FILTER (WHERE moved < 0), 0),
           coalesce(sum(moved) FILTER (WHERE moved > 0), 0), 0
      FROM (SELECT CASE WHEN b ->> 'currency' = o ->> 'currency' THEN (b ->> 'amount')::bigint
                        ELSE sign((b ->> 'amount')::bigint) * (o ->> 'amount')::bigint END AS moved
              FROM jsonb_array_elements(coalesce(nullif(o -> 'balance_transactions', 'null'), '[]')) AS b
           ) AS listed
     WHERE o ->> 'object' = 'dispute'
    HAVING count(*) > 0
$$;

CREATE OR REPLACE FUNCTION payment_returned(event jsonb, receipt jsonb)
RETURNS void LANGUAGE plpgsql AS $$
DECLARE
    o       jsonb := event #> '{data,object}';
    payment text  := coalesce(o #>> '{payment_intent,id}', o ->> 'payment_intent',
                              o #>> '{charge,id}', o ->> 'charge', o ->> 'id');
    what    text  := CASE o ->> 'object' WHEN 'dispute' THEN 'dispute' ELSE 'refund' END;
    total   bigint;                                      -- total returned so far
    change  bigint;                                      -- the part not yet booked
    entries bigint;                                      -- by this event: a replay may correct them
BEGIN
    IF receipt ? 'tenant' THEN
        RAISE EXCEPTION 'this handler does not keep tenants apart' USING ERRCODE = 'HK001';
    END IF;
    IF o ->> 'id' IS NULL OR o ->> 'amount' IS NULL OR o ->> 'currency' IS NULL THEN
        RAISE EXCEPTION 'the % has no id, amount or currency', what USING ERRCODE = 'HK001';
    END IF;
    -- The lock serializes concurrent events for one payment.
    PERFORM pg_advisory_xact_lock(hashtextextended(payment, 0));
    INSERT INTO payment_return_facts AS known (id, payment_id, kind, gone, back, certainty)
    SELECT id, payment, kind, gone, back, certainty FROM stripe_return_facts(event, o)
    ON CONFLICT (id) DO UPDATE SET
        gone = greatest(known.gone, excluded.gone),
        back = CASE WHEN (excluded.certainty, excluded.back) > (known.certainty, known.back)
                    THEN excluded.back ELSE known.back END,
        certainty = greatest(known.certainty, excluded.certainty);
    SELECT greatest(sum(gone) FILTER (WHERE kind = 'charge'),
                    sum(gone) FILTER (WHERE kind <> 'charge'), 0) - coalesce(sum(back), 0)
      INTO total
      FROM payment_return_facts
     WHERE payment_id = payment AND (kind = 'dispute') = (what = 'dispute');
    SELECT total + coalesce(sum(amount), 0), count(*) FILTER (WHERE event_id = receipt ->> 'event_id')
      INTO change, entries FROM payment_returns WHERE payment_id = payment AND kind = what;
    IF change <> 0 THEN
        INSERT INTO payment_returns (payment_id, kind, amount, currency, event_id, created_at)
        VALUES (payment, what, -change, o ->> 'currency', receipt ->> 'event_id',
                coalesce(to_timestamp((event ->> 'created')::bigint), now()));
        INSERT INTO outbox (aggregate_type, aggregate_id, event_type, payload, idempotency_key)
        VALUES ('Payment', payment, initcap(what) || 'Booked',
                jsonb_build_object('payment_id', payment, 'amount', -change,
                                   'currency', o ->> 'currency', 'total', -total),
                format('webhook:%s:%sBooked%s', receipt ->> 'event_id', initcap(what), nullif(entries, 0)));
    END IF;
    -- Charges name their invoice before 2025-03-31.
    INSERT INTO payment_invoices
    SELECT payment, coalesce(o #>> '{invoice,id}', o ->> 'invoice') WHERE o ->> 'invoice' <> ''
    ON CONFLICT (payment_id) DO NOTHING;
END $$;

-- Since 2025-03-31 a separate event reports an invoice's payment.
CREATE OR REPLACE FUNCTION invoice_payment_paid(event jsonb) RETURNS void LANGUAGE plpgsql AS $$
DECLARE
    o       jsonb := event #> '{data,object}';
    payment text  := coalesce(o #>> '{payment,payment_intent}', o #>> '{payment,charge}');
BEGIN
    IF o ->> 'invoice' <> '' AND payment <> '' THEN
        PERFORM pg_advisory_xact_lock(hashtextextended(payment, 0));  -- first, as in payment_returned
        INSERT INTO payment_invoices VALUES (payment, o ->> 'invoice') ON CONFLICT (payment_id) DO NOTHING;
    END IF;
END $$;

INSERT INTO webhook_handlers (provider, event_type, handler) VALUES
    ('stripe', 'charge.captured', 'payment_returned(jsonb, jsonb)'),
    ('stripe', 'charge.expired', 'payment_returned(jsonb, jsonb)'),
    ('stripe', 'charge.refunded', 'payment_returned(jsonb, jsonb)'),
    ('stripe', 'charge.refund.updated', 'payment_returned(jsonb, jsonb)'),
    ('stripe', 'refund.*', 'payment_returned(jsonb, jsonb)'),
    ('stripe', 'charge.dispute.*', 'payment_returned(jsonb, jsonb)'),
    ('stripe', 'invoice_payment.paid', 'invoice_payment_paid(jsonb)')
ON CONFLICT DO NOTHING;
