-- 040: a search finds identifiers anywhere in a payload, and the health check pairs Stripe's thin events with snapshots.
-- By hand: psql -1 -v ON_ERROR_STOP=1 -f 040_search_terms.sql

-- The rows of earlier releases cover only a few members of each payload, so a search would read all their receipts.
-- The next search or purge builds the index again.
DELETE FROM hookonce_index;

CREATE OR REPLACE VIEW hookonce_filtering AS
SELECT provider, endpoint, event_id, request -> 'filters' AS filters, account,
       CASE WHEN provider = 'stripe' AND starts_with(last_error, 'not for this endpoint: ')
            THEN left(payload ->> 'context', 255) END AS context,
       CASE WHEN provider = 'stripe'
            THEN md5(coalesce(payload #>> '{related_object,id}', payload #>> '{data,object,id}', '')) END AS object_digest
  FROM webhook_inbox
 WHERE erased_at IS NULL AND purged_digest IS NULL;

INSERT INTO hookonce_versions (version, name) VALUES (40, 'search_terms');
