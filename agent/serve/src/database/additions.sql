-- Tables that a stored database of the same version can lack.

CREATE TABLE IF NOT EXISTS erased_accounts (
    json TEXT NOT NULL,
    tenant TEXT AS (json ->> 'tenant') STORED,
    number INTEGER AS (json ->> 'number') STORED,
    hash TEXT AS (json ->> 'hash') STORED,
    UNIQUE (tenant, number),
    UNIQUE (hash)
);

CREATE TABLE IF NOT EXISTS account_links (
    json TEXT NOT NULL,
    token TEXT AS (json ->> 'token') STORED,
    hash TEXT AS (json ->> 'hash') STORED,
    UNIQUE (token)
);
