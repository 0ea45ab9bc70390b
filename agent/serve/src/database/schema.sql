-- Each row is a JSON document. The other columns are the members that queries need.

CREATE TABLE tokens (
    json TEXT NOT NULL,
    id TEXT AS (json ->> 'id') STORED,
    hash TEXT AS (json ->> 'hash') STORED,
    tenant TEXT AS (json ->> 'tenant') STORED,
    parent TEXT AS (json ->> 'parent') STORED,
    expires TEXT AS (json ->> 'expires') STORED,
    UNIQUE (id),
    UNIQUE (hash)
);
CREATE INDEX tokens_by_tenant ON tokens (tenant);
CREATE INDEX tokens_by_parent ON tokens (parent);

CREATE TABLE jobs (
    json TEXT NOT NULL,
    id TEXT AS (json ->> 'id') STORED,
    tenant TEXT AS (json ->> 'tenant') STORED,
    task TEXT AS (json ->> 'task') STORED,
    state TEXT AS (json ->> 'state') STORED,
    UNIQUE (id)
);
CREATE INDEX jobs_by_tenant ON jobs (tenant, id);
CREATE INDEX jobs_by_state ON jobs (state, tenant);

CREATE TABLE tasks (
    json TEXT NOT NULL,
    tenant TEXT AS (json ->> 'tenant') STORED,
    name TEXT AS (json ->> 'name') STORED,
    due TEXT AS (json ->> 'due') STORED,
    UNIQUE (tenant, name)
);
CREATE INDEX tasks_by_due ON tasks (due);

CREATE TABLE stores (
    json TEXT NOT NULL,
    tenant TEXT AS (json ->> 'tenant') STORED,
    UNIQUE (tenant)
);

CREATE TABLE snapshots (
    json TEXT NOT NULL,
    tenant TEXT AS (json ->> 'tenant') STORED,
    cid TEXT AS (json ->> 'cid') STORED,
    created TEXT AS (json ->> 'created') STORED,
    job TEXT AS (json ->> 'job') STORED,
    UNIQUE (tenant, cid)
);
CREATE INDEX snapshots_by_tenant ON snapshots (tenant, created, job);
CREATE INDEX snapshots_by_job ON snapshots (job);
CREATE INDEX snapshots_by_created ON snapshots (created || tenant || cid);

CREATE TABLE usage (
    json TEXT NOT NULL,
    tenant TEXT AS (json ->> 'tenant') STORED,
    UNIQUE (tenant)
);

CREATE TABLE incidents (
    json TEXT NOT NULL,
    id TEXT AS (json ->> 'id') STORED,
    tenant TEXT AS (json ->> 'tenant') STORED,
    ended TEXT AS (json ->> 'ended') STORED,
    UNIQUE (id)
);
CREATE INDEX incidents_by_ended ON incidents (ended, tenant);

CREATE TABLE deliveries (
    json TEXT NOT NULL,
    id TEXT AS (json ->> 'id') STORED,
    channel TEXT AS (json ->> 'channel') STORED,
    UNIQUE (channel, id)
);

CREATE TABLE channels (
    json TEXT NOT NULL,
    name TEXT AS (json ->> 'name') STORED,
    UNIQUE (name)
);

CREATE TABLE requests (
    json TEXT NOT NULL,
    key TEXT AS (json ->> 'key') STORED,
    created TEXT AS (json ->> 'created') STORED,
    UNIQUE (key)
);
CREATE INDEX requests_by_created ON requests (created);

PRAGMA user_version = 1;
