-- name: events_subject
-- A column: the customer, object, address or repository of the event i, whichever its payload names first.
(SELECT coalesce(payload #>> '{data,object,customer,id}', payload #>> '{data,object,customer}',
                 payload #>> '{data,object,id}', payload #>> '{customer,email}',
                 payload ->> 'email', payload #>> '{repository,full_name}')
   FROM webhook_inbox
  WHERE (provider, endpoint, event_id) = (i.provider, i.endpoint, i.event_id))

-- name: events_page
-- A part: a relation of the events that match the filters, among them the newest $8 after the offset $9. Unless the
-- filters need each event's state, the page is chosen first, so that only its own forwards are looked up in the queue.
(SELECT * FROM hookonce_receipts WHERE ($3::text IS NOT NULL OR $6::text IS NOT NULL) AND :event_filter
 UNION ALL
 SELECT event.*
   FROM (SELECT provider, endpoint, event_id FROM webhook_inbox WHERE $3 IS NULL AND $6 IS NULL AND :event_scope
          ORDER BY received_at DESC FETCH FIRST ($8::bigint + $9::bigint) ROWS WITH TIES) AS page,
        LATERAL (SELECT * FROM hookonce_receipts
                  WHERE (provider, endpoint, event_id) = (page.provider, page.endpoint, page.event_id) LIMIT 1) AS event)
