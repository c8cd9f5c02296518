"""Creates and binds SQL handlers."""


def bind(event_type, function, provider="stripe"):
    return ("INSERT INTO webhook_handlers VALUES ('%s', '%s', '%s') ON CONFLICT (provider, event_type)"
            " DO UPDATE SET handler = excluded.handler;" % (provider, event_type, function))


def note(name, text=None):
    """A function that writes its name into notes."""
    return ("CREATE TABLE IF NOT EXISTS notes (who text, event_id text);"
            "CREATE OR REPLACE FUNCTION %s(event jsonb) RETURNS void LANGUAGE plpgsql AS $$ BEGIN %s END $$;"
            % (name, text or "INSERT INTO notes VALUES ('%s', event ->> 'id');" % name))


def bind_body(db, body):
    db.sql("CREATE OR REPLACE FUNCTION f(e jsonb) RETURNS void LANGUAGE plpgsql AS $$ BEGIN %s; END $$;"
           "INSERT INTO webhook_handlers VALUES ('stripe', 'a.b', 'f(jsonb)') ON CONFLICT DO NOTHING" % body)
