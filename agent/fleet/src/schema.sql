-- Each function is one round trip, so that a server that is paused holds no lock. All are in PL/pgSQL, which keeps its plans.
CREATE SCHEMA souverain;

CREATE TABLE souverain.state (
    is_only boolean PRIMARY KEY DEFAULT true CHECK (is_only),
    version bigint NOT NULL,
    -- The key, the id and the bucket, encrypted under the operator's secret.
    settings bytea NOT NULL,
    -- Grows with each commit of any home. It follows the clock in microseconds, so a restored database repeats none.
    revision bigint NOT NULL DEFAULT 0,
    -- These change with each restore.
    epoch bigint NOT NULL DEFAULT 0,
    generation text NOT NULL DEFAULT gen_random_uuid(),
    restored timestamptz,
    place text NOT NULL
);

-- The commits of the last hour, and the one before them.
CREATE TABLE souverain.commits (
    revision bigint PRIMARY KEY,
    proof bytea UNIQUE
);
INSERT INTO souverain.commits VALUES (0, NULL);

CREATE TABLE souverain.sessions (
    id bigint PRIMARY KEY,
    expires timestamptz NOT NULL,
    name text NOT NULL,
    release text NOT NULL,
    is_server boolean NOT NULL,
    -- A failover can lose leases. A session is overdue until it has found all of its own on this instance.
    instance timestamptz NOT NULL DEFAULT pg_postmaster_start_time()
);

-- A queue for each name. A row is granted if no earlier row of another session conflicts with it.
CREATE TABLE souverain.leases (
    session bigint REFERENCES souverain.sessions ON DELETE CASCADE,
    claim bigint,
    name text NOT NULL,
    is_exclusive boolean NOT NULL,
    turn bigserial,
    PRIMARY KEY (session, claim)
);
CREATE INDEX ON souverain.leases (name);

CREATE TABLE souverain.homes (
    id bigint PRIMARY KEY,
    -- NULL for a deleted home.
    path text UNIQUE,
    -- Counts the commits of this home.
    version bigint NOT NULL DEFAULT 0,
    revision bigint NOT NULL DEFAULT 0,
    -- Authenticates the id, the path, the version and all files.
    proof bytea
);
CREATE INDEX ON souverain.homes (revision);

CREATE TABLE souverain.files (
    home bigint,
    name text COLLATE "C",
    version bigint NOT NULL,
    -- The size, the time, and the bytes after the last full chunk. NULL for a deleted file.
    header bytea,
    PRIMARY KEY (home, name)
) WITH (toast_tuple_target = 8160);
CREATE INDEX ON souverain.files (home) WHERE header IS NULL;

CREATE TABLE souverain.chunks (
    home bigint,
    name text COLLATE "C",
    number bigint,
    version bigint NOT NULL,
    content bytea NOT NULL,
    PRIMARY KEY (home, name, number)
) WITH (toast_tuple_target = 8160);
CREATE INDEX ON souverain.chunks (home, name, version);

-- Ciphertext does not compress.
ALTER TABLE souverain.files ALTER header SET STORAGE EXTERNAL;
ALTER TABLE souverain.chunks ALTER content SET STORAGE EXTERNAL;

-- Differs in a database that was loaded from a dump, or copied from a template.
CREATE FUNCTION souverain.place() RETURNS text LANGUAGE plpgsql STABLE AS $$
BEGIN
    RETURN (SELECT oid || '.' || 'souverain.state'::regclass::oid FROM pg_database WHERE datname = current_database());
END $$;

CREATE FUNCTION souverain.fence(own bigint) RETURNS void LANGUAGE plpgsql AS $$
DECLARE
    holds boolean;
BEGIN
    SELECT expires > clock_timestamp() AND instance = pg_postmaster_start_time() INTO holds FROM souverain.sessions WHERE id = own FOR KEY SHARE;
    IF NOT FOUND THEN
        RAISE 'the session has ended' USING ERRCODE = 'SV001';
    ELSIF NOT holds THEN
        RAISE 'the session is overdue' USING ERRCODE = 'SV002';
    END IF;
END $$;

-- A comparison with the newest revision would miss a lost commit as soon as another server has made a later one.
CREATE FUNCTION souverain.lacks(known bigint) RETURNS boolean LANGUAGE plpgsql STABLE AS $$
BEGIN
    RETURN coalesce((SELECT revision < known FROM souverain.commits WHERE revision <= known ORDER BY revision DESC LIMIT 1), false);
END $$;

-- Fails if the database lacks a commit that the caller has seen.
CREATE FUNCTION souverain.require(own_generation text, seen bigint) RETURNS boolean LANGUAGE plpgsql STABLE AS $$
DECLARE
    present record;
BEGIN
    SELECT generation, place INTO STRICT present FROM souverain.state;
    IF present.generation <> own_generation OR souverain.lacks(seen) OR present.place <> souverain.place() THEN
        RAISE 'the state was restored' USING ERRCODE = 'SV010';
    END IF;
    RETURN true;
END $$;

-- Returns the homes with later commits. Planning this query for each call would cost more than running it.
CREATE FUNCTION souverain.changed_homes(since bigint, own_generation text, seen bigint) RETURNS SETOF souverain.homes
LANGUAGE plpgsql STABLE SET plan_cache_mode = force_generic_plan SET enable_seqscan = off AS $$
BEGIN
    PERFORM souverain.require(own_generation, seen);
    RETURN QUERY SELECT * FROM souverain.homes WHERE revision > since ORDER BY revision;
END $$;

