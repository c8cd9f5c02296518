-- 016: the state of sinks; each message's source event, and whether it was skipped or redacted.
-- By hand: psql -1 -v ON_ERROR_STOP=1 -f 016_sinks.sql

-- source_*: the key of the receipt whose handler wrote the message. Null for an application's own INSERT, for
--   a deferred trigger's, and for messages of earlier releases, which only a key webhook:<event id>:... links.
-- test: that receipt is test traffic.
-- skipped_at: when the message was discarded. published_at is set too, so that it blocks no other message.
--   Earlier releases store only last_error = 'skipped'.
-- redacted: content was removed, and the message is never sent again. Emptying the payload of a message that
--   has a published_at sets it; setting it on an unsent message skips the message. Null in rows from before
--   this migration: there a published message with the payload {} counts as redacted.
ALTER TABLE outbox
    ADD source_provider text,
    ADD source_endpoint text,
    ADD source_event_id text,
    ADD test            boolean NOT NULL DEFAULT false,
    ADD skipped_at      timestamptz,
    ADD redacted        boolean;

-- The statement that applies an event sets hookonce.source to provider, endpoint and event id, each preceded by
-- its start time. The time limits the value to that statement: several events may share a transaction.
DO $$
DECLARE
    source text := $e$current_setting('hookonce.source', true), encode(timestamptz_send(statement_timestamp()), 'hex')$e$;
BEGIN
    EXECUTE format($e$ALTER TABLE outbox
        ALTER source_provider SET DEFAULT nullif(split_part(%1$s, 2), ''),
        ALTER source_endpoint SET DEFAULT nullif(split_part(%1$s, 3), ''),
        ALTER source_event_id SET DEFAULT nullif(split_part(%1$s, 4), ''),
        ALTER test SET DEFAULT (nullif(current_setting('hookonce.test', true), '') = split_part(%1$s, 4)) IS TRUE,
        ALTER redacted SET DEFAULT false$e$, source);
END $$;

-- On a large table hookonce migrate builds the index afterwards, without blocking deliveries.
DO $$ BEGIN
    IF pg_relation_size('outbox') < 67108864 THEN
        CREATE INDEX outbox_source ON outbox (source_event_id) WHERE source_event_id IS NOT NULL;
    END IF;
END $$;

-- Triggers keep these rules for the commands of every release.
CREATE FUNCTION hookonce_message_redacted() RETURNS trigger LANGUAGE plpgsql AS $$
BEGIN
    NEW.redacted := true;
    IF isfinite(NEW.published_at) IS NOT TRUE THEN
        NEW.published_at := now();
        NEW.skipped_at := now();
        NEW.last_error := 'skipped';
        NEW.lease_token := NULL;
    END IF;
    RETURN NEW;
END $$;
CREATE TRIGGER hookonce_message_redacted BEFORE UPDATE OF payload, redacted ON outbox FOR EACH ROW
    WHEN (NEW.redacted OR NEW.payload = '{}' AND OLD.payload <> '{}' AND NEW.published_at IS NOT NULL)
    EXECUTE FUNCTION hookonce_message_redacted();

CREATE FUNCTION hookonce_message_replayed() RETURNS trigger LANGUAGE plpgsql AS $$
BEGIN
    IF coalesce(NEW.redacted, NEW.payload = '{}' AND isfinite(OLD.published_at)) THEN
        RETURN NULL;
    END IF;
    NEW.skipped_at := NULL;
    RETURN NEW;
END $$;
CREATE TRIGGER hookonce_message_replayed BEFORE UPDATE OF published_at ON outbox FOR EACH ROW
    WHEN (OLD.published_at IS NOT NULL AND NEW.published_at IS NULL)
    EXECUTE FUNCTION hookonce_message_replayed();

