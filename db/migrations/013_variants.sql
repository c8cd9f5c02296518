-- 013: request context, and variants: bodies that arrive under the key of a different body.
-- By hand: psql -1 -v ON_ERROR_STOP=1 -f 013_variants.sql

ALTER TABLE webhook_inbox
    ADD request       jsonb,                             -- {"headers": {…}, "query": {…}}; not signed
    ADD purged_digest bytea,                             -- of the payload that was blanked; empty: unknown
    ADD erased_at     timestamptz;

UPDATE webhook_inbox AS w SET erased_at = h.at
  FROM hookonce_history AS h
 WHERE (w.provider, w.endpoint, w.event_id) = (h.provider, h.endpoint, h.event_id)
   AND h.attempt IS NULL AND h.what LIKE 'erased by %' AND w.payload = '{}';

-- The kinds: a conflict is probably another event, and has a review. A revision is probably the same
-- event in another rendering. A retry differs from an earlier body only in retry members.
-- There is no foreign key, because a variant with an open review outlives its receipt.
CREATE TABLE webhook_variants (
    id          bigint      GENERATED ALWAYS AS IDENTITY PRIMARY KEY,
    provider    text        NOT NULL,
    endpoint    text        NOT NULL,
    event_id    text        NOT NULL,
    event_type  text        NOT NULL,
    kind        text        NOT NULL CHECK (kind IN ('conflict', 'revision', 'retry')),
    digest      bytea,                                   -- null: the row only counts bodies that were dropped
    core_digest bytea,                                   -- without the retry members
    payload     jsonb,                                   -- null: purged, erased or dropped
    raw_body    bytea,
    lossy       boolean     NOT NULL DEFAULT false,      -- payload lacks text that only raw_body has
    request     jsonb,
    received_at timestamptz NOT NULL DEFAULT now(),
    deliveries  integer     NOT NULL DEFAULT 1,
    review_id   bigint,
    applied_as  text,                                    -- the event_id of its own receipt
    UNIQUE (provider, endpoint, event_id, digest)
);
CREATE INDEX webhook_variants_review ON webhook_variants (review_id) WHERE review_id IS NOT NULL;

CREATE INDEX webhook_reviews_variant ON webhook_reviews (provider, endpoint, (detail ->> 'event_type'))
    WHERE reason = 'variant' AND resolved_at IS NULL;
-- Events without a usable id or type are reported once per endpoint.
CREATE UNIQUE INDEX webhook_reviews_unidentified ON webhook_reviews (provider, endpoint)
    WHERE reason = 'unidentified' AND resolved_at IS NULL;

-- Removes the members at paths such as ["meta.attempt"]. In an array a number selects one element, and a
-- name applies to every element. A member that is left empty is removed too.
CREATE FUNCTION webhook_without(body jsonb, paths jsonb) RETURNS jsonb LANGUAGE plpgsql IMMUTABLE AS $$
DECLARE
    path text[];
    rest jsonb;
