-- Tables that each roster gets when it is opened.

-- Logs of removed tenants, by the hash of their first entry.
CREATE TABLE IF NOT EXISTS removals (log BLOB PRIMARY KEY);

-- Tenants whose `tenant.toml` is missing or unreadable.
CREATE TABLE IF NOT EXISTS lost_settings (
    tenant TEXT PRIMARY KEY REFERENCES tenants ON UPDATE CASCADE ON DELETE CASCADE,
    is_missing BOOLEAN NOT NULL
);
