-- The site in the README's picture: three days of events on three endpoints, busy by day and quiet at night.
\set ON_ERROR_STOP 1
SELECT setseed(0.7);
INSERT INTO webhook_inbox (provider, endpoint, event_id, event_type, payload, received_at, available_at, attempts, processed_at, outcome,
                           deliveries, last_delivery_at)
SELECT provider, endpoint, md5(endpoint || at)::uuid, type, jsonb_build_object('type', type), at, at, 1, at, 'processed', 1 + (random() < 0.02)::integer, at
  FROM (SELECT source.*, now() - age * interval '1 second' AS at, random() AS draw,
               0.6 + 0.4 * cos(2 * pi() * (age - 3600) / 86400) AS activity
          FROM (VALUES ('stripe', 'billing', 'invoice.paid', 30), ('shopify', 'shop', 'orders/paid', 45), ('github', 'deploys', 'push', 420))
               AS source (provider, endpoint, type, gap), generate_series(gap / 3, 3 * 86400, gap) AS age) AS candidates
 WHERE draw < activity
 ORDER BY at;
ANALYZE;
