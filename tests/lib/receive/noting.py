"""A bound function without a key of its own, so that a second call shows."""
import hook

NOTING = """
CREATE TABLE noted (id text, xid bigint);
CREATE FUNCTION note(event jsonb) RETURNS void LANGUAGE plpgsql AS $$
BEGIN
    INSERT INTO noted VALUES (event ->> 'id', txid_current());
    ASSERT event #> '{data,object,fails}' IS NULL;
    PERFORM pg_sleep((event #>> '{data,object,sleeps}')::float);
END $$;
INSERT INTO webhook_handlers (provider, event_type, handler, shared_transaction)
VALUES ('stripe', 'noted.*', 'note(jsonb)', false), ('stripe', 'noted.shared', 'note(jsonb)', true)
"""


def noted(name, kind="own", **fields):
    return hook.event("evt_%s" % name, "noted." + kind, {"id": "thing_%s" % name, **fields})


def assert_noted_once(case):
    receipts = case.db.sql("SELECT event_id FROM webhook_inbox WHERE event_type LIKE 'noted.%' ORDER BY 1")
    case.assertTrue(receipts)
    case.assertEqual(case.db.sql("SELECT id FROM noted ORDER BY 1"), receipts)
