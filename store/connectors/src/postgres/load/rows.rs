//! Encodes rows for `COPY`, and streams them into a table.

use std::collections::VecDeque;

use serde_json::value::RawValue;
use snapshot::target::TargetError;
use tables::{
    rows::write_quoted,
    values::{TypeKind, Value},
};

use super::{EMPTY_PATH, PostgresSession, USUAL_PATH, quoted, suspension::LARGE_SIZE};
use crate::{
    load::{
        catalog::Table,
        engine::{FieldEncoder, column_names},
        session::{Batches, Encoder, Mode},
    },
    postgres::{
        client::Row,
        failure::Failure,
        name::{literal, quote},
        restore::failed,
        syntax::SYNTAX,
    },
};

/// Maximum number of dimensions of an array.
const DIMENSIONS_MAX: usize = 6;

pub(super) struct CopyEncoder {
    fields: FieldEncoder,
    array: String,
}

impl CopyEncoder {
    pub(super) fn new(table: &Table, columns: &[usize]) -> Self {
        Self {
            fields: FieldEncoder::new(SYNTAX, b'\t', table, columns),
            array: String::new(),
        }
    }
}

impl Encoder for CopyEncoder {
    fn value(&mut self, position: usize, value: Value<'_>, out: &mut Vec<u8>) {
        if let Value::Json(json) = value
            && matches!(self.fields.kinds[position], TypeKind::Array(_))
        {
            self.array.clear();
            if write_array(json.trim(), 0, &mut self.array).is_none() {
                // The server refuses an empty text as an array, and names the column.
                self.array.clear();
            }
            self.fields.value(position, Value::Text(&self.array), out);
        } else {
            self.fields.value(position, value, out);
        }
    }
}

impl PostgresSession {
    pub(super) fn copy(
        &mut self,
        table: &Table,
        columns: &[usize],
        rows: &mut Batches<'_>,
    ) -> Result<u64, TargetError> {
        let cannot = || failed(format!("cannot load table {}", table.name));
        let name = quoted(table);
        let (mut first, is_large) = read_ahead(rows)?;
        if first.is_empty() {
            return Ok(0);
        }
        if is_large && self.mode == Mode::Load {
            self.suspension
                .indexes(&mut self.client, &name)
                .map_err(cannot())?;
        }
        // After an error, the transaction answers no query.
        let checks = self.client.query(&format!(
            "SELECT conname, attname FROM pg_constraint JOIN pg_attribute ON attrelid = conrelid AND attnum = ANY(conkey)
             WHERE conrelid = {}::regclass AND contype = 'c' ORDER BY attnum",
            literal(&name)
        ));
        let checks = checks.map_err(cannot())?;
        let refused = |failure| cannot()(explain(failure, table, &checks));
        let list = if columns.is_empty() {
            String::new()
        } else {
            format!("({})", table.list(columns, quote))
        };
        let sql = format!("{USUAL_PATH}; COPY {name} {list} FROM STDIN WITH (ENCODING 'UTF8')");
        let mut copy = self.client.copy_in(&sql).map_err(refused)?;
        let mut sent = 0;
        loop {
            let batch = if first.is_empty() && is_large {
                rows()?
            } else {
                first.pop_front()
            };
            let Some(batch) = batch else { break };
            sent += memchr::memchr_iter(b'\n', &batch).count() as u64;
            if !copy.write(&batch).map_err(refused)? {
                break;
            }
        }
        let inserted = copy.finish().map_err(refused)?;
        if inserted != sent {
            return Err(cannot()(Failure::new(
                format!("the server has inserted {inserted} of {sent} rows"),
                "check whether a trigger skips rows",
            )));
        }
        self.client.execute(EMPTY_PATH).map_err(cannot())?;
        Ok(inserted)
    }
}

/// Returns the first batches, and true if they reach [`LARGE_SIZE`]. Otherwise, they are all batches.
fn read_ahead(rows: &mut Batches<'_>) -> Result<(VecDeque<Vec<u8>>, bool), TargetError> {
    let mut first = VecDeque::new();
    let mut size = 0;
    while size < LARGE_SIZE
        && let Some(batch) = rows()?
    {
        size += batch.len() as u64;
        first.push_back(batch);
    }
    Ok((first, size >= LARGE_SIZE))
}

/// Names the columns of a refused row, and removes its values. `checks` has the columns of each check.
fn explain(failure: Failure, table: &Table, checks: &[Row]) -> Failure {
    let Some(notice) = failure.notice() else {
        return failure;
    };
    let is_failed = |row: &&Row| row.get::<String>(0).ok() == notice.constraint;
    let mut columns: Vec<String> = checks
        .iter()
        .filter(is_failed)
        .filter_map(|row| row.get(1).ok())
        .collect();
    // In each language, the context is like `COPY t, line 3, column c: "value"`.
    let place = notice
        .context
        .lines()
        .find(|line| line.starts_with("COPY "));
    let place = place
        .and_then(|line| line.split(": ").next())
        .unwrap_or_default();
    let names = table.columns.iter().map(|column| &column.name);
    let named = names.filter(|name| place.trim_end().ends_with(&format!(" {name}")));
    columns.extend(named.max_by_key(|name| name.len()).cloned());
    if columns.is_empty() {
        failure.without_rows()
    } else {
        failure
            .without_rows()
            .within(&column_names(&table.name.name, columns))
    }
}

/// Appends JSON as an array, or as one of its elements. A string in place of the array has its text.
pub(in crate::postgres) fn write_array(json: &str, depth: usize, out: &mut String) -> Option<()> {
    match json.as_bytes().first()? {
        b'[' if depth == DIMENSIONS_MAX => return None,
        b'[' => {
            out.push('{');
            for (at, element) in serde_json::from_str::<Vec<&RawValue>>(json)
                .ok()?
                .iter()
                .enumerate()
            {
                out.extend((at > 0).then_some(','));
                write_array(element.get(), depth + 1, out)?;
            }
            out.push('}');
        }
        b'"' if depth == 0 => *out = serde_json::from_str(json).ok()?,
        _ if depth == 0 => return None,
        b'"' => write_quoted(&serde_json::from_str::<String>(json).ok()?, out),
        b'n' => out.push_str("NULL"),
        _ => write_quoted(json, out),
    }
    Some(())
}
