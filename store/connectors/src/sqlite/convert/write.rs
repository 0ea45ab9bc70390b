//! Writes a neutral schema as the script of an export from SQLite.

use protocol::manifest::{self, TableKeys};
use tables::{
    convert::{
        Blueprint, Column, LeftOut, SchemaWriter, Table, Written, WrittenTable,
        layout::{Layout, PlacedColumn, PlacedIndex},
        render::ExpressionDialect,
    },
    rows::{self, RowCodec, TableDescription, ValueKind},
    values::{TypeKind, Value},
};

use super::{read::SEQUENCE_TABLE, write_expression::Dialect};
use crate::sqlite::{Encoding, quoted, script::to_script, syntax, table::free_rowid_name, types};

const SETTINGS: &str = "PRAGMA encoding='UTF-8';\nPRAGMA foreign_keys=OFF;\nPRAGMA ignore_check_constraints=ON;\nBEGIN;\n";
const CREATE_SEQUENCE_TABLE: &str = "PRAGMA writable_schema=ON;\nCREATE TABLE sqlite_sequence(name,seq);\nPRAGMA writable_schema=OFF;\n";
/// Column of a table that has no stored column, which SQLite refuses.
const PLACEHOLDER: &str = "souverain_no_columns";

pub(crate) struct Writer;

impl SchemaWriter for Writer {
    fn write_schema(&self, schema: &Blueprint) -> Written {
        let (mut layout, mut written) = (Layout::new(&Dialect, schema), Written::default());
        let mut counters = Vec::new();
        for (at, table) in schema.tables.iter().enumerate() {
            let last = counter(&mut layout, at, table);
            let (sql, described) = create_table(&layout, at, table, last.is_some());
            written.before += &to_script(&sql).text;
            written.tables.push(described);
            let placed = &layout.tables[at];
            counters.extend(last.map(|last| (placed.name.clone(), last)));
            // An index that follows the rows is faster to build than a constraint, and keeps its name.
            let unique = Vec::from_iter(placed.unique.iter().map(|key| PlacedIndex {
                name: key.name.clone(),
                is_unique: true,
                definition: format!("({})", placed.quoted(&key.key.columns)),
            }));
            for index in unique.iter().chain(&placed.indexes) {
                written.after += &to_script(&index.create(&quoted(&placed.name))).text;
            }
        }
        let internal = if counters.is_empty() {
            ""
        } else {
            CREATE_SEQUENCE_TABLE
        };
        Written {
            before: [SETTINGS, internal, &written.before].concat(),
            after: written.after + "COMMIT;\n",
            tables: written.tables,
            internal: Vec::from_iter((!counters.is_empty()).then(|| sequence_table(&counters))),
            left_out: layout.left_out,
            renamed: layout.renamed,
            added_indexes: layout.added_indexes,
        }
    }
}

/// Returns the column that stands for the rowid: the only column of the primary key, if it is an integer.
fn rowid_column(layout: &Layout<'_>, at: usize, table: &Table) -> Option<usize> {
    match layout.tables[at].primary.as_ref()?.key.columns[..] {
        [only] if matches!(table.columns[only].kind, TypeKind::Integer { .. }) => Some(only),
        _ => None,
    }
}

/// Returns the last value of the identity that becomes `AUTOINCREMENT`, and lists all other identities.
fn counter(layout: &mut Layout<'_>, at: usize, table: &Table) -> Option<i64> {
    let (rowid, mut last) = (rowid_column(layout, at, table), None);
    for (position, column) in table.columns.iter().enumerate() {
        let Some(identity) = &column.identity else {
            continue;
        };
        if rowid == Some(position) && identity.step > 0 {
            last = i64::try_from((identity.next - 1).clamp(0, i64::MAX.into())).ok();
        }
        let reason = match identity.step {
            _ if rowid != Some(position) => "SQLite only counts in a primary key of one column",
            1 => continue,
            _ => "SQLite only counts upwards in steps of 1",
        };
        layout.leave_out(
            table,
            LeftOut::new("identity", &column.name, reason, &identity.sql),
        );
    }
    last
}

