//! Chooses the tables whose rows are exported.
//!
//! The schema always contains all tables, because views, functions and other tables can need them. Only foreign keys to
//! rows that were left out are removed, because the server would refuse to create them.

use std::{collections::BTreeMap, ops::Range};

use protocol::manifest::WarningKind;
use snapshot::source::SourceError;
use tables::pattern::TableRules;

use super::{catalog::Catalog, error::failed};
use crate::postgres::{
    client::{Client, Row},
    failure::Failure,
    name::{TableName, oid_array},
    script,
};

/// Removes the tables that the rules leave out from the catalog, and foreign keys to them from the SQL that `pg_dump` wrote
/// after the rows. Returns this SQL.
pub(super) fn apply(
    client: &mut Client,
    rules: &TableRules,
    catalog: &mut Catalog,
    post_data: String,
) -> Result<String, SourceError> {
    if rules.is_empty() {
        return Ok(post_data);
    }
    let mut roots = partition_roots(client).map_err(failed("cannot list the partitions"))?;
    let names = catalog.tables.iter().map(|table| {
        // A partition also belongs to the tables above it.
        let above = roots.remove(&table.oid).unwrap_or_default();
        let names = std::iter::once(table.name.clone()).chain(above);
        names
            .flat_map(|name| {
                [
                    name.table.clone(),
                    format!("{}.{}", name.schema, name.table),
                ]
            })
            .collect()
    });
    let names: Vec<Vec<String>> = names.collect();
    let chosen = rules.choose(&names)?;
    let mut is_chosen = chosen.into_iter();
    let mut left_out = Vec::new();
    catalog.tables.retain(|table| {
        let keep = is_chosen.next().unwrap_or(true);
        if !keep {
            left_out.push(table.oid);
        }
        keep
    });
    let keys = dangling_keys(client, &left_out).map_err(failed("cannot list the foreign keys"))?;
    catalog.warnings.extend(keys.iter().map(|key| {
        let DanglingKey {
            table, name, target, ..
        } = key;
        WarningKind::DanglingKey.with(format!("foreign key {name} of table {table} was left out, because it refers to rows of {target}, which were left out"))
    }));
    without_keys(&post_data, &keys).map_err(failed("cannot leave out a foreign key"))
}

/// Returns the partitioned tables above each partition, by its OID.
fn partition_roots(client: &mut Client) -> Result<BTreeMap<u32, Vec<TableName>>, Failure> {
    let sql = "
        SELECT c.oid, n.nspname, r.relname
        FROM pg_class c, pg_partition_ancestors(c.oid) a
        JOIN pg_class r ON r.oid = a.relid
        JOIN pg_namespace n ON n.oid = r.relnamespace
        WHERE c.relispartition AND c.relkind = 'r' AND r.oid <> c.oid";
    let mut found: BTreeMap<u32, Vec<TableName>> = BTreeMap::new();
    for row in client.query(sql)? {
        let root = TableName::at(&row, 1)?;
        found.entry(row.get(0)?).or_default().push(root);
    }
    Ok(found)
}

/// Foreign key to rows that were left out.
struct DanglingKey {
    table: TableName,
    name: String,
    /// Table with the rows.
    target: String,
    /// Name that `pg_dump` gives to a comment on the key.
    comment: String,
}

