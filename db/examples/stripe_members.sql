-- Example: access control. A customer is a member while any subscription is active, and an outbox
-- message is written when access begins or ends.
--
-- To install or update it, run these commands in this directory. Replace billing if you gave
-- hookonce setup another database. The grants let the responder's role, hookonce, use the tables.
--   cat stripe_subscriptions.sql stripe_members.sql | sudo -u postgres psql -d billing -q1 -v ON_ERROR_STOP=1 -c 'SET search_path = public, hooks' -f -
--   sudo -u postgres psql -d billing -c 'GRANT SELECT, INSERT, UPDATE ON subscriptions TO hookonce;'
--   sudo -u postgres psql -d billing -c 'GRANT SELECT, INSERT, UPDATE ON members TO hookonce;'
--
-- The first file tracks each subscription's latest state, in any event order. To check access:
--   SELECT access FROM members WHERE customer_id = 'cus_...'
--
-- Limits, besides those of the first file:
-- * Only the status counts, for any product. The status paused ends access; a refund, a dispute or
--   paused collection does not. For the last, add "AND pause_collection IS NULL" to entitled.
-- * A subscriber from before the installation has no access until the subscription's next event,
--   which writes AccessBegun. To avoid both, fill subscriptions before you load this file.

DO $$ BEGIN
    IF to_regclass('webhook_handlers') IS NULL THEN
        RAISE 'hookonce''s tables are missing in database %, or not in the search_path: run hookonce migrate first', current_database();
    END IF;
END $$;

CREATE TABLE IF NOT EXISTS members (
    customer_id text    PRIMARY KEY,                     -- cus_…
    access      boolean NOT NULL DEFAULT false,
    changed_by  text                                     -- the event that changed it last
);

-- past_due: Stripe is still retrying the payment. Remove it to end access sooner.
CREATE OR REPLACE FUNCTION subscription_in_force(status text)
RETURNS boolean IMMUTABLE LANGUAGE sql AS $$
    SELECT status IN ('trialing', 'active', 'past_due')
$$;

CREATE OR REPLACE FUNCTION member_changed() RETURNS trigger LANGUAGE plpgsql AS $$
DECLARE
    entitled boolean;
BEGIN
    -- The row lock serializes concurrent changes to one customer's subscriptions.
    INSERT INTO members (customer_id) VALUES (NEW.customer_id)
    ON CONFLICT (customer_id) DO UPDATE SET customer_id = excluded.customer_id;
    entitled := EXISTS (SELECT FROM subscriptions
                         WHERE customer_id = NEW.customer_id AND subscription_in_force(status));
    UPDATE members SET access = entitled, changed_by = NEW.changed_by
     WHERE customer_id = NEW.customer_id AND access <> entitled;
    IF FOUND THEN
        INSERT INTO outbox (aggregate_type, aggregate_id, event_type, payload, idempotency_key)
        VALUES ('Member', NEW.customer_id, CASE WHEN entitled THEN 'AccessBegun' ELSE 'AccessEnded' END,
                jsonb_build_object('customer_id', NEW.customer_id),
                format('webhook:%s:Access', NEW.changed_by));
    END IF;
    RETURN NULL;
END $$;

DROP TRIGGER IF EXISTS member ON subscriptions;
CREATE TRIGGER member AFTER INSERT OR UPDATE ON subscriptions
    FOR EACH ROW WHEN (NEW.customer_id IS NOT NULL) EXECUTE FUNCTION member_changed();

-- Existing subscribers become members without a message.
INSERT INTO members (customer_id, access)
SELECT customer_id, bool_or(subscription_in_force(status))
  FROM subscriptions WHERE customer_id IS NOT NULL GROUP BY customer_id
ON CONFLICT DO NOTHING;
