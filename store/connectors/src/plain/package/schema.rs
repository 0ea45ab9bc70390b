//! Describes the columns and keys of a file as a Table Schema.
//!
//! The schema is true of the file: it leaves out types and keys that a validator would read in another way than the database.

use std::collections::HashMap;

use protocol::manifest::ForeignKey;
use serde_json::{Value, json};
use snapshot::target::TableFormat;

use super::Table;
use crate::plain::fields::{Field, Kind, Typing};

/// Tables by their names, each with the name of its resource.
pub(super) type Named<'a> = HashMap<&'a str, (String, &'a Table)>;

pub(super) fn describe(table: &Table, format: TableFormat, named: &Named<'_>) -> Value {
    let keys = &table.meta.keys;
    let is_key = |columns: &&Vec<String>| key_types(table, columns, format).is_some();
    let unique: Vec<_> = keys.unique.iter().filter(is_key).collect();
    let mut fields = Vec::new();
    for (column, field) in table.meta.row_columns().zip(&table.fields) {
        let name = type_name(field, format);
        let mut described = json!({ "name": column.name, "type": name });
        if field.is_required && !has_empty_cells(field, format) {
            described["constraints"]["required"] = true.into();
        }
        if unique.iter().any(|key| key[..] == [&*column.name]) {
            described["constraints"]["unique"] = true.into();
        }
        // Only a strict source has a single way to write a timestamp.
        if name == "datetime" && field.typing != Typing::Strict && !format.is_binary() {
            described["format"] = "any".into();
        }
        // Validators read Parquet through pandas, which has these values in place of NULL.
        if format == TableFormat::Parquet && !field.is_required {
            match name {
                "integer" => described["missingValues"] = json!(["nan"]),
                "datetime" => described["missingValues"] = json!(["NaT"]),
                _ => {}
            }
        }
        fields.push(described);
    }
    let missing: &[&str] = if format == TableFormat::Csv {
        &[""]
    } else {
        &[]
    };
    let mut schema = json!({ "fields": fields, "missingValues": missing });
    if is_key(&&keys.primary) {
        schema["primaryKey"] = json!(keys.primary);
    }
    if !unique.is_empty() {
        schema["uniqueKeys"] = json!(unique);
    }
    let foreign = keys.foreign.iter();
    let foreign: Vec<_> = foreign
        .filter_map(|key| foreign_key(table, key, format, named))
        .collect();
    if !foreign.is_empty() {
        schema["foreignKeys"] = foreign.into();
    }
    schema
}

fn type_name(field: &Field, format: TableFormat) -> &'static str {
    let is_parquet = format == TableFormat::Parquet;
    let is_json = matches!(format, TableFormat::Json | TableFormat::Jsonl);
    let is_strict = field.typing == Typing::Strict;
    match field.kind() {
        Kind::Boolean if is_json && field.typing == Typing::Loose => "integer",
        Kind::Boolean => "boolean",
        Kind::Integer { .. } => "integer",
        Kind::Decimal | Kind::Float { .. } => "number",
        Kind::Mixed if !is_parquet && is_strict && field.declared == Some(Kind::Decimal) => {
            "number"
        }
        Kind::Date => "date",
        Kind::Time => "time",
        Kind::Timestamp | Kind::Instant => "datetime",
        Kind::Binary | Kind::Uuid if is_parquet => "any",
        Kind::Mixed if is_json && (!is_strict || field.declared == Some(Kind::Json)) => "any",
        Kind::Json if format != TableFormat::Csv => "any",
        Kind::Json | Kind::Uuid | Kind::Binary | Kind::Text | Kind::Mixed => "string",
    }
}

/// Returns true if a validator takes a value of the column for a missing one.
fn has_empty_cells(field: &Field, format: TableFormat) -> bool {
    match format {
        TableFormat::Csv => field.has_empty_text,
        TableFormat::Json | TableFormat::Jsonl => {
            field.kind() == Kind::Json && field.typing == Typing::Strict
        }
        TableFormat::Parquet | TableFormat::Xlsx => false,
    }
}

/// Returns the types of the columns of a key, or `None` if the file lacks one, or its values cannot be compared.
fn key_types(table: &Table, columns: &[String], format: TableFormat) -> Option<Vec<&'static str>> {
    let type_of = |name: &String| {
        let index = table
            .meta
            .row_columns()
            .position(|column| column.name == *name)?;
        let field = table.fields.get(index)?;
        // The number 1 and the text `1` are different keys, but the same text.
        let is_ambiguous = field.kind() == Kind::Mixed && field.typing != Typing::Strict;
        let is_comparable =
            !is_ambiguous && field.kind() != Kind::Json && !has_empty_cells(field, format);
        is_comparable.then(|| type_name(field, format))
    };
    (!columns.is_empty()).then(|| columns.iter().map(type_of).collect())?
}

fn foreign_key(
    table: &Table,
    key: &ForeignKey,
    format: TableFormat,
    named: &Named<'_>,
) -> Option<Value> {
    let is_same = |a: &str, b: &str| a == b || table.ignores_case && a.eq_ignore_ascii_case(b);
    let similar = || {
        named
            .values()
            .find(|(_, other)| is_same(&other.meta.name, &key.table))
    };
    let (name, parent) = named.get(&*key.table).or_else(similar)?;
    let spelling = |given: &String| {
        let mut columns = parent.meta.columns.iter();
        Some(
            columns
                .find(|column| is_same(&column.name, given))?
                .name
                .clone(),
        )
    };
    let references = &match key.references.is_empty() {
        true => parent.meta.keys.primary.clone(),
        false => key.references.iter().map(spelling).collect::<Option<_>>()?,
    };
    // A range can be the `PERIOD` of its key, which a validator would compare by equality.
    let last = (table.meta.columns.iter()).find(|own| Some(&own.name) == key.columns.last());
    if key.columns.len() > 1 && last.is_some_and(|own| own.native_type.ends_with("range")) {
        return None;
    }
    let resource = if parent.meta.name == table.meta.name {
        ""
    } else {
        name
    };
    (key_types(table, &key.columns, format)? == key_types(parent, references, format)?).then(|| {
        json!({ "fields": key.columns, "reference": { "resource": resource, "fields": references } })
    })
}
