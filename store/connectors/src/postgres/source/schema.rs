//! Columns and keys of tables, as the manifest describes them.

use std::collections::BTreeMap;

use protocol::manifest::{Column, ForeignKey, TableKeys};

use crate::postgres::{
    client::{Client, Row},
    failure::Failure,
    name::TableName,
};

/// Returns the columns of tables by OID. `oids` is an array in SQL. Generated columns, which have no value in a row, come last.
pub(super) fn columns(
    client: &mut Client,
    oids: &str,
) -> Result<BTreeMap<u32, Vec<Column>>, Failure> {
    let sql = "
        SELECT a.attrelid, a.attname, format_type(a.atttypid, a.atttypmod), a.attnotnull,
            pg_get_expr(d.adbin, d.adrelid), a.attgenerated <> '',
            CASE a.attidentity WHEN 'a' THEN 'always' WHEN 'd' THEN 'by default' END,
            (SELECT quote_ident(n.nspname) || '.' || quote_ident(c.collname) FROM pg_collation c
             JOIN pg_namespace n ON n.oid = c.collnamespace
             WHERE c.oid = a.attcollation AND c.oid <> t.typcollation),
            to_json(ARRAY(SELECT enumlabel::text FROM pg_enum WHERE enumtypid = t.oid ORDER BY enumsortorder))
        FROM pg_attribute a
        JOIN pg_type t ON t.oid = a.atttypid
        LEFT JOIN pg_attrdef d ON d.adrelid = a.attrelid AND d.adnum = a.attnum
        WHERE a.attrelid = ANY($1) AND a.attnum > 0 AND NOT a.attisdropped
        ORDER BY a.attrelid, a.attgenerated <> '', a.attnum";
    let mut found: BTreeMap<u32, Vec<Column>> = BTreeMap::new();
    for row in client.query(&sql.replace("$1", oids))? {
        let expression: Option<String> = row.get(4)?;
        let (default, generated) = match row.get(5)? {
            true => (None, expression),
            false => (expression, None),
        };
        let column = Column {
            name: row.get(1)?,
            native_type: row.get(2)?,
            required: row.get(3)?,
            default,
            generated,
            identity: row.get(6)?,
            collation: row.get(7)?,
            labels: row.get(8)?,
        };
        found.entry(row.get(0)?).or_default().push(column);
    }
    Ok(found)
}

/// Returns the keys of tables by OID. Tables without keys are left out.
pub(super) fn keys(client: &mut Client, oids: &str) -> Result<BTreeMap<u32, TableKeys>, Failure> {
    let mut found: BTreeMap<u32, TableKeys> = BTreeMap::new();
    let unique = "
        SELECT i.indrelid, i.indisprimary, to_json(ARRAY(
            SELECT a.attname::text FROM unnest(i.indkey) WITH ORDINALITY k (number, position)
            JOIN pg_attribute a ON a.attrelid = i.indrelid AND a.attnum = k.number
            WHERE k.position <= i.indnkeyatts ORDER BY k.position))
        FROM pg_index i
        JOIN pg_class c ON c.oid = i.indexrelid
        WHERE i.indrelid = ANY($1) AND i.indisunique AND i.indisvalid
            AND i.indpred IS NULL AND i.indexprs IS NULL
        ORDER BY i.indrelid, c.relname COLLATE \"C\"";
    for row in client.query(&unique.replace("$1", oids))? {
        let keys = found.entry(row.get(0)?).or_default();
        match row.get(1)? {
            true => keys.primary = row.get(2)?,
            false => keys.unique.push(row.get(2)?),
        }
    }
    // A key that refers to a partitioned table has a copy for each partition, which is left out.
    let foreign = "
        SELECT c.conrelid, n.nspname, r.relname, to_json(ARRAY(
            SELECT a.attname::text FROM unnest(c.conkey) WITH ORDINALITY k (number, position)
            JOIN pg_attribute a ON a.attrelid = c.conrelid AND a.attnum = k.number
            ORDER BY k.position)), to_json(ARRAY(
            SELECT a.attname::text FROM unnest(c.confkey) WITH ORDINALITY k (number, position)
            JOIN pg_attribute a ON a.attrelid = c.confrelid AND a.attnum = k.number
            ORDER BY k.position))
        FROM pg_constraint c
        JOIN pg_class r ON r.oid = c.confrelid
        JOIN pg_namespace n ON n.oid = r.relnamespace
        WHERE c.contype = 'f' AND c.conrelid = ANY($1) AND NOT EXISTS (
            SELECT FROM pg_constraint p WHERE p.oid = c.conparentid AND p.conrelid = c.conrelid)
        ORDER BY c.conrelid, c.conname COLLATE \"C\"";
    for row in client.query(&foreign.replace("$1", oids))? {
        let keys = found.entry(row.get(0)?).or_default();
        keys.foreign.push(foreign_key(&row)?);
    }
    Ok(found)
}

fn foreign_key(row: &Row) -> Result<ForeignKey, Failure> {
    Ok(ForeignKey {
        columns: row.get(3)?,
        table: TableName::at(row, 1)?.to_string(),
        references: row.get(4)?,
    })
}
