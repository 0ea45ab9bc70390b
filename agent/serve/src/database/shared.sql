-- Indexes and plain tables in PostgreSQL. The tables of records come from `catalogue.rs`.

CREATE UNIQUE INDEX tokens_by_hash ON tokens (hash);
CREATE INDEX tokens_by_tenant ON tokens (tenant);
CREATE INDEX tokens_by_parent ON tokens (parent);
CREATE INDEX jobs_by_tenant ON jobs (tenant, id);
CREATE INDEX jobs_by_state ON jobs (state, tenant);
CREATE INDEX tasks_by_due ON tasks (due);
CREATE INDEX snapshots_by_tenant ON snapshots (tenant, created, job);
CREATE INDEX snapshots_by_job ON snapshots (job);
CREATE INDEX snapshots_by_created ON snapshots ((created || tenant || cid));
CREATE INDEX incidents_by_ended ON incidents (ended, tenant);
CREATE INDEX requests_by_created ON requests (created);

ALTER TABLE erased_accounts ADD number bigint GENERATED ALWAYS AS (CAST(json ->> 'number' AS bigint)) STORED;
CREATE UNIQUE INDEX erased_accounts_by_tenant ON erased_accounts (tenant, number);

CREATE TABLE job_claims (
    job text COLLATE "C" PRIMARY KEY,
    session bigint NOT NULL REFERENCES souverain.sessions ON DELETE CASCADE
);