-- As in 012, with the state skipped.
CREATE OR REPLACE VIEW hookonce_messages AS
SELECT created_at, aggregate_type, aggregate_id, event_type,
       CASE WHEN published_at IS NOT NULL
            THEN CASE WHEN skipped_at IS NOT NULL OR last_error = 'skipped' THEN 'skipped'
                      WHEN delivered_to IS NULL THEN 'ignored' ELSE 'published' END
            WHEN available_at = 'infinity' THEN CASE WHEN attempts > 0 THEN 'resting' ELSE 'behind' END
            WHEN lease_token IS NOT NULL AND available_at > now() THEN 'sending'
            WHEN attempts = 0 AND last_error IS NULL THEN 'waiting'
            ELSE 'failing' END AS state,
       attempts, published_at, delivered_to, last_error
  FROM outbox;

-- A sink gets no messages while it is paused, gone or throttled. A sink without a row is active.
CREATE TABLE hookonce_sinks (
    name            text PRIMARY KEY,                    -- as in [sink NAME]
    paused_at       timestamptz,                         -- by an operator; null: not paused
    pause_note      text,
    gone            boolean NOT NULL DEFAULT false,      -- the receiver responded with 410
    throttled_until timestamptz,                         -- the receiver is overloaded, or timed out
    failed_at       timestamptz,                         -- when it was last found gone, or throttled,
    error           text,                                -- with which error,
    message         text,                                -- and for which message id
    resume_note     text
);

-- Earlier releases keep this state in reviews of the provider 'sink': an open sink_paused, and a sink_stopped
-- that is open (gone) or resolved in the future (throttled). Triggers copy changes in both directions.
CREATE FUNCTION hookonce_sink_from_review() RETURNS trigger
LANGUAGE plpgsql SECURITY DEFINER SET search_path = pg_catalog, pg_temp AS $$
BEGIN
    PERFORM set_config('search_path', format('pg_catalog, %I, pg_temp', TG_TABLE_SCHEMA), true);
    IF TG_OP = 'DELETE' THEN
        UPDATE hookonce_sinks SET gone = false, throttled_until = NULL, error = NULL, message = NULL WHERE name = OLD.endpoint;
        RETURN NULL;
    END IF;
    INSERT INTO hookonce_sinks (name) VALUES (NEW.endpoint) ON CONFLICT DO NOTHING;
    IF NEW.reason = 'sink_paused' THEN
        UPDATE hookonce_sinks
           SET paused_at = CASE WHEN NEW.resolved_at IS NULL THEN NEW.created_at END,
               pause_note = CASE WHEN NEW.resolved_at IS NULL THEN substring(NEW.detail ->> 'error' FROM '^paused: (.*)') END
         WHERE name = NEW.endpoint;
    ELSE
        UPDATE hookonce_sinks
           SET gone = NEW.resolved_at IS NULL,
               throttled_until = CASE WHEN NEW.resolved_at > now() THEN NEW.resolved_at END,
               failed_at = NEW.created_at, error = NEW.detail ->> 'error', message = NEW.detail ->> 'message'
         WHERE name = NEW.endpoint;
    END IF;
    RETURN NULL;
END $$;
CREATE TRIGGER hookonce_sink_from_review AFTER INSERT OR UPDATE ON webhook_reviews FOR EACH ROW
    WHEN (NEW.provider = 'sink' AND NEW.reason IN ('sink_paused', 'sink_stopped') AND pg_trigger_depth() = 0)
    EXECUTE FUNCTION hookonce_sink_from_review();
-- A receiver repeats its response if it still applies. An operator's pause outlives its review.
CREATE TRIGGER hookonce_sink_review_deleted AFTER DELETE ON webhook_reviews FOR EACH ROW
    WHEN (OLD.provider = 'sink' AND OLD.reason = 'sink_stopped') EXECUTE FUNCTION hookonce_sink_from_review();

-- Fires the trigger for the sinks that are held now.
UPDATE webhook_reviews SET note = note WHERE provider = 'sink' AND (resolved_at IS NULL OR resolved_at > now());

CREATE FUNCTION hookonce_sink_to_review() RETURNS trigger
LANGUAGE plpgsql SECURITY DEFINER SET search_path = pg_catalog, pg_temp AS $$
DECLARE
    hold record;
