//! Checks the rows of a stream, and joins them into large `INSERT` statements.

use std::ops::Range;

use protocol::manifest::{Column, StreamMeta};
use snapshot::target::{Content, StreamReport, TargetError};

use super::{labels::Labels, readback::Readback, rounding::Precision};
use crate::{
    lines::{Lines, ROW_LEN_MAX},
    mysql::{
        client::Client,
        column::Kind,
        failure::{Failure, RAISE_PACKET_SIZE, refused},
        literal::{self, Field, SUFFIX, quote},
        table,
    },
};

/// Size of a statement from which it is sent.
const BATCH_LEN: usize = 1 << 20;
/// Maximum size of a field that stays in the statement of a row that is too long.
const SHORT_FIELD_LEN: usize = 128;
/// Warning for the error value of an enumeration.
const TRUNCATED: u16 = 1265;
/// Warnings for unusual delimiters in a date. They quote the value, and name no column.
const DELIMITERS: [u16; 2] = [4095, 4096];
/// Number of error values from which a statement is sent. MariaDB lists 64 warnings.
const ERROR_VALUES_MAX: usize = 16;
const UNFIT: &str = "the value does not fit the column, or the row breaks a constraint; correct it in the source, or restore the other tables into an empty database with `--keep-going`";

/// Rows that one statement inserts.
#[derive(Debug, Default)]
pub(crate) struct Batch {
    sql: Vec<u8>,
    /// Values of the variables `@v0`, `@v1`, … of a row that is too long for a statement.
    values: Vec<Vec<u8>>,
    /// Positions of the rows in their table.
    rows: Range<u64>,
    /// Number of the error values of enumerations. The server warns of each, and stores it as it was in the source.
    error_values: usize,
    /// The server notes each time that it rounds a generated value, as it did in the source.
    ignores_notes: bool,
    is_read_back: bool,
}

/// Function that inserts rows, now or later.
pub(super) type Sink<'a> = dyn FnMut(Batch) -> Result<(), TargetError> + 'a;

/// Destination of the rows of a stream.
pub(super) struct Insert<'a> {
    pub(super) table: &'a str,
    pub(super) query_len_max: usize,
    pub(super) labels: Labels,
    /// Positions of the columns that can round a value.
    pub(super) precisions: Vec<(usize, Precision)>,
    /// Record of the values for a table that the import has not created.
    pub(super) readback: Option<&'a mut Readback>,
}

impl Insert<'_> {
    /// Passes all rows of a stream to `sink`.
    pub(super) fn read(
        mut self,
        meta: &StreamMeta,
        content: &mut dyn Content,
        sink: &mut Sink<'_>,
    ) -> Result<StreamReport, TargetError> {
        let unreadable = TargetError::unreadable(&meta.name);
        let prefix = table::prefix(&meta.name, &meta.columns);
        let start = format!(
            "INSERT INTO {} ({}) VALUES",
            quote(self.table),
            table::names(&meta.columns)
        );
        let error_values = Vec::from_iter(meta.row_columns().enumerate().filter_map(error_value));
        let count = meta.row_columns().count();
        let (mut lines, mut fields) = (Lines::new(content, ROW_LEN_MAX), Vec::new());
        let (mut batch, mut report) = (Batch::default(), StreamReport::default());
        while lines.next().map_err(unreadable)? {
            let line = &lines.line[..];
            fields.clear();
            let is_row = literal::split(prefix.as_bytes(), line, &mut fields).is_some()
                && fields.len() == count
                && std::str::from_utf8(line).is_ok();
            if !is_row || !lines.is_whole() {
                if lines.has_gaps()
                    || [table::HEAD, table::TAIL]
                        .map(str::as_bytes)
                        .contains(&line)
                {
                    continue;
                }
                return Err(TargetError::hostile(
                    &meta.name,
                    format!("row {} is malformed", report.rows + 1),
                ));
            }
            self.refuse_rounding(meta, line, &fields)?;
            if let Some(readback) = &mut self.readback {
                readback.add(line, &fields);
            }
            let numbered = self.labels.replace(line, &fields);
            let joined = numbered.as_ref().map(|fields| fields.join(&b','));
            let row = joined
                .as_deref()
                .unwrap_or(&line[prefix.len()..line.len() - SUFFIX.len()]);
            if batch.is_full(row, self.query_len_max) {
                sink(std::mem::take(&mut batch))?;
            }
            if batch.rows.is_empty() {
                batch = Batch {
                    rows: report.rows..report.rows,
                    is_read_back: self.readback.is_some(),
                    ..Batch::new(&start, count < meta.columns.len())
                };
            }
            batch.push(row, self.query_len_max);
            batch.expect_warnings(&error_values, line, &fields);
            report.rows += 1;
            lines.release();
        }
        if !batch.rows.is_empty() {
            sink(batch)?;
        }
        Ok(report)
    }

    fn refuse_rounding(
        &self,
        meta: &StreamMeta,
        line: &[u8],
        fields: &[Range<usize>],
    ) -> Result<(), TargetError> {
        let rounds =
            |(at, precision): &&(usize, Precision)| !precision.keeps(&line[fields[*at].clone()]);
        let Some((at, _)) = self.precisions.iter().find(rounds) else {
            return Ok(());
        };
        let Column {
            name, native_type, ..
        } = &meta.columns[*at];
        Err(refused(format!(
            "cannot load rows into table {}",
            meta.name
        ))(Failure::new(
            format!("the column {name} would round a value"),
            format!("correct the value, or widen the column; in the snapshot it is {native_type}"),
        )))
    }
}

