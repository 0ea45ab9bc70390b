//! Writes a neutral schema as the script of an export, for both MySQL and MariaDB.

use protocol::manifest;
use tables::{
    convert::{
        Blueprint, Column, LeftOut, SchemaWriter, Table, Written, WrittenTable,
        layout::{Layout, PlacedColumn},
    },
    rows::TableDescription,
    sql::ElementKind,
    values::TypeKind,
};

use super::{
    adapt::adapt,
    sizes::{self, Lengths},
    types,
    write_expression::{Dialect, NAME_LEN_MAX},
    write_indexes::Indexes,
};
use crate::mysql::{definition::Definition, literal::quote, script::PREAMBLE};

/// With this collation, texts that differ in the source stay different: by case, by accents, and by spaces at their end.
const OPTIONS: &str =
    "ENGINE=InnoDB DEFAULT CHARSET=utf8mb4 COLLATE=utf8mb4_0900_bin ROW_FORMAT=DYNAMIC";
/// Clause of a column whose source ignores spaces at the end.
const PADDED: &str = " COLLATE utf8mb4_bin";
/// Column of a table that has no stored column, which the servers refuse.
const PLACEHOLDER: &str = "souverain_no_columns";

pub(super) struct Writer;

impl SchemaWriter for Writer {
    fn write_schema(&self, schema: &Blueprint) -> Written {
        let mut schema = schema.clone();
        adapt(&mut schema);
        let plan = |table: &mut Table| {
            (
                sizes::choose(table, &mut schema.left_out),
                std::mem::take(&mut table.indexes),
            )
        };
        let plans = Vec::from_iter(schema.tables.iter_mut().map(plan));
        let (mut layout, mut written) = (Layout::new(&Dialect, &schema), Written::default());
        written.before += PREAMBLE;
        for (at, (table, (lengths, indexes))) in schema.tables.iter().zip(&plans).enumerate() {
            let (mut items, described) = columns(&mut layout, at, table, lengths);
            items.extend(Indexes::new(&mut layout, at, table, lengths).write(indexes));
            let placed = &layout.tables[at];
            for reference in &placed.foreign {
                let parent = quote(&layout.tables[reference.key.table].name);
                items.push(layout.reference(placed, reference, &parent));
            }
            items.extend(placed.checks.iter().cloned());
            let name = quote(&placed.name);
            written.before += &format!(
                "CREATE TABLE {name} (\n  {}\n) {OPTIONS};\n",
                items.join(",\n  ")
            );
            if let Some(next) = table.columns.iter().find_map(next_value) {
                written.after += &format!("ALTER TABLE {name} AUTO_INCREMENT={next};\n");
            }
            written.tables.push(described);
        }
        Written {
            left_out: layout.left_out,
            renamed: layout.renamed,
            added_indexes: layout.added_indexes,
            ..written
        }
    }
}

/// Returns true for a converted column whose source ignores spaces at the end. Only exported columns name their collation.
pub(in crate::mysql) fn is_padded(table: &Definition, column: &manifest::Column) -> bool {
    let mut items = table.all(ElementKind::Column);
    column.collation.is_none()
        && items
            .any(|item| item.name.as_ref() == Some(&column.name) && item.has(PADDED.trim_start()))
}

/// Returns the definitions of the columns of a table, and its description.
fn columns(
    layout: &mut Layout<'_>,
    at: usize,
    table: &Table,
    lengths: &Lengths,
) -> (Vec<String>, WrittenTable) {
    let (mut items, mut columns, mut checks) = (Vec::new(), Vec::new(), Vec::new());
    if table.stored().is_empty() {
        items.push(format!("{} int", quote(PLACEHOLDER)));
        columns.push(manifest::Column {
            name: PLACEHOLDER.to_owned(),
            native_type: "int".to_owned(),
            ..manifest::Column::default()
        });
    }
    let (placed, padding) = (&layout.tables[at], columns.len());
    // MariaDB knows JSON by a check in the column itself. MySQL gives that a name, which must be short and free.
    let takes_checks = placed.name.len() + "_chk_1000".len() <= NAME_LEN_MAX
        && !placed.checks.iter().any(|sql| sql.contains("_chk_"));
    for (position, own, column) in placed.declared(table) {
        let native_type = types::native(&own.kind, lengths[position]);
        let mut sql = definition(own, column, &native_type);
        let check = format!("CHECK (json_valid({}))", own.quoted());
        match own.kind {
            TypeKind::Json | TypeKind::Array(_)
                if column.has_unusual_json || table.is_in_key(position) =>
            {
                let reason = "all values arrive as text, which the target cannot check";
                (layout.left_out).push(
                    LeftOut::new("JSON check of column", &column.name, reason, "")
                        .of(&table.source_name),
                );
            }
            _ if own.generated.is_some() => {}
            TypeKind::Json | TypeKind::Array(_) if takes_checks => sql = format!("{sql} {check}"),
            TypeKind::Json | TypeKind::Array(_) => checks.push(check),
            _ => {}
        }
        items.push(sql);
        columns.push(manifest::Column {
            name: own.name.clone(),
            native_type,
            required: column.required,
            default: own.default.clone(),
            generated: own.generated.clone(),
            ..manifest::Column::default()
        });
    }
    columns.sort_by_key(|column| column.generated.is_some());
    let description = TableDescription {
        name: placed.name.clone(),
        columns,
        keys: layout.describe_keys(placed, str::to_owned),
    };
    for check in checks {
        let title = layout.constraint_title(at, None, "check");
        layout.tables[at].checks.push(title + &check);
    }
    (
        items,
        WrittenTable {
            description,
            padding,
        },
    )
}

fn definition(placed: &PlacedColumn, column: &Column, native_type: &str) -> String {
    let mut sql = format!("{} {native_type}", placed.quoted());
    sql += match placed.kind {
        TypeKind::Uuid => " CHARACTER SET ascii COLLATE ascii_general_ci",
        TypeKind::Text { .. } if column.ignores_padding && placed.generated.is_none() => PADDED,
        _ => "",
    };
    if let Some(expression) = &placed.generated {
        // A stored column would rule out the actions of foreign keys on the columns that it reads.
        sql += &format!(" GENERATED ALWAYS AS ({expression}) VIRTUAL");
    }
    sql += if column.required { " NOT NULL" } else { "" };
    if let Some(default) = &placed.default {
        sql += &format!(" DEFAULT {default}");
    }
    sql + if column.identity.is_some() {
        " AUTO_INCREMENT"
    } else {
        ""
    }
}

fn next_value(column: &Column) -> Option<i128> {
    let TypeKind::Integer { bytes } = column.kind else {
        return None;
    };
    Some(
        column
            .identity
            .as_ref()?
            .next
            .clamp(1, (1 << (8 * bytes - 1)) - 1),
    )
}
