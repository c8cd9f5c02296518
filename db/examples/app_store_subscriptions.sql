-- Example: who has access through a subscription in Apple's App Store or Google Play, in any order of
-- notifications.
--
-- To install or update it, run these commands in this directory. Replace billing if you gave
-- hookonce setup another database. The grants let the responder's role, hookonce, use the tables.
--   cat app_store_subscriptions.sql | sudo -u postgres psql -d billing -q1 -v ON_ERROR_STOP=1 -c 'SET search_path = public, hooks' -f -
--   sudo -u postgres psql -d billing -c 'GRANT SELECT, INSERT, UPDATE ON apple_periods, apple_renewals, play_changes TO hookonce;'
--
-- Use the providers apple and google-play. To check access:
--   SELECT bool_or(has_access) FROM store_subscriptions WHERE account_token = '...'
--
-- The handlers record facts, and the view store_subscriptions derives the state from them. A late or
-- repeated notification therefore cannot undo a newer one.
--
-- Apple: each notification is a snapshot of one transaction, which pays for one period, and of the
-- subscription's renewal. The newest snapshot of each counts. The latest period decides on access, so
-- the refund of an earlier one changes nothing. Access ends by the clock, even if EXPIRED never comes.
--
-- Google Play: a notification has only a purchase token, a type and a time. It names neither the user
-- nor an expiry date. The status follows the newest notification that changes it, access_until is
-- null, and access lasts until a notification ends it. If that one is lost, access never ends. For
-- dates, the user and the product, and to acknowledge a purchase, your application must call
-- purchases.subscriptionsv2.get in the Google Play Developer API; forward the notifications to it.
--
-- Limits:
-- * No amounts are kept. One-time purchases and other notifications are processed without an effect.
-- * A subscription from before the installation appears with its next notification.
-- * Apple: account_token is the appAccountToken that your app sets with a purchase. A purchase outside
--   the app, as with an offer code, has none, so the latest period with a token names the owner. If no
--   period has one, have the app report the originalTransactionId, which is the subscription_id.
-- * Apple: purchases in the sandbox are free, and App Review needs them to give access. To exclude
--   them, add "AND environment = 'Production'" to the query above.
-- * Google Play: the subscription_id is the purchase token, which your app must report. An upgrade or
--   a resubscription after expiry has a new token; only the API links it to the old one.
-- * Google Play: a refund ends access only if the subscription is also revoked. Test purchases cannot
--   be told from real ones.

DO $$ BEGIN
    IF to_regclass('webhook_handlers') IS NULL THEN
        RAISE 'hookonce''s tables are missing in database %, or not in the search_path: run hookonce migrate first', current_database();
    END IF;
END $$;

CREATE TABLE IF NOT EXISTS apple_periods (
    environment     text        NOT NULL,                -- Production or Sandbox
    transaction_id  text        NOT NULL,
    subscription_id text        NOT NULL,                -- originalTransactionId
    app             text        NOT NULL,                -- bundleId
    product_id      text,
    account_token   text,
    purchased_at    timestamptz NOT NULL,
    expires_at      timestamptz NOT NULL,
    revoked_at      timestamptz,                         -- refunded, or no longer shared by the family
    signed_at       timestamptz NOT NULL,                -- the time of this snapshot
    changed_by      text        NOT NULL,                -- its event id, which breaks ties
    PRIMARY KEY (environment, transaction_id)
);
CREATE INDEX IF NOT EXISTS apple_periods_latest ON apple_periods (subscription_id, environment, purchased_at);
CREATE INDEX IF NOT EXISTS apple_periods_account ON apple_periods (account_token);

CREATE TABLE IF NOT EXISTS apple_renewals (
    environment     text        NOT NULL,
    subscription_id text        NOT NULL,
    auto_renew      boolean,
    billing_retry   boolean     NOT NULL,                -- a renewal failed, and Apple is still trying
    grace_until     timestamptz,
    signed_at       timestamptz NOT NULL,
    changed_by      text        NOT NULL,
    PRIMARY KEY (environment, subscription_id)
);

CREATE TABLE IF NOT EXISTS play_changes (
    purchase_token text        NOT NULL,
    changed_at     timestamptz NOT NULL,
    event_type     text        NOT NULL,
    app            text        NOT NULL,                 -- packageName
    product_id     text,                                 -- not in every notification
    PRIMARY KEY (purchase_token, changed_at, event_type)
);