fn create_table(
    layout: &Layout<'_>,
    at: usize,
    table: &Table,
    counts: bool,
) -> (String, WrittenTable) {
    let (placed, rowid) = (&layout.tables[at], rowid_column(layout, at, table));
    let (mut items, mut columns, mut names) = (Vec::new(), Vec::new(), Vec::new());
    if table.stored().is_empty() {
        items.push(PLACEHOLDER.to_owned());
        columns.push(named(PLACEHOLDER, ""));
    }
    for (position, own, column) in placed.declared(table) {
        let key = match rowid == Some(position) {
            true if counts => " PRIMARY KEY AUTOINCREMENT",
            true => " PRIMARY KEY",
            false => "",
        };
        items.push(definition(own, column, key));
        names.push(own.name.clone());
        columns.extend(own.generated.is_none().then(|| manifest::Column {
            required: column.required,
            default: own.default.clone(),
            ..named(&own.name, &types::native(&own.kind))
        }));
    }
    if rowid.is_none() {
        let primary = placed.primary.as_ref();
        items.extend(
            primary.map(|key| format!("PRIMARY KEY ({})", placed.quoted(&key.key.columns))),
        );
        columns.splice(
            ..0,
            free_rowid_name(&names).map(|name| named(name, "INTEGER")),
        );
    }
    items.extend(placed.checks.iter().cloned());
    for reference in &placed.foreign {
        let parent = quoted(&layout.tables[reference.key.table].name);
        items.push(layout.reference(placed, reference, &parent));
    }
    let sql = format!(
        "CREATE TABLE {} (\n    {}\n)",
        quoted(&placed.name),
        items.join(",\n    ")
    );
    let padding = columns.len() - table.stored().len();
    let description = TableDescription {
        name: placed.name.clone(),
        columns,
        keys: layout.describe_keys(placed, str::to_owned),
    };
    (
        sql,
        WrittenTable {
            description,
            padding,
        },
    )
}

fn definition(placed: &PlacedColumn, column: &Column, key: &str) -> String {
    let mut sql = format!("{} {}{key}", placed.quoted(), types::native(&placed.kind));
    sql += if column.required { " NOT NULL" } else { "" };
    sql += match (column.ignores_case, column.ignores_padding) {
        (true, _) => " COLLATE NOCASE",
        (_, true) => " COLLATE RTRIM",
        _ => "",
    };
    if let Some(default) = &placed.default {
        sql += &format!(" DEFAULT {default}");
    }
    if let Some(expression) = &placed.generated {
        sql += &format!(" GENERATED ALWAYS AS ({expression}) STORED");
    }
    if let TypeKind::Enum { labels, .. } = &placed.kind {
        let label = |label: &String| Dialect.constant(Value::Text(label), &TypeKind::TEXT);
        let labels = Vec::from_iter(labels.iter().filter_map(label)).join(", ");
        sql += &format!(" CHECK ({} IN ({labels}))", placed.quoted());
    }
    sql
}

/// Returns the stream with the last value of each table.
fn sequence_table(counters: &[(String, i64)]) -> (TableDescription, Vec<Vec<u8>>) {
    let description = TableDescription {
        name: SEQUENCE_TABLE.to_owned(),
        columns: vec![
            named("rowid", "INTEGER"),
            named("name", ""),
            named("seq", ""),
        ],
        keys: TableKeys::default(),
    };
    let codec = RowCodec::new(syntax::of(Encoding::Utf8), &description);
    let line = |(name, last): &(String, i64)| {
        let mut line = Vec::new();
        codec.begin_row(&mut line);
        codec.write_value(0, None, &mut line);
        codec.write_value(1, Some(&rows::Value::text(name)), &mut line);
        codec.write_value(
            2,
            Some(&rows::Value::new(ValueKind::Number, last.to_string())),
            &mut line,
        );
        codec.end_row(&mut line);
        line
    };
    let lines = counters.iter().map(line).collect();
    (description, lines)
}

fn named(name: &str, native_type: &str) -> manifest::Column {
    manifest::Column {
        name: name.to_owned(),
        native_type: native_type.to_owned(),
        ..manifest::Column::default()
    }
}
