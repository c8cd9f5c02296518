-- part: message_digest
-- Names the message o in the daily backup's notes, by the digest of its key. That is the same when the message is written
-- again. erase may have replaced the key with that same digest.
CASE WHEN starts_with(o.idempotency_key, 'erased:') THEN substr(o.idempotency_key, length('erased:') + 1)
     ELSE encode(sha256(convert_to(coalesce(o.idempotency_key, 'outbox:' || o.id), 'UTF8')), 'hex') END