BEGIN
    FOR path IN SELECT string_to_array(p, '.') FROM jsonb_array_elements_text(paths) AS p LOOP
        IF jsonb_typeof(body) = 'array' AND path[1] !~ '^\d+$' THEN
            SELECT coalesce(jsonb_agg(webhook_without(e, jsonb_build_array(array_to_string(path, '.'))) ORDER BY n), '[]')
              INTO body FROM jsonb_array_elements(body) WITH ORDINALITY AS elements (e, n);
        ELSIF body #> path[:1] IS NOT NULL THEN
            rest := CASE WHEN cardinality(path) > 1
                         THEN webhook_without(body #> path[:1], jsonb_build_array(array_to_string(path[2:], '.'))) END;
            body := CASE WHEN rest IS NULL OR rest = '{}' AND jsonb_typeof(body) = 'object' THEN body #- path[:1]
                         ELSE jsonb_set(body, path[:1], rest) END;
        END IF;
    END LOOP;
    RETURN body;
END $$;

-- Returns the open review for an endpoint's conflicts of one type, and opens it if there is none. The
-- row lock keeps the review from being resolved before the new variant is visible.
CREATE FUNCTION webhook_variant_review(provider text, endpoint text, event_id text, event_type text)
RETURNS bigint LANGUAGE plpgsql AS $$
#variable_conflict use_column
DECLARE
    review bigint;
BEGIN
    FOR attempt IN 1..2 LOOP
        SELECT id INTO review FROM webhook_reviews
         WHERE (provider, endpoint, detail ->> 'event_type') = ($1, $2, $4) AND reason = 'variant' AND resolved_at IS NULL
         LIMIT 1 FOR SHARE;
        IF NOT FOUND THEN
            SELECT id INTO review FROM webhook_reviews
             WHERE (provider, endpoint, event_id, reason) = ($1, $2, $3, 'variant') AND resolved_at IS NULL FOR SHARE;
        END IF;
        IF FOUND THEN
            RETURN review;
        END IF;
        PERFORM pg_advisory_xact_lock(730947120, hashtext($2)); -- then look again: another delivery may be opening it
    END LOOP;
    INSERT INTO webhook_reviews (provider, endpoint, event_id, reason, detail)
    VALUES ($1, $2, $3, 'variant', jsonb_build_object('event_type', $4,
            'error', 'a different body arrived under a known event id and was not applied',
            'advice', 'see hookonce variants; resolving this review dismisses its variants'))
    ON CONFLICT (provider, endpoint, event_id, reason) DO UPDATE
       SET detail = excluded.detail, created_at = now(), resolved_at = NULL, note = NULL
    RETURNING id INTO review;
    UPDATE webhook_variants SET review_id = NULL WHERE review_id = review; -- dismissed before it was reopened
    RETURN review;
END $$;

-- Compares a body with its receipt. Returns the kind of variant, or null for a plain redelivery.
-- core is the payload without retry members.
CREATE FUNCTION webhook_variant_kind(provider text, endpoint text, event_id text, event_type text,
                                     payload jsonb, core jsonb, raw_body bytea, lossy boolean, rules jsonb)
RETURNS text LANGUAGE plpgsql AS $$
DECLARE
    unique_id boolean := rules @> '{"unique_id": true}';
    receipt   record;
BEGIN
    SELECT * INTO receipt FROM webhook_inbox AS w WHERE (w.provider, w.endpoint, w.event_id) = ($1, $2, $3);
    IF NOT FOUND OR receipt.event_type <> event_type THEN
        RETURN 'conflict';
    ELSIF receipt.raw_body = raw_body THEN
        RETURN NULL; -- an earlier release decoded the same bytes differently
    ELSIF receipt.payload = '{}' AND receipt.raw_body IS NULL AND receipt.processed_at IS NOT NULL
          AND (receipt.purged_digest IS NOT NULL
               OR receipt.processed_at < (SELECT applied_at FROM hookonce_versions WHERE version = 13)) THEN
        -- Purged. Another digest proves another event only if the body has no retry members.
        RETURN CASE WHEN receipt.purged_digest = substr(sha256(convert_to(payload::text, 'UTF8')), 1, 16) THEN NULL
                    WHEN rules ? 'ambiguous_key' THEN 'conflict' -- found by an id that events shared
                    WHEN receipt.purged_digest <> '' AND core = payload
                    THEN CASE WHEN unique_id THEN 'revision' ELSE 'conflict' END
                    WHEN receipt.erased_at IS NULL AND NOT unique_id THEN 'revision' END;
    ELSIF receipt.payload = payload AND NOT lossy THEN
        RETURN NULL;
    ELSIF receipt.payload <> payload AND webhook_without(receipt.payload, rules -> 'retry_changes') = core THEN
        RETURN 'retry';
    END IF;
    RETURN CASE WHEN unique_id THEN 'revision' ELSE 'conflict' END;
END $$;

-- Keeps the body of a duplicate that may differ from its receipt, which the caller has locked.
-- rules: {"unique_id": false, "retry_changes": ["meta.attempt"]}. Returns the existing row that
-- webhook_count_variant must count the delivery in, or null.
-- Without enable_seqscan = off, a plan made for the empty table scans it for each element of a list.
CREATE FUNCTION webhook_keep_variant(provider text, endpoint text, event_id text, event_type text,
                                     payload jsonb, raw_body bytea, request jsonb, rules jsonb)
RETURNS bigint LANGUAGE plpgsql SET enable_seqscan = off AS $$
#variable_conflict use_column
DECLARE
    core       jsonb := webhook_without(payload, rules -> 'retry_changes');
    bytes      bytea := convert_to(jsonb_build_array(event_id, event_type, payload)::text, 'UTF8');
    is_lossy   boolean := raw_body IS NOT NULL AND (payload = '{}' OR position('\xefbfbd' IN bytes) > 0); -- U+FFFD
    new_kind   text  := webhook_variant_kind(provider, endpoint, event_id, event_type, payload, core, raw_body, is_lossy, rules);
    new_digest bytea := sha256(bytes || CASE WHEN is_lossy THEN raw_body ELSE '' END);
    new_core   bytea := CASE WHEN core = payload THEN new_digest
                             ELSE sha256(convert_to(jsonb_build_array(event_id, event_type, core)::text, 'UTF8')) END;
    review     bigint;
    known      bigint;
BEGIN
    IF new_kind IS NULL THEN
        RETURN NULL;
    END IF;
    -- A known body is only counted. So is the retry of a blanked one, which must not come back.
    SELECT id INTO known FROM webhook_variants
     WHERE (provider, endpoint, event_id) = ($1, $2, $3)
       AND (digest = new_digest OR core_digest = new_core AND payload IS NULL)
     ORDER BY digest <> new_digest, id LIMIT 1;
    IF FOUND THEN
        RETURN known;
    ELSIF EXISTS (SELECT FROM webhook_variants WHERE (provider, endpoint, event_id, core_digest) = ($1, $2, $3, new_core)) THEN
        new_kind := 'retry';
    ELSIF new_kind = 'conflict' THEN
        review := webhook_variant_review($1, $2, $3, $4);
    END IF;
    -- Each kind has its own quota. A body of an erased receipt's type may be that event again.
    INSERT INTO webhook_variants (provider, endpoint, event_id, event_type, kind, digest, core_digest,
                                  payload, raw_body, lossy, request, review_id)
    SELECT $1, $2, $3, $4, new_kind, new_digest, new_core, $5, $6, is_lossy, $7, review
     WHERE (SELECT count(*) FROM webhook_variants
             WHERE (provider, endpoint, event_id, kind) = ($1, $2, $3, new_kind) AND payload IS NOT NULL AND applied_as IS NULL)
           < CASE new_kind WHEN 'retry' THEN 3 ELSE 16 END
       AND NOT EXISTS (SELECT FROM webhook_inbox
                        WHERE (provider, endpoint, event_id, event_type) = ($1, $2, $3, $4) AND erased_at IS NOT NULL);
    IF FOUND THEN
        RETURN NULL;
    END IF;
    SELECT id INTO known FROM webhook_variants
     WHERE (provider, endpoint, event_id, kind) = ($1, $2, $3, new_kind) AND digest IS NULL;
    IF FOUND THEN
        UPDATE webhook_variants SET event_type = $4, received_at = now(), review_id = review
         WHERE id = known AND received_at <> now(); -- once per transaction
    ELSE
        INSERT INTO webhook_variants (provider, endpoint, event_id, event_type, kind, review_id)
        VALUES ($1, $2, $3, $4, new_kind, review);
    END IF;
    RETURN known;
END $$;

-- For statements that also run a user's function, whose plans enable_seqscan = off must not affect.
CREATE FUNCTION hookonce_has_receipt(provider text, endpoint text, event_id text)
RETURNS boolean LANGUAGE plpgsql STABLE SET enable_seqscan = off AS $$
BEGIN
    RETURN EXISTS (SELECT FROM webhook_inbox AS w WHERE (w.provider, w.endpoint, w.event_id) = ($1, $2, $3));
END $$;

-- A list calls this once per row: updating one row n times in a transaction takes quadratic time. It is a
-- function so that it sees the rows that the calling statement inserted. Returns true.
CREATE FUNCTION webhook_count_variant(variant bigint, times bigint)
RETURNS boolean LANGUAGE plpgsql SET enable_seqscan = off AS $$
BEGIN
    UPDATE webhook_variants SET deliveries = deliveries + times WHERE id = variant;
    RETURN true;
END $$;

-- Blanking or deleting a receipt covers its request and its variants, whichever release does it, except
-- variants that await a review. erase sets hookonce.erasing, and itself blanks the variants that it has shown.
-- The erase of earlier releases knows no variants, is recognised by hookonce.action, and takes all of them.
CREATE FUNCTION hookonce_forget() RETURNS trigger
LANGUAGE plpgsql SECURITY DEFINER SET search_path = pg_catalog, pg_temp AS $$
DECLARE
    flagged boolean := coalesce(current_setting('hookonce.erasing', true) = 'on', false);
    erasing boolean := flagged OR coalesce(starts_with(current_setting('hookonce.action', true), 'erased by '), false);
    bytes   bytea;
    variant bigint;
BEGIN
    -- Static statements keep their plans, which EXECUTE would make again for every row of a purge.
    PERFORM set_config('search_path', format('pg_catalog, %I, pg_temp', TG_TABLE_SCHEMA), true);
    FOR variant IN SELECT id FROM webhook_variants
                    WHERE (provider, endpoint, event_id) = (OLD.provider, OLD.endpoint, OLD.event_id) AND NOT flagged
                      AND (erasing OR applied_as IS NOT NULL
                           OR NOT EXISTS (SELECT FROM webhook_reviews WHERE id = review_id AND resolved_at IS NULL)) LOOP
        IF TG_OP = 'DELETE' THEN
            DELETE FROM webhook_variants WHERE id = variant;
        ELSE
            UPDATE webhook_variants SET payload = NULL, raw_body = NULL, request = NULL WHERE id = variant;
        END IF;
    END LOOP;
    IF TG_OP = 'DELETE' THEN
        RETURN OLD;
    END IF;
    SET LOCAL search_path = pg_catalog, pg_temp;
    IF OLD.payload <> '{}' OR OLD.raw_body IS NOT NULL THEN
        bytes := convert_to(OLD.payload::text, 'UTF8');
        NEW.purged_digest := CASE WHEN OLD.raw_body IS NOT NULL AND (OLD.payload = '{}' OR position('\xefbfbd' IN bytes) > 0)
                                  THEN '' ELSE substr(sha256(bytes), 1, 16) END;
    END IF;
    NEW.request := NULL;
    NEW.erased_at := CASE WHEN erasing THEN now() ELSE OLD.erased_at END;
    RETURN NEW;
END $$;
REVOKE ALL ON FUNCTION hookonce_forget() FROM PUBLIC;
CREATE TRIGGER hookonce_forget_payload BEFORE UPDATE OF payload ON webhook_inbox FOR EACH ROW
    WHEN (NEW.payload = '{}') EXECUTE FUNCTION hookonce_forget();
CREATE TRIGGER hookonce_forget_receipt BEFORE DELETE ON webhook_inbox FOR EACH ROW
    EXECUTE FUNCTION hookonce_forget();

-- As in 009, and adds the stored request to the receipt argument, so that workers of any release pass it.
CREATE OR REPLACE FUNCTION webhook_call(handler text, event jsonb, receipt jsonb) RETURNS void
LANGUAGE plpgsql STRICT AS $$
DECLARE
    ours   text := current_setting('search_path');
    theirs text := nullif(current_setting('hookonce.path', true), '');
    bound  regprocedure := to_regprocedure(handler);
    unary  boolean := bound IS NOT NULL AND handler LIKE '%(jsonb)'; -- needs neither a query nor the receipt
BEGIN
    IF bound IS NULL THEN
        SELECT webhook_renamed(known_as) INTO bound FROM webhook_handlers AS b WHERE b.handler = webhook_call.handler LIMIT 1;
    END IF;
    IF NOT unary THEN
        receipt := '{"headers": {}, "query": {}}' || coalesce((
            SELECT request FROM webhook_inbox WHERE provider = receipt ->> 'provider' AND endpoint = receipt ->> 'endpoint'
                                                AND event_id = receipt ->> 'event_id'), '{}') || receipt;
    END IF;
    IF theirs IS NOT NULL THEN
        PERFORM set_config('search_path', theirs, true);
    END IF;
    IF unary THEN
        EXECUTE format('SELECT %s($1)', bound::regproc) USING event;
    ELSE
        PERFORM webhook_call(coalesce(bound, 0::regprocedure), event, receipt);
    END IF;
    IF theirs IS NOT NULL THEN
        PERFORM set_config('search_path', ours, true);
    END IF;
END $$;

-- Revokes a host's default grants, then extends the privileges of existing roles as roles.sql does.
DO $$
DECLARE
    given record;
BEGIN
    FOR given IN SELECT DISTINCT c.oid::regclass AS relation,
                        CASE grantee WHEN 0 THEN 'PUBLIC' ELSE quote_ident(pg_get_userbyid(grantee)) END AS role
                   FROM pg_class AS c, aclexplode(c.relacl)
                  WHERE c.oid IN ('webhook_variants'::regclass, 'webhook_variants_id_seq'::regclass)
                    AND grantee <> c.relowner LOOP
        EXECUTE format('REVOKE ALL ON %s FROM %s', given.relation, given.role);
    END LOOP;
    FOR given IN SELECT DISTINCT grantee, grantee::regrole AS role, privilege_type
                   FROM pg_class AS c, aclexplode(c.relacl)
                  WHERE c.oid = 'webhook_inbox'::regclass AND grantee NOT IN (0, c.relowner) LOOP
        IF given.privilege_type = 'DELETE' THEN
            EXECUTE format('GRANT SELECT, DELETE, UPDATE (payload, raw_body, request) ON webhook_variants TO %s', given.role);
        ELSIF given.privilege_type = 'INSERT' THEN
            EXECUTE format('GRANT SELECT, INSERT, UPDATE (event_type, received_at, deliveries, review_id)
                               ON webhook_variants TO %s', given.role);
            EXECUTE format('GRANT SELECT ON hookonce_versions TO %s', given.role);
            EXECUTE format('GRANT EXECUTE ON FUNCTION webhook_keep_variant, webhook_variant_kind, webhook_variant_review,
                                                      webhook_count_variant, webhook_without, hookonce_has_receipt TO %s', given.role);
            IF has_column_privilege(given.grantee, 'webhook_inbox', 'attempts', 'UPDATE') THEN
                EXECUTE format('GRANT UPDATE (applied_as) ON webhook_variants TO %s', given.role);
            ELSIF has_column_privilege(given.grantee, 'webhook_inbox', 'deliveries', 'UPDATE') THEN
                EXECUTE format('GRANT UPDATE (attempts, available_at, processed_at, outcome, last_error)
                                   ON webhook_inbox TO %s', given.role);
            END IF;
        END IF;
    END LOOP;
END $$;

INSERT INTO hookonce_versions (version, name) VALUES (13, 'variants');