-- Begins a new generation, if the database lacks a known commit or is a copy. All logs then pause.
CREATE FUNCTION souverain.detect_restore(known_epoch bigint, known_revision bigint) RETURNS void LANGUAGE plpgsql AS $$
BEGIN
    -- A dump ends with the foreign keys, without which the leases of its sessions would stay.
    IF NOT EXISTS (SELECT FROM pg_constraint WHERE conrelid = 'souverain.leases'::regclass AND contype = 'f')
        OR EXISTS (SELECT FROM pg_stat_activity WHERE datname = current_database() AND application_name = 'pg_restore') THEN
        RAISE 'its restore has not ended, or has failed';
    END IF;
    UPDATE souverain.state
    SET epoch = greatest(epoch, known_epoch) + 1, generation = DEFAULT, restored = clock_timestamp(), place = souverain.place()
    WHERE epoch < known_epoch OR (epoch = known_epoch AND souverain.lacks(known_revision)) OR place <> souverain.place();
    IF FOUND THEN
        DELETE FROM souverain.sessions;
    END IF;
END $$;

-- Renews a session, which may be overdue as long as nobody has ended it. Then ends the overdue sessions of others.
CREATE FUNCTION souverain.renew(own bigint, seconds bigint) RETURNS void LANGUAGE plpgsql AS $$
DECLARE
    term interval := seconds * interval '1 second';
    until timestamptz := (SELECT expires FROM souverain.sessions WHERE id = own);
BEGIN
    UPDATE souverain.sessions SET expires = clock_timestamp() + term WHERE id = own;
    IF NOT FOUND THEN
        RAISE 'the session has ended' USING ERRCODE = 'SV001';
    END IF;
    -- After an outage of the database, the others need time to come back too.
    IF until > clock_timestamp() + term / 2 AND pg_postmaster_start_time() < clock_timestamp() - term / 2 THEN
        BEGIN
            SET LOCAL lock_timeout = '500ms';
            DELETE FROM souverain.sessions WHERE id IN
                (SELECT id FROM souverain.sessions WHERE expires < clock_timestamp() FOR UPDATE SKIP LOCKED);
        EXCEPTION WHEN lock_not_available THEN
            NULL;
        END;
    END IF;
END $$;

-- Returns true if the lease is granted. With `waits`, the caller keeps its turn for the next call.
CREATE FUNCTION souverain.lease(own bigint, own_claim bigint, wanted text, wants_exclusive boolean, waits boolean)
RETURNS boolean LANGUAGE plpgsql AS $$
DECLARE
    own_turn bigint;
    is_free boolean;
BEGIN
    PERFORM pg_advisory_xact_lock(1398162764, hashtext(wanted));
    SELECT turn INTO own_turn FROM souverain.leases WHERE session = own AND claim = own_claim;
    is_free := NOT EXISTS (
        SELECT FROM souverain.leases
        WHERE name = wanted AND session <> own AND (is_exclusive OR wants_exclusive) AND (own_turn IS NULL OR turn < own_turn)
    );
    IF own_turn IS NULL AND (is_free OR waits) THEN
        PERFORM souverain.fence(own);
        INSERT INTO souverain.leases VALUES (own, own_claim, wanted, wants_exclusive);
    END IF;
    RETURN is_free;
END $$;

-- Stores changed rows of a home, if it still has the version `base`. The call with a proof is the last one of its
-- transaction, and returns the new revision. The lists name ranges of `bytes`.
CREATE FUNCTION souverain.store(
    own bigint, own_home bigint, base bigint, new_path text, new_proof bytea, new_files text, new_chunks text, bytes bytea
) RETURNS bigint LANGUAGE plpgsql AS $$
DECLARE
    item record;
    new_revision bigint;
BEGIN
    PERFORM souverain.fence(own);
    IF base = 0 THEN
        INSERT INTO souverain.homes (id, path) VALUES (own_home, new_path) ON CONFLICT DO NOTHING;
    END IF;
    PERFORM FROM souverain.homes WHERE id = own_home AND version = base FOR NO KEY UPDATE;
    IF NOT FOUND THEN
        RAISE 'the home has changed' USING ERRCODE = 'SV011';
    END IF;
    INSERT INTO souverain.chunks
        SELECT own_home, name, number, base + 1, substr(bytes, start + 1, size)
        FROM json_to_recordset(new_chunks::json) AS chunk(name text, number bigint, start int, size int)
        ON CONFLICT (home, name, number) DO UPDATE SET version = excluded.version, content = excluded.content;
    FOR item IN SELECT * FROM json_to_recordset(new_files::json) AS file(name text, cut bigint, start int, size int) LOOP
        INSERT INTO souverain.files VALUES (own_home, item.name, base + 1, substr(bytes, item.start + 1, item.size))
            ON CONFLICT (home, name) DO UPDATE SET version = excluded.version, header = excluded.header;
        IF item.cut IS NOT NULL THEN
            DELETE FROM souverain.chunks WHERE home = own_home AND name = item.name AND number >= item.cut;
        END IF;
    END LOOP;
    IF new_path IS NULL THEN
        DELETE FROM souverain.chunks WHERE home = own_home;
        DELETE FROM souverain.files WHERE home = own_home;
    END IF;
    IF new_proof IS NOT NULL THEN
        -- The lock of this row lasts until the commit, so revisions become visible in their order.
        UPDATE souverain.state SET revision = greatest(revision + 1, (extract(epoch FROM clock_timestamp()) * 1e6)::bigint)
            RETURNING revision INTO new_revision;
        INSERT INTO souverain.commits VALUES (new_revision, new_proof);
        UPDATE souverain.homes SET path = new_path, version = base + 1, revision = new_revision, proof = new_proof WHERE id = own_home;
    END IF;
    RETURN new_revision;
END $$;