-- Both stores give times in milliseconds since 1970.
CREATE OR REPLACE FUNCTION store_time(milliseconds text) RETURNS timestamptz IMMUTABLE LANGUAGE sql AS $$
    SELECT to_timestamp(milliseconds::numeric / 1000)
$$;

CREATE OR REPLACE FUNCTION apple_notified(event jsonb, receipt jsonb) RETURNS void LANGUAGE plpgsql AS $$
DECLARE
    -- hookonce has verified and decoded both tokens. It sets one that is not valid to null.
    t jsonb := event #> '{data,signedTransactionInfo}';
    r jsonb := event #> '{data,signedRenewalInfo}';
BEGIN
    IF receipt ? 'tenant' THEN
        RAISE EXCEPTION 'this handler does not keep tenants apart' USING ERRCODE = 'HK001';
    END IF;
    IF jsonb_typeof(t) <> 'object' OR jsonb_typeof(r) <> 'object' THEN
        RAISE EXCEPTION 'the transaction or the renewal is not verified' USING ERRCODE = 'HK001';
    END IF;
    IF t ->> 'type' IS DISTINCT FROM 'Auto-Renewable Subscription' THEN
        RETURN;
    END IF;
    IF num_nulls(t ->> 'environment', t ->> 'bundleId', t ->> 'transactionId', t ->> 'originalTransactionId',
                 t ->> 'purchaseDate', t ->> 'expiresDate', event ->> 'signedDate') > 0 THEN
        RAISE EXCEPTION 'the transaction lacks an id or a date' USING ERRCODE = 'HK001';
    END IF;

    INSERT INTO apple_periods AS p
    VALUES (t ->> 'environment', t ->> 'transactionId', t ->> 'originalTransactionId', t ->> 'bundleId',
            t ->> 'productId', t ->> 'appAccountToken', store_time(t ->> 'purchaseDate'),
            store_time(t ->> 'expiresDate'), store_time(t ->> 'revocationDate'),
            store_time(coalesce(t ->> 'signedDate', event ->> 'signedDate')), receipt ->> 'event_id')
    ON CONFLICT (environment, transaction_id) DO UPDATE SET
        subscription_id = excluded.subscription_id, product_id = excluded.product_id,
        account_token = excluded.account_token, purchased_at = excluded.purchased_at,
        expires_at = excluded.expires_at, revoked_at = excluded.revoked_at,
        signed_at = excluded.signed_at, changed_by = excluded.changed_by
      WHERE (p.signed_at, p.changed_by) <= (excluded.signed_at, excluded.changed_by);

    INSERT INTO apple_renewals AS n
    SELECT t ->> 'environment', t ->> 'originalTransactionId', r ->> 'autoRenewStatus' = '1',
           r @> '{"isInBillingRetryPeriod": true}', store_time(r ->> 'gracePeriodExpiresDate'),
           store_time(coalesce(r ->> 'signedDate', event ->> 'signedDate')), receipt ->> 'event_id'
     WHERE r IS NOT NULL
    ON CONFLICT (environment, subscription_id) DO UPDATE SET
        auto_renew = excluded.auto_renew, billing_retry = excluded.billing_retry,
        grace_until = excluded.grace_until, signed_at = excluded.signed_at, changed_by = excluded.changed_by
      WHERE (n.signed_at, n.changed_by) <= (excluded.signed_at, excluded.changed_by);
END $$;

CREATE OR REPLACE FUNCTION play_notified(event jsonb, receipt jsonb) RETURNS void LANGUAGE plpgsql AS $$
DECLARE
    d jsonb := event #> '{message,data}';
    s jsonb := d -> 'subscriptionNotification';
BEGIN
    IF receipt ? 'tenant' THEN
        RAISE EXCEPTION 'this handler does not keep tenants apart' USING ERRCODE = 'HK001';
    END IF;
    IF num_nulls(s ->> 'purchaseToken', d ->> 'eventTimeMillis', d ->> 'packageName') > 0 THEN
        RAISE EXCEPTION 'the notification has no purchase token, time or app' USING ERRCODE = 'HK001';
    END IF;
    INSERT INTO play_changes
    VALUES (s ->> 'purchaseToken', store_time(d ->> 'eventTimeMillis'), receipt ->> 'event_type',
            d ->> 'packageName', s ->> 'subscriptionId')
    ON CONFLICT DO NOTHING;
