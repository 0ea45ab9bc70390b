//! Compares the rows of two databases of one engine, apart from the spelling of their values and from their partitions.

use std::{
    borrow::Cow,
    collections::{BTreeMap, BTreeSet},
    ops::ControlFlow,
};

use protocol::content::{ContentHash, ContentKey};
use serde_json::value::RawValue;
use snapshot::source::SourceError;
use tables::{
    database::{Database, Scan},
    rows::{Array, Value, ValueKind},
    schema::{Column, Schema, Table},
    values::{self, Type, TypeKind},
};

/// Maximum depth of the JSON that is respelled.
const DEPTH_MAX: usize = 64;

/// Returns the names of those `doubtful` streams whose tables have the same values on both sides.
pub fn equal_tables(
    snapshot: &mut dyn Database,
    target: &mut dyn Database,
    doubtful: &BTreeSet<&str>,
    key: &ContentKey,
) -> Result<BTreeSet<String>, SourceError> {
    let mut equal = BTreeSet::new();
    let (Ok(expected), Ok(found)) = (
        Schema::read(snapshot.description()),
        Schema::read(target.description()),
    ) else {
        return Ok(equal);
    };
    let by_stream = BTreeMap::from_iter(
        found
            .tables
            .iter()
            .map(|table| (&table.description.name, table)),
    );
    let mut families = BTreeMap::<_, Vec<&Table>>::new();
    for table in expected
        .tables
        .iter()
        .filter(|table| doubtful.contains(&*table.description.name))
    {
        families
            .entry(if table.is_shadow {
                table.own_name()
            } else {
                table.name()
            })
            .or_default()
            .push(table);
    }
    for parts in families.values() {
        let Some(others) = parts
            .iter()
            .map(|part| by_stream.get(&part.description.name).copied())
            .collect::<Option<Vec<_>>>()
        else {
            continue;
        };
        let columns = &parts[0].columns;
        let wanted = sum(snapshot, parts, columns, key)?;
        if wanted.is_some() && wanted == sum(target, &others, columns, key)? {
            equal.extend(parts.iter().map(|part| part.description.name.clone()));
        }
    }
    Ok(equal)
}

/// Returns `None` if a table has other columns, or a malformed row.
fn sum(
    database: &mut dyn Database,
    parts: &[&Table],
    columns: &[Column],
    key: &ContentKey,
) -> Result<Option<ContentHash>, SourceError> {
    let mut sum = ContentHash::default();
    let mut is_valid = true;
    let mut fields = Vec::new();
    for table in parts {
        let positions = Vec::from_iter(
            columns
                .iter()
                .filter_map(|column| table.column(&column.name).ok()),
        );
        if positions.len() != columns.len() || positions.len() != table.columns.len() {
            return Ok(None);
        }
        let mut hash = |line: &[u8]| {
            table.codec.split(line, &mut fields).ok()?;
            let mut row = Vec::new();
            for (column, &at) in columns.iter().zip(&positions) {
                let value = table.codec.decode(&line[fields[at].clone()]).ok()?;
                let value = value.as_ref().map(|value| match value.kind {
                    ValueKind::Number => Value::new(value.kind, number(&value.text)),
                    ValueKind::Text if column.domain.is_strict => {
                        Value::text(respell(&column.domain, &value.text))
                    }
                    _ => value.clone(),
                });
                row.extend(format!("{value:?}").bytes());
            }
            Some(key.item(&row))
        };
        database.read_rows(Scan::all(table.index), &mut |line| {
            match hash(line) {
                Some(hash) => sum += hash,
                None => is_valid = false,
            }
            ControlFlow::Continue(())
        })?;
    }
    Ok(is_valid.then_some(sum))
}

/// Returns one text for the spellings of a value that a type does not keep apart.
fn respell<'t>(domain: &Type, text: &'t str) -> Cow<'t, str> {
    match &domain.kind {
        _ if domain.is_number() => number(text).into(),
        TypeKind::Boolean => match text {
            "true" | "1" => "t".into(),
            "false" | "0" => "f".into(),
            _ => text.into(),
        },
        TypeKind::Date | TypeKind::Time | TypeKind::Timestamp | TypeKind::TimestampTz => {
            let mut time = ["+00:00", "+00", "Z"]
                .iter()
                .find_map(|zone| text.strip_suffix(zone))
                .unwrap_or(text);
            if time
                .rsplit_once('.')
                .is_some_and(|(_, digits)| digits.bytes().all(|byte| byte.is_ascii_digit()))
            {
                time = time.trim_end_matches('0').trim_end_matches('.');
            }
            time.replace('T', " ")
                .trim_end_matches(" 00:00:00")
                .to_owned()
                .into()
        }
        TypeKind::Uuid => text.replace('-', "").to_ascii_lowercase().into(),
        TypeKind::Json => json(text, 0).map_or(text.into(), Cow::Owned),
        TypeKind::Array(_) => {
            let respelled = Array::parse(text).and_then(|array| {
                array
                    .map(|one| {
                        Ok::<_, ()>(Some(respell(domain.element.as_deref().ok_or(())?, one)))
                    })
                    .ok()
            });
            respelled.map_or(text.into(), Cow::Owned)
        }
        TypeKind::Text { .. } if domain.sql.starts_with("char") => {
            domain.without_padding(text).into()
        }
        _ => text.into(),
    }
}

fn number(text: &str) -> String {
    let mut canonical = Vec::new();
    values::Value::Decimal(text).write_canonical(&mut canonical);
    String::from_utf8_lossy(&canonical).into_owned()
}

/// Sorts the members, and removes spaces and needless escapes. Numbers keep all their digits.
fn json(text: &str, depth: usize) -> Option<String> {
    let inner = |value: &RawValue| json(value.get(), depth + 1);
    let text = text.trim();
    Some(match text.bytes().next().filter(|_| depth < DEPTH_MAX)? {
        b'{' => {
            let members: BTreeMap<String, &RawValue> = serde_json::from_str(text).ok()?;
            let members = members
                .iter()
                .map(|(name, value)| Some(format!("{name:?}:{},", inner(value)?)));
            format!("{{{}}}", members.collect::<Option<String>>()?)
        }
        b'[' => {
            let items: Vec<&RawValue> = serde_json::from_str(text).ok()?;
            format!(
                "[{}]",
                items
                    .into_iter()
                    .map(inner)
                    .collect::<Option<Vec<_>>>()?
                    .join(",")
            )
        }
        b'"' => format!("{:?}", serde_json::from_str::<String>(text).ok()?),
        b'-' | b'0'..=b'9' => number(text),
        _ => text.to_owned(),
    })
}
