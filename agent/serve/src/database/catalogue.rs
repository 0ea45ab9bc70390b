//! Lists the tables of records, and the members that PostgreSQL gets in clear for queries.

use serde_json::Value;

/// Tables that both engines have. SQLite has them from `schema.sql` and `additions.sql`.
pub(super) const TABLES: &[Table] = &[
    Table::new("tokens", &["id"]).columns(&["hash", "tenant", "parent", "expires"]),
    Table::new("jobs", &["id"])
        .columns(&["tenant", "task", "state"])
        .members(&[
            "token",
            "created",
            "cancelling",
            "request.command",
            "request.only",
        ]),
    Table::new("tasks", &["tenant", "name"])
        .columns(&["due"])
        .members(&["interval"]),
    Table::new("stores", &["tenant"]).members(&["bytes", "snapshots"]),
    Table::new("snapshots", &["tenant", "cid"])
        .columns(&["created", "job"])
        .members(&["tags", "written", "damaged", "lacks_data"]),
    Table::new("usage", &["tenant"]).members(&["total", "failures"]),
    Table::new("incidents", &["id"])
        .columns(&["tenant", "ended"])
        .members(&["kind", "role", "cause"]),
    Table::new("deliveries", &["channel", "id"]).members(&[
        "attempts",
        "incident.id",
        "incident.ended",
    ]),
    Table::new("channels", &["name"]),
    Table::new("requests", &["key"]).columns(&["created"]),
    Table::new("erased_accounts", &["hash"])
        .columns(&["tenant"])
        .members(&["number"]),
    Table::new("account_links", &["token"]).columns(&["hash"]),
];

/// Tables that only a shared state has. A move leaves them behind.
pub(super) const SHARED_TABLES: &[Table] = &[
    Table::new("digests", &["tenant"]),
    Table::new("transfers", &["id"]).columns(&["tenant", "used"]),
    Table::new("transfer_pieces", &["transfer", "start"]),
    Table::new("checks", &["tenant"]),
];

pub(super) struct Table {
    pub(super) name: &'static str,
    /// Columns that identify a record.
    pub(super) key: &'static [&'static str],
    /// Other members that are columns of text.
    columns: &'static [&'static str],
    /// Paths of further members in the column `json`.
    members: &'static [&'static str],
}

/// Returns the statements that create all tables in PostgreSQL.
pub(super) fn definition() -> String {
    let tables = TABLES.iter().chain(SHARED_TABLES).map(Table::definition);
    tables.collect::<String>() + include_str!("shared.sql")
}

/// Replaces NUL, which PostgreSQL refuses in any text.
pub(super) fn without_nul(text: &str) -> String {
    text.replace('\0', "\u{fffd}")
}

impl Table {
    pub(super) fn named(name: &str) -> &'static Self {
        let mut all = TABLES.iter().chain(SHARED_TABLES);
        all.find(|table| table.name == name)
            .expect("each record has its table in the catalogue")
    }

    /// Returns the statement for PostgreSQL that adds or replaces a record.
    pub(super) fn upsert(&self) -> String {
        format!(
            "INSERT INTO {} (json, sealed) VALUES (?1, ?2) ON CONFLICT ({}) DO UPDATE SET json = excluded.json, sealed = excluded.sealed",
            self.name,
            self.key.join(", ")
        )
    }

    /// Returns the members of a record that queries need.
    pub(super) fn excerpt(&self, record: &Value) -> Value {
        let mut excerpt = serde_json::json!({});
        for path in self.key.iter().chain(self.columns).chain(self.members) {
            if let Some(member) = path
                .split('.')
                .try_fold(record, |value, name| value.get(name))
            {
                *path
                    .split('.')
                    .fold(&mut excerpt, |value, name| &mut value[name]) = storable(member);
            }
        }
        excerpt
    }

    const fn new(name: &'static str, key: &'static [&'static str]) -> Self {
        Self {
            name,
            key,
            columns: &[],
            members: &[],
        }
    }

    const fn columns(self, columns: &'static [&'static str]) -> Self {
        Self { columns, ..self }
    }

    const fn members(self, members: &'static [&'static str]) -> Self {
        Self { members, ..self }
    }

    fn definition(&self) -> String {
        // Cursors need the order of bytes, whatever the locale of the database.
        let column = |name| {
            format!(r#"{name} text COLLATE "C" GENERATED ALWAYS AS (json ->> '{name}') STORED"#)
        };
        let columns = Vec::from_iter(self.key.iter().chain(self.columns).map(column));
        format!(
            "CREATE TABLE {} (json jsonb NOT NULL, sealed bytea NOT NULL, {}, PRIMARY KEY ({}));\n",
            self.name,
            columns.join(", "),
            self.key.join(", ")
        )
    }
}

fn storable(value: &Value) -> Value {
    match value {
        Value::String(text) => without_nul(text).into(),
        Value::Array(items) => items.iter().map(storable).collect(),
        Value::Object(members) => members
            .iter()
            .map(|(name, member)| (without_nul(name), storable(member)))
            .collect(),
        other => other.clone(),
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn excerpt_has_neither_sources_nor_nul() {
        let job = json!({"id": "1", "request": {"only": ["a\0"], "sources": ["postgres://db"]}, "results": [1]});
        let expected = json!({"id": "1", "request": {"only": ["a\u{fffd}"]}});
        assert_eq!(Table::named("jobs").excerpt(&job), expected);
    }
}