END $$;

-- What a notification from Google Play changes; null: it stays as it was. A cancellation only turns
-- renewal off, and SUBSCRIPTION_EXPIRED follows at the end of the period. Of two notifications in the
-- same millisecond, the one with the higher rank counts.
CREATE OR REPLACE VIEW play_meanings (rank, event_type, status, auto_renew) AS VALUES
    (1,  'SUBSCRIPTION_PURCHASED',                 'active',        true),
    (2,  'SUBSCRIPTION_IN_GRACE_PERIOD',           'grace_period',  true),
    (3,  'SUBSCRIPTION_ON_HOLD',                   'billing_retry', true),
    (4,  'SUBSCRIPTION_PAUSED',                    'paused',        true),
    (5,  'SUBSCRIPTION_RECOVERED',                 'active',        true),
    (6,  'SUBSCRIPTION_RENEWED',                   'active',        true),
    (7,  'SUBSCRIPTION_CANCELED',                  NULL,            false),
    (8,  'SUBSCRIPTION_RESTARTED',                 'active',        true),
    (9,  'SUBSCRIPTION_PENDING_PURCHASE_CANCELED', 'expired',       false),
    (10, 'SUBSCRIPTION_EXPIRED',                   'expired',       false),
    (11, 'SUBSCRIPTION_REVOKED',                   'revoked',       false);

-- status: active and grace_period give access; billing_retry, paused, expired and revoked do not.
-- Neither does unknown, which means that no notification from Google Play has told the status yet.
CREATE OR REPLACE VIEW store_subscriptions AS
SELECT store, environment, app, subscription_id, account_token, product_id, status,
       status IN ('active', 'grace_period') AS has_access, access_until, auto_renew
  FROM (SELECT 'apple' AS store, environment, p.app, subscription_id, owner.account_token, p.product_id,
               CASE WHEN revoked_at IS NOT NULL THEN 'revoked'
                    WHEN expires_at > now() THEN 'active'
                    WHEN billing_retry AND grace_until > now() THEN 'grace_period'
                    WHEN billing_retry THEN 'billing_retry'
                    ELSE 'expired' END AS status,
               least(revoked_at, greatest(expires_at, CASE WHEN billing_retry THEN grace_until END)) AS access_until,
               auto_renew
          -- owner: the latest period with a token, or else the latest of all. p: the latest period.
          FROM (SELECT environment, subscription_id, account_token FROM apple_periods AS o
                 WHERE NOT EXISTS (SELECT FROM apple_periods AS later
                                    WHERE (later.subscription_id, later.environment) = (o.subscription_id, o.environment)
                                      AND (later.account_token IS NOT NULL, later.purchased_at, later.transaction_id)
                                          > (o.account_token IS NOT NULL, o.purchased_at, o.transaction_id))) AS owner
               CROSS JOIN LATERAL (SELECT app, product_id, expires_at, revoked_at FROM apple_periods
                                    WHERE (subscription_id, environment) = (owner.subscription_id, owner.environment)
                                    ORDER BY purchased_at DESC, transaction_id DESC LIMIT 1) AS p
               LEFT JOIN apple_renewals USING (environment, subscription_id)
        UNION ALL
        SELECT 'google-play', NULL, min(app), purchase_token, NULL,
               (array_agg(product_id ORDER BY changed_at DESC, event_type) FILTER (WHERE product_id IS NOT NULL))[1],
               -- A revocation is final, although SUBSCRIPTION_EXPIRED may follow it.
               coalesce((array_agg(status ORDER BY status = 'revoked' DESC, changed_at DESC, rank DESC)
                         FILTER (WHERE status IS NOT NULL))[1], 'unknown'),
               NULL,
               (array_agg(auto_renew ORDER BY changed_at DESC, rank DESC) FILTER (WHERE auto_renew IS NOT NULL))[1]
          FROM play_changes LEFT JOIN play_meanings USING (event_type)
         GROUP BY purchase_token) AS subscriptions;

INSERT INTO webhook_handlers (provider, event_type, handler)
VALUES ('apple', '*', 'apple_notified(jsonb, jsonb)'),
       ('google-play', 'SUBSCRIPTION_*', 'play_notified(jsonb, jsonb)')
ON CONFLICT DO NOTHING;
