-- Times are in milliseconds since 1970. Paths are absolute, as the bytes of the operating system.

CREATE TABLE roster (
    revision BIGINT NOT NULL,
    rebuilt_ms BIGINT
);

-- Directories that have had a tenant.
CREATE TABLE directories (path BLOB PRIMARY KEY);

CREATE TABLE tenants (
    name TEXT PRIMARY KEY,
    path BLOB NOT NULL UNIQUE,
    -- Revisions at which the tenant was added, and at which its home was last read.
    added BIGINT NOT NULL,
    seen BIGINT NOT NULL,
    -- Value that changes with the files of the home.
    stamp BLOB,
    -- Hash of the first entry of the log, which identifies the home at any path.
    log BLOB,
    log_size BIGINT,
    log_root BLOB,
    log_note BLOB,
    id TEXT,
    has_key BOOLEAN NOT NULL DEFAULT FALSE,
    is_suspended BOOLEAN NOT NULL DEFAULT FALSE,
    is_leaving BOOLEAN NOT NULL DEFAULT FALSE,
    has_left BOOLEAN NOT NULL DEFAULT FALSE,
    subscribers BIGINT NOT NULL DEFAULT 0,
    nodes BIGINT NOT NULL DEFAULT 0,
    pending BIGINT NOT NULL DEFAULT 0,
    misuse_ms BIGINT,
    bound_row TEXT,
    is_behind BOOLEAN NOT NULL DEFAULT FALSE,
    defect TEXT
);
CREATE INDEX tenants_by_log ON tenants (log);

-- Spare copies of `account.json`.
CREATE TABLE accounts (
    tenant TEXT PRIMARY KEY REFERENCES tenants ON UPDATE CASCADE ON DELETE CASCADE,
    state TEXT NOT NULL
);

CREATE TABLE subscribers (
    tenant TEXT NOT NULL REFERENCES tenants ON UPDATE CASCADE ON DELETE CASCADE,
    fingerprint TEXT NOT NULL,
    node TEXT NOT NULL,
    since_ms BIGINT NOT NULL,
    revoked_ms BIGINT,
    PRIMARY KEY (tenant, fingerprint)
);

CREATE TABLE stops (
    tenant TEXT NOT NULL REFERENCES tenants ON UPDATE CASCADE ON DELETE CASCADE,
    kind TEXT NOT NULL,
    message TEXT NOT NULL,
    hint TEXT NOT NULL,
    detail TEXT NOT NULL,
    since_ms BIGINT NOT NULL,
    PRIMARY KEY (tenant, kind)
);

-- The present promise, the newest delivery and the last attempt.
CREATE TABLE plans (
    tenant TEXT NOT NULL REFERENCES tenants ON UPDATE CASCADE ON DELETE CASCADE,
    plan TEXT NOT NULL,
    max_age_s BIGINT,
    interval_s BIGINT,
    promised_ms BIGINT NOT NULL DEFAULT 0,
    deliveries BIGINT NOT NULL DEFAULT 0,
    delivered_seq BIGINT,
    delivered_ms BIGINT,
    cid TEXT,
    is_received BOOLEAN NOT NULL DEFAULT FALSE,
    received_ms BIGINT,
    attempt_ms BIGINT,
    cause TEXT,
    message TEXT,
    hint TEXT,
    row_count BIGINT NOT NULL DEFAULT 0,
    bytes_read BIGINT NOT NULL DEFAULT 0,
    bytes_written BIGINT NOT NULL DEFAULT 0,
    bytes_total BIGINT NOT NULL DEFAULT 0,
    PRIMARY KEY (tenant, plan)
);

-- The last two tables have only what the recent periods need. `seq` is the index in the log, which has the rest.
CREATE TABLE promises (
    tenant TEXT NOT NULL REFERENCES tenants ON UPDATE CASCADE ON DELETE CASCADE,
    plan TEXT NOT NULL,
    seq BIGINT NOT NULL,
    time_ms BIGINT NOT NULL,
    max_age_s BIGINT,
    interval_s BIGINT,
    PRIMARY KEY (tenant, plan, seq)
);

CREATE TABLE deliveries (
    tenant TEXT NOT NULL REFERENCES tenants ON UPDATE CASCADE ON DELETE CASCADE,
    plan TEXT NOT NULL,
    seq BIGINT NOT NULL,
    time_ms BIGINT NOT NULL,
    entry TEXT NOT NULL,
    cid TEXT NOT NULL,
    contents TEXT NOT NULL,
    -- The first receipt, with its time by the clock of the subscriber.
    receipt_node TEXT,
    receipt_ms BIGINT,
    PRIMARY KEY (tenant, plan, seq)
);