impl Batch {
    /// `start` is the statement up to `VALUES`.
    pub(crate) fn new(start: &str, has_generated_columns: bool) -> Self {
        Self {
            sql: start.into(),
            ignores_notes: has_generated_columns,
            ..Self::default()
        }
    }

    /// Returns true if a row needs a new batch.
    pub(crate) fn is_full(&self, row: &[u8], query_len_max: usize) -> bool {
        !self.rows.is_empty()
            && (self.sql.len() + row.len() + 3 > BATCH_LEN.min(query_len_max)
                || !self.values.is_empty()
                || self.error_values >= ERROR_VALUES_MAX)
    }

    /// Adds well-formed fields with commas between them.
    pub(crate) fn push(&mut self, row: &[u8], query_len_max: usize) {
        self.sql
            .extend_from_slice(if self.rows.is_empty() { b"(" } else { b",(" });
        if self.sql.len() + row.len() < query_len_max {
            self.sql.extend_from_slice(row);
        } else {
            let mut fields = Vec::new();
            literal::split_fields(b"", row, &mut fields).expect("the fields are well-formed");
            self.push_long(fields.into_iter().map(|field| &row[field]));
        }
        self.sql.push(b')');
        self.rows.end += 1;
    }

    /// Counts the fields of a row that have the [`error_value`] of their column.
    pub(crate) fn expect_warnings(
        &mut self,
        error_values: &[(usize, &[u8])],
        line: &[u8],
        fields: &[Range<usize>],
    ) {
        self.error_values += error_values
            .iter()
            .filter(|(at, value)| line[fields[*at].clone()] == **value)
            .count();
    }

    /// Returns true if the batch is a single row that takes much memory.
    pub(super) fn is_long(&self) -> bool {
        self.sql.len() > 4 * BATCH_LEN || !self.values.is_empty()
    }

    /// Inserts the rows. Fails if the server changes a value, or warns for another reason.
    pub(super) fn run(&self, client: &mut Client, table: &str) -> Result<(), TargetError> {
        self.try_run(client).map_err(|failure| {
            let rows = match self.rows.end - self.rows.start {
                1 => format!("row {}", self.rows.end),
                _ => format!("rows {} to {}", self.rows.start + 1, self.rows.end),
            };
            refused(format!("cannot load {rows} of table {table}"))(
                failure.without_value().or_hint(UNFIT),
            )
        })
    }

    pub(crate) fn try_run(&self, client: &mut Client) -> Result<(), Failure> {
        for (number, value) in self.values.iter().enumerate() {
            set_variable(client, number, value)?;
        }
        client.execute(format!("SET sql_notes={}", u8::from(!self.ignores_notes)))?;
        let outcome = client.execute(&self.sql)?;
        if outcome.rows != self.rows.end - self.rows.start {
            let message = format!("the server has inserted {} rows", outcome.rows);
            return Err(Failure::new(
                message,
                "check whether a trigger or a proxy skips rows",
            ));
        }
        let mut warnings = client.warnings(outcome)?;
        warnings.retain(|warning| !(self.is_read_back && warning.is(&DELIMITERS)));
        if warnings
            .iter()
            .filter(|warning| warning.is(&[TRUNCATED]))
            .count()
            == self.error_values
        {
            warnings.retain(|warning| !warning.is(&[TRUNCATED]));
        }
        warnings.into_iter().next().map_or(Ok(()), Err)
    }

    /// Appends a row whose long values arrive in variables. Escapes and hexadecimal digits then do not count for the limit.
    fn push_long<'a>(&mut self, fields: impl Iterator<Item = &'a [u8]>) {
        for (position, field) in fields.enumerate() {
            self.sql.extend((position > 0).then_some(b','));
            let variable = format!("@v{}", self.values.len());
            let (sql, value) = match Field::parse(field).filter(|_| field.len() > SHORT_FIELD_LEN) {
                Some(Field::Text(text)) => (
                    format!("CONVERT({variable} USING utf8mb4)"),
                    literal::unescape(text).into_owned().into(),
                ),
                Some(Field::Hex(digits)) => (
                    variable,
                    literal::unhex(digits).expect("the field is well-formed"),
                ),
                _ => {
                    self.sql.extend_from_slice(field);
                    continue;
                }
            };
            self.sql.extend(sql.bytes());
            self.values.push(value);
        }
    }
}

fn set_variable(client: &mut Client, number: usize, value: &[u8]) -> Result<(), Failure> {
    if value.len() > client.query_len_max {
        let message = format!(
            "a value of {} bytes exceeds max_allowed_packet of the server",
            value.len()
        );
        return Err(Failure::new(message, RAISE_PACKET_SIZE));
    }
    client.execute(format!("SET @v{number}=X''"))?;
    for part in value.chunks(client.query_len_max.div_ceil(4)) {
        let mut sql = format!("SET @v{number}=CONCAT(@v{number},").into_bytes();
        literal::put_binary(part, &mut sql);
        sql.push(b')');
        client.execute_strictly(sql)?;
    }
    Ok(())
}

/// Returns the position of an enumeration, with the field of its error value.
pub(crate) fn error_value((position, column): (usize, &Column)) -> Option<(usize, &'static [u8])> {
    let field = if column.labels.iter().any(String::is_empty) {
        "0"
    } else {
        "''"
    };
    (Kind::of(&column.native_type) == Kind::Enum).then_some((position, field.as_bytes()))
}
