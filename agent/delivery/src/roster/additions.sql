-- Tables that each roster gets when it is opened.

-- Logs of removed tenants, by the hash of their first entry.
CREATE TABLE IF NOT EXISTS removals (log BLOB PRIMARY KEY);

-- Tenants whose `tenant.toml` is missing or unreadable.
CREATE TABLE IF NOT EXISTS lost_settings (
    tenant TEXT PRIMARY KEY REFERENCES tenants ON UPDATE CASCADE ON DELETE CASCADE,
    is_missing BOOLEAN NOT NULL
);

-- Short promises, and the time up to which the newest delivery is current. The rounds state both, so no backup has them.
CREATE TABLE IF NOT EXISTS freshness (
    tenant TEXT NOT NULL REFERENCES tenants ON UPDATE CASCADE ON DELETE CASCADE,
    plan TEXT NOT NULL,
    short_age_s BIGINT NOT NULL,
    current_ms BIGINT NOT NULL,
    PRIMARY KEY (tenant, plan)
);

-- Tenants whose short promises the roster has compared with the rounds. No backup has them either.
CREATE TABLE IF NOT EXISTS recalled (tenant TEXT PRIMARY KEY REFERENCES tenants ON UPDATE CASCADE ON DELETE CASCADE);