/// Returns the foreign keys of exported rows to the tables that were left out.
fn dangling_keys(client: &mut Client, left_out: &[u32]) -> Result<Vec<DanglingKey>, Failure> {
    let sql = "
        SELECT n.nspname, t.relname, c.conname, c.confrelid::regclass::text,
            format('CONSTRAINT %I ON %I', c.conname, t.relname)
        FROM pg_constraint c
        JOIN pg_class t ON t.oid = c.conrelid
        JOIN pg_namespace n ON n.oid = t.relnamespace
        WHERE c.contype = 'f' AND c.conparentid = 0
            AND (c.confrelid = ANY($1)
                OR EXISTS (SELECT FROM pg_partition_tree(c.confrelid) p WHERE p.relid = ANY($1)))
            AND (t.relkind = 'r' AND c.conrelid <> ALL($1)
                OR EXISTS (SELECT FROM pg_partition_tree(c.conrelid) p WHERE p.isleaf AND p.relid <> ALL($1)))";
    let key = |row: &Row| {
        Ok(DanglingKey {
            table: TableName::at(row, 0)?,
            name: row.get(2)?,
            target: row.get(3)?,
            comment: row.get(4)?,
        })
    };
    let sql = sql.replace("$1", &oid_array(left_out.iter().copied()));
    client.query(&sql)?.iter().map(key).collect()
}

/// Removes foreign keys, and comments on them, from a script of `pg_dump`. It writes a title before each statement.
fn without_keys(sql: &str, keys: &[DanglingKey]) -> Result<String, Failure> {
    let statements = script::statements(sql.as_bytes()).map_err(Failure::plain)?;
    let title = |statement: &Range<usize>| {
        let before = sql[..statement.start].trim_end().strip_suffix("\n--")?;
        before.lines().last()
    };
    let mut removed: Vec<Range<usize>> = Vec::new();
    for key in keys {
        let (name, TableName { schema, table }) = (&key.name, &key.table);
        let end = |kind: &str| format!("; Type: {kind}; Schema: {schema}; Owner: -");
        let title_of_key = format!("-- Name: {table} {name}{}", end("FK CONSTRAINT"));
        let title_of_comment = format!("-- Name: {}{}", key.comment, end("COMMENT"));
        let with_title = |wanted: &str| statements.iter().find(|s| title(s) == Some(wanted));
        let found = with_title(&title_of_key);
        let found = found.ok_or_else(|| Failure::plain(format!("pg_dump did not write {name}")))?;
        removed.push(found.clone());
        removed.extend(with_title(&title_of_comment).cloned());
    }
    removed.sort_by_key(|range| range.start);
    let mut kept = String::with_capacity(sql.len());
    let mut at = 0;
    for range in removed {
        kept.push_str(&sql[at..range.start]);
        at = range.end;
    }
    kept.push_str(&sql[at..]);
    Ok(kept)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn removes_a_foreign_key_and_its_comment() {
        let part = |name: &str, kind: &str, sql: &str| {
            format!(
                "--\n-- Name: {name}; Type: {kind}; Schema: public; Owner: -\n--\n\n{sql}\n\n\n"
            )
        };
        let key = part(
            "orders by_user",
            "FK CONSTRAINT",
            "ALTER TABLE ONLY public.orders\n    ADD CONSTRAINT by_user FOREIGN KEY (a) REFERENCES public.users(a);",
        );
        let other = part(
            "orders by_shop",
            "FK CONSTRAINT",
            "ALTER TABLE ONLY public.orders\n    ADD CONSTRAINT by_shop FOREIGN KEY (b) REFERENCES public.shops(b);",
        );
        let comment = part(
            "CONSTRAINT by_user ON orders",
            "COMMENT",
            "COMMENT ON CONSTRAINT by_user ON public.orders IS 'a; b';",
        );
        let named = |name: &str| DanglingKey {
            table: TableName {
                schema: "public".to_owned(),
                table: "orders".to_owned(),
            },
            name: name.to_owned(),
            target: "users".to_owned(),
            comment: format!("CONSTRAINT {name} ON orders"),
        };
        let all = format!("{key}{other}{comment}");
        let kept = without_keys(&all, &[named("by_user")]).expect("removes");
        assert!(
            kept.contains("ADD CONSTRAINT by_shop") && !kept.contains("ADD CONSTRAINT by_user")
        );
        assert!(!kept.contains("COMMENT ON CONSTRAINT"));
        assert!(without_keys(&all, &[named("other")]).is_err());
    }
}
