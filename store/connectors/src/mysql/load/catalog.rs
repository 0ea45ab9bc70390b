//! Reads the tables of a database, and the values that their columns accept.

use protocol::manifest;
use tables::{
    sql::{ElementKind, Token},
    values::{TypeKind, type_numbers},
};

use super::counters::sequence;
use crate::{
    load::catalog::{Accepts, Catalog, Column, ForeignKey, Special, Table, TableName},
    mysql::{
        catalog::tables::{Collations, collations, definition},
        client::Client,
        column::Kind,
        convert::declared,
        definition::{Definition, Item},
        failure::Failure,
        lexer::tokens,
        name_case::NameCase,
        syntax::types::{column_details, integers},
    },
};

const TABLES: &str = "SELECT TABLE_NAME FROM information_schema.TABLES \
    WHERE TABLE_SCHEMA = DATABASE() AND TABLE_TYPE IN ('BASE TABLE', 'SYSTEM VERSIONED')";

pub(super) fn read(client: &mut Client, case: NameCase) -> Result<Catalog, Failure> {
    let collations = collations(client)?;
    let mut names = client.rows::<1>(TABLES)?;
    names.sort();
    let mut tables = Vec::new();
    for [name] in names {
        tables.push(describe(&definition(client, &name)?, &collations));
    }
    Ok(Catalog {
        tables,
        default_namespace: None,
        ignores_case: case == NameCase::Ignored,
    })
}

/// Returns true if a label may have a character of four bytes, for which the server shows `?`. Such values are read back.
pub(super) fn has_unknown_labels(column: &manifest::Column) -> bool {
    matches!(Kind::of(&column.native_type), Kind::Enum | Kind::Set)
        && column.native_type.contains('?')
}

fn describe(definition: &Definition, collations: &Collations) -> Table {
    let column = |item: &Item| {
        let mut column = item.column();
        column.collation = collations
            .get(&[definition.name.clone(), column.name.clone()])
            .cloned();
        let has_counter =
            column.identity.is_some() || column.default.as_deref().and_then(sequence).is_some();
        Column {
            accepts: accepts(&column),
            is_required: column.required,
            // The first label is the default of an enumeration that refuses NULL.
            has_default: has_counter
                || column.default.is_some()
                || (column.required && !column.labels.is_empty()),
            is_generated: column.generated.is_some(),
            has_counter,
            name: column.name,
        }
    };
    let mut table = Table {
        name: TableName::plain(&definition.name),
        columns: definition.all(ElementKind::Column).map(column).collect(),
        is_partitioned: definition.has("PARTITION BY"),
        ..Table::default()
    };
    let keys = definition.keys();
    table.primary = table.positions(&keys.primary).unwrap_or_default();
    table.unique = keys
        .unique
        .iter()
        .filter_map(|key| table.positions(key))
        .collect();
    let foreign = |item: &Item| {
        let key = item.foreign_key()?;
        Some(ForeignKey {
            name: item.name.clone().unwrap_or_default(),
            columns: table.positions(&key.columns)?,
            parent: TableName::plain(key.table),
            references: key.references,
        })
    };
    table.foreign = definition.items.iter().filter_map(foreign).collect();
    table
}

fn accepts(column: &manifest::Column) -> Accepts {
    let sql = &*column.native_type;
    if has_unknown_labels(column) {
        return Accepts {
            kind: TypeKind::TEXT,
            sql: sql.to_owned(),
            ..Accepts::default()
        };
    }
    let kind = Kind::of(sql);
    let details = column_details(column);
    let [first, second] = type_numbers::<i32>(sql);
    let is_truth = sql.starts_with("tinyint(1)") || sql.starts_with("bit(1)");
    let counts_bytes = column
        .collation
        .as_ref()
        .is_none_or(|name| name.starts_with("utf8") || name.starts_with("ascii"));
    let bytes_max = if sql.starts_with("mediumtext") || sql.starts_with("mediumblob") {
        Some(0xff_ffff)
    } else {
        details.bytes_max.map(|max| max as u64)
    };
    Accepts {
        kind: if is_truth {
            TypeKind::Boolean
        } else {
            declared(sql)
        },
        sql: sql.to_owned(),
        special: match kind {
            Kind::Time => Some(Special::LongTime),
            Kind::Year => Some(Special::Year),
            Kind::Json if !details.keeps_json => Some(Special::RoundedJson),
            Kind::Set => {
                let labels = tokens(sql).into_iter().filter(Token::is_literal);
                Some(Special::Set(labels.map(|label| label.text).collect()))
            }
            Kind::Other if sql.starts_with("inet") => Some(Special::Inet),
            _ => None,
        },
        affinity: None,
        range: if kind == Kind::Integer {
            Some(integers(sql))
        } else {
            details.range
        },
        fraction_len: match kind {
            Kind::Decimal => Some(second.unwrap_or(0)),
            Kind::Float | Kind::Double => second,
            Kind::DateTime | Kind::Timestamp | Kind::Time => Some(first.unwrap_or(0)),
            _ => None,
        },
        bytes_max: bytes_max.filter(|_| counts_bytes),
        is_padded: details.is_zero_filled || sql.starts_with("char("),
        letters: details.letters,
        times: details.times,
        element: None,
    }
}
