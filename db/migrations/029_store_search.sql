-- 029: a search finds the ids of purchases and accounts in the events of app stores.
-- By hand: psql -1 -v ON_ERROR_STOP=1 -f 029_store_search.sql

CREATE OR REPLACE FUNCTION hookonce_words(payload jsonb) RETURNS text[] LANGUAGE sql IMMUTABLE PARALLEL SAFE AS $$
    SELECT ARRAY[
               lower(o ->> 'id'), lower(o ->> 'customer'), lower(o #>> '{customer,id}'), lower(o ->> 'customer_email'),
               lower(o ->> 'receipt_email'), lower(o ->> 'email'), lower(o ->> 'invoice'), lower(o ->> 'subscription'),
               lower(o ->> 'payment_intent'), lower(o ->> 'charge'), lower(o ->> 'number'), lower(o ->> 'client_reference_id'),
               lower(o #>> '{customer_details,email}'), lower(o #>> '{billing_details,email}'), lower(o #>> '{metadata,order_id}'),
               lower(d ->> 'id'), lower(d ->> 'email'), lower(d ->> 'customer_id'), lower(d #>> '{customer,email}'),
               lower(d ->> 'subscription_id'), lower(d ->> 'transaction_id'), lower(d ->> 'order_id'), lower(d ->> 'invoice_id'),
               lower(d ->> 'invoice_number'),
               lower(p ->> 'id'), lower(p ->> 'name'), lower(p ->> 'number'), lower(p ->> 'reference'), lower(p ->> 'email'),
               lower(p ->> 'contact_email'), lower(p ->> 'order_id'), lower(p ->> 'order_number'), lower(p ->> 'invoice_id'),
               lower(p ->> 'customer_id'), lower(p #>> '{customer,id}'), lower(p #>> '{customer,email}'),
               lower(p #>> '{billing,email}'), lower(p #>> '{user,email}'), lower(p #>> '{repository,full_name}'),
               lower(p #>> '{resource,id}'), lower(p #>> '{resource,invoice_id}'), lower(p #>> '{resource,custom_id}'),
               lower(p #>> '{resource,payer,email_address}'),
               -- Apple, Google Play and Pub/Sub, Wix, Plaid
               lower(d #>> '{signedTransactionInfo,transactionId}'), lower(d #>> '{signedTransactionInfo,originalTransactionId}'),
               lower(d #>> '{signedTransactionInfo,appAccountToken}'),
               lower(m #>> '{subscriptionNotification,purchaseToken}'), lower(m #>> '{oneTimeProductNotification,purchaseToken}'),
               lower(m #>> '{voidedPurchaseNotification,purchaseToken}'), lower(m #>> '{voidedPurchaseNotification,orderId}'),
               lower(m ->> 'id'), lower(m ->> 'customer_id'), lower(m ->> 'order_id'), lower(m ->> 'invoice_id'),
               lower(d ->> 'instanceId'), lower(d #>> '{data,entityId}'), lower(p ->> 'item_id')]
      FROM (SELECT payload || '{}' AS p, payload -> 'data' AS d, payload #> '{data,object}' AS o,
                   payload #> '{message,data}' AS m OFFSET 0) AS parts
     WHERE jsonb_typeof(payload) = 'object'
$$;

INSERT INTO hookonce_versions (version, name) VALUES (29, 'store_search');
