-- Example: the newest state of each subscription, in any order of events.
--
-- To install or update it, run these commands in this directory. Replace billing if you gave
-- hookonce setup another database. The grants let the responder's role, hookonce, use the tables.
--   cat stripe_subscriptions.sql | sudo -u postgres psql -d billing -q1 -v ON_ERROR_STOP=1 -c 'SET search_path = public, hooks' -f -
--   sudo -u postgres psql -d billing -c 'GRANT SELECT, INSERT, UPDATE ON subscriptions TO hookonce;'
--
-- Subscribe to customer.subscription.*.
--
-- Each event carries the full subscription, so only the newest matters. Timestamps have one-second
-- resolution. Ties are broken in this order: creation is oldest and deletion newest; a status change
-- beats other changes; a later lifecycle state beats an earlier one; the greater event id wins. The
-- final state therefore never depends on delivery order.
--
-- Stripe has two pauses: the status paused, and paused collection, which leaves the status active.
-- A cancellation at the period's end also leaves it active until then.
--
-- Limits:
-- * No prices or amounts are kept: payments are in ledger_entries, refunds in stripe_refunds.sql.
-- * Of two changes of status in one second the rule above may pick the earlier, until the next event.
-- * A subscription from before the installation appears with its next event.
-- * All subscriptions that reach the endpoint count: other shops', and tests unless livemode = true.

DO $$ BEGIN
    IF to_regclass('webhook_handlers') IS NULL THEN
        RAISE 'hookonce''s tables are missing in database %, or not in the search_path: run hookonce migrate first', current_database();
    END IF;
END $$;

CREATE TABLE IF NOT EXISTS subscriptions (
    id           text        PRIMARY KEY,                -- sub_…
    customer_id  text,
    status       text        NOT NULL,
    period_end   timestamptz,
    changed_at   timestamptz NOT NULL,                   -- the time of the event it is from
    changed_rank integer     NOT NULL,                   -- tie-breaker for equal timestamps
    changed_by   text        NOT NULL                    -- its event id
);
ALTER TABLE subscriptions
    ALTER changed_rank SET NOT NULL,                     -- fails on an unrelated table of this name
    ADD IF NOT EXISTS pause_collection text;             -- its behavior, such as void; null: collecting

CREATE OR REPLACE FUNCTION subscription_rank(event jsonb) RETURNS integer IMMUTABLE LANGUAGE sql AS $$
    SELECT CASE event ->> 'type' WHEN 'customer.subscription.created' THEN 0
                                 WHEN 'customer.subscription.deleted' THEN 300
                                 ELSE 100 END
         + CASE WHEN event #> '{data,previous_attributes}' ? 'status' THEN 100 ELSE 0 END
         + coalesce(array_position(ARRAY['incomplete', 'trialing', 'active', 'past_due', 'unpaid',
                                         'paused', 'incomplete_expired', 'canceled'],
                                   event #>> '{data,object,status}'), 0)
$$;

CREATE OR REPLACE FUNCTION subscription_changed(event jsonb, receipt jsonb) RETURNS void
LANGUAGE plpgsql AS $$
DECLARE
    o jsonb := event #> '{data,object}';
BEGIN
    IF receipt ? 'tenant' THEN
        RAISE EXCEPTION 'this handler does not keep tenants apart' USING ERRCODE = 'HK001';
    END IF;
    IF o ->> 'id' IS NULL OR o ->> 'status' IS NULL OR event ->> 'created' IS NULL THEN
        RAISE EXCEPTION 'the subscription has no id, status or time' USING ERRCODE = 'HK001';
    END IF;
    INSERT INTO subscriptions AS s
           (id, customer_id, status, period_end, changed_at, changed_rank, changed_by, pause_collection)
    VALUES (o ->> 'id', coalesce(o #>> '{customer,id}', o ->> 'customer', o ->> 'customer_account'),
            o ->> 'status',
            -- Since 2025-03-31 each item has its own period: the one that ends first counts.
            to_timestamp(coalesce((o ->> 'current_period_end')::bigint,
                                  (SELECT min((item ->> 'current_period_end')::bigint)
                                     FROM jsonb_path_query(o, '$.items.data[*]') AS item))),
            to_timestamp((event ->> 'created')::bigint), subscription_rank(event),
            receipt ->> 'event_id', o #>> '{pause_collection,behavior}')
    ON CONFLICT (id) DO UPDATE SET
        customer_id = excluded.customer_id, status = excluded.status,
        pause_collection = excluded.pause_collection,
        period_end = excluded.period_end, changed_at = excluded.changed_at,
        changed_rank = excluded.changed_rank, changed_by = excluded.changed_by
      WHERE (s.changed_at, s.changed_rank, s.changed_by)
         <= (excluded.changed_at, excluded.changed_rank, excluded.changed_by);
END $$;

INSERT INTO webhook_handlers (provider, event_type, handler)
VALUES ('stripe', 'customer.subscription.*', 'subscription_changed(jsonb, jsonb)')
ON CONFLICT DO NOTHING;