BEGIN
    PERFORM set_config('search_path', format('pg_catalog, %I, pg_temp', TG_TABLE_SCHEMA), true);
    FOR hold IN SELECT * FROM (VALUES
        ('sink_paused', NEW.paused_at IS NOT NULL, NEW.paused_at, NULL,
         jsonb_build_object('error', concat_ws(': ', 'paused', NEW.pause_note))),
        ('sink_stopped', NEW.gone OR NEW.throttled_until > now(), coalesce(NEW.failed_at, now()),
         CASE WHEN NOT NEW.gone THEN NEW.throttled_until END,
         jsonb_build_object('error', NEW.error, 'message', NEW.message))) AS holds (reason, held, since, until, detail)
    LOOP
        IF hold.held THEN
            INSERT INTO webhook_reviews (provider, endpoint, event_id, reason, detail, created_at, resolved_at)
            VALUES ('sink', NEW.name, NEW.name, hold.reason, hold.detail, hold.since, hold.until)
            ON CONFLICT (provider, endpoint, event_id, reason)
              DO UPDATE SET detail = hold.detail, created_at = hold.since, resolved_at = hold.until, note = NULL;
        ELSE
            UPDATE webhook_reviews SET resolved_at = now(), note = coalesce(NEW.resume_note, 'resumed')
             WHERE provider = 'sink' AND endpoint = coalesce(NEW.name, OLD.name) AND reason = hold.reason
               AND (resolved_at IS NULL OR resolved_at > now());
        END IF;
    END LOOP;
    RETURN NULL;
END $$;
CREATE TRIGGER hookonce_sink_to_review AFTER INSERT OR UPDATE OR DELETE ON hookonce_sinks FOR EACH ROW
    WHEN (pg_trigger_depth() = 0) EXECUTE FUNCTION hookonce_sink_to_review();

-- Revokes a host's default grants, then extends the privileges of existing roles as roles.sql does.
REVOKE ALL ON FUNCTION hookonce_sink_from_review, hookonce_sink_to_review FROM PUBLIC;
DO $$
DECLARE
    given record;
BEGIN
    FOR given IN SELECT DISTINCT object,
                        CASE grantee WHEN 0 THEN 'PUBLIC' ELSE quote_ident(pg_get_userbyid(grantee)) END AS role
                   FROM (SELECT 'hookonce_sinks', relacl, relowner FROM pg_class WHERE oid = 'hookonce_sinks'::regclass
                         UNION ALL
                         SELECT 'FUNCTION ' || oid::regprocedure, proacl, proowner FROM pg_proc
                          WHERE oid IN ('hookonce_sink_from_review'::regproc, 'hookonce_sink_to_review'::regproc))
                        AS objects (object, acl, owner), aclexplode(acl)
                  WHERE grantee <> owner LOOP
        EXECUTE format('REVOKE ALL ON %s FROM %s', given.object, given.role);
    END LOOP;
    FOR given IN SELECT grantee::regrole AS role, privileges
                   FROM pg_attribute, aclexplode(attacl), (VALUES
                          ('published_at', 'UPDATE', 'SELECT, INSERT, UPDATE ON hookonce_sinks'),
                          ('published_at', 'UPDATE', 'UPDATE (skipped_at) ON outbox'),
                          ('payload',      'UPDATE', 'SELECT, UPDATE (pause_note, error, message, resume_note) ON hookonce_sinks'),
                          ('payload',      'UPDATE', 'UPDATE (redacted) ON outbox'),
                          ('last_error',   'SELECT', 'SELECT (test) ON outbox'),
                          ('last_error',   'SELECT', 'SELECT ON hookonce_sinks')) AS rules (on_column, has, privileges)
                  WHERE attrelid = 'outbox'::regclass AND attname = on_column AND privilege_type = has AND grantee <> 0 LOOP
        EXECUTE format('GRANT %s TO %s', given.privileges, given.role);
    END LOOP;
END $$;

INSERT INTO hookonce_versions (version, name) VALUES (16, 'sinks');
