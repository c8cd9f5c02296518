-- name: events_subject
-- A column: the customer, object, address or repository of the event i, whichever its payload names first.
(SELECT coalesce(payload #>> '{data,object,customer,id}', payload #>> '{data,object,customer}',
                 payload #>> '{data,object,id}', payload #>> '{customer,email}',
                 payload ->> 'email', payload #>> '{repository,full_name}')
   FROM webhook_inbox
  WHERE (provider, endpoint, event_id) = (i.provider, i.endpoint, i.event_id))
