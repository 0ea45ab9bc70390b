//! Decodes the stream of a table for the writer of a plain format.

use std::path::Path;

use protocol::manifest::StreamMeta;
use snapshot::target::{Content, StreamReport, TargetError};
use tables::{
    rows::{RowSyntax, TableDescription, TypedRows, decode::RowError},
    schema::Formulas,
};

use super::rows::RowWriter;
use crate::lines::{Lines, ROW_LEN_MAX};

/// Maximum length of the part before the rows.
const HEAD_LEN_MAX: u32 = 1 << 20;

pub(super) struct StoredRows<'a> {
    pub(super) table: &'a StreamMeta,
    pub(super) syntax: RowSyntax,
    pub(super) skip_damaged: bool,
    pub(super) formulas: Option<&'a mut Formulas>,
    pub(super) content: &'a mut dyn Content,
    /// Place of the output, for messages.
    pub(super) path: &'a Path,
}

impl StoredRows<'_> {
    pub(super) fn copy_to(
        &mut self,
        writer: &mut dyn RowWriter,
    ) -> Result<StreamReport, TargetError> {
        let Self {
            table,
            syntax,
            path,
            ..
        } = *self;
        let unreadable = TargetError::unreadable(&table.name);
        if table.head > HEAD_LEN_MAX {
            return Err(TargetError::hostile(&table.name, "its head is too long"));
        }
        let description = TableDescription::of(table);
        let (_, tail) = syntax
            .head_and_tail(&description, &table.name)
            .ok_or_else(|| TargetError::hostile(&table.name, "its name is malformed"))?;
        let widened = self.formulas.as_ref().map(|formulas| &formulas.table);
        let mut typed = TypedRows::new(syntax, widened.unwrap_or(&description));
        let mut lines = Lines::new(&mut *self.content, ROW_LEN_MAX);
        lines.read_head(table.head as usize).map_err(unreadable)?;
        let mut rows = 0;
        let mut at_end = tail.is_empty();
        while lines.next().map_err(unreadable)? {
            if !at_end && lines.line == tail {
                at_end = true;
                continue;
            }
            writer.begin_row();
            if !lines.has_gaps() {
                writer.keep_row();
            }
            let is_whole = lines.is_whole();
            let widened = match &mut self.formulas {
                Some(formulas) => formulas.widen(&mut lines.line),
                None => Ok(()),
            };
            let decoded = match widened {
                Ok(()) => syntax.read_plain(&mut typed, &mut lines.line, writer),
                Err(_) => Err(RowError::Malformed),
            };
            if decoded.is_ok() && is_whole {
                writer.end_row().map_err(TargetError::unwritable(path))?;
                rows += 1;
            } else if self.skip_damaged && lines.has_gaps() {
                writer.undo_row();
            } else {
                return Err(refusal(table, rows + 1, decoded));
            }
        }
        writer.end_table().map_err(TargetError::unwritable(path))?;
        let expected = table.rows.unwrap_or_default();
        let mut report = StreamReport {
            rows,
            ..StreamReport::default()
        };
        if lines.has_gaps() {
            let lost = expected.saturating_sub(rows);
            report.skipped.push(format!("{lost} rows"));
        } else if !at_end || rows != expected {
            let what = format!("it has {rows} rows, which is not the expected number");
            return Err(TargetError::hostile(&table.name, what));
        }
        Ok(report)
    }
}

fn refusal(table: &StreamMeta, row: u64, decoded: Result<(), RowError>) -> TargetError {
    match decoded {
        Err(RowError::NotUtf8) => TargetError::Unsuitable(format!(
            "cannot write row {row} of table {} as text: it is not valid UTF-8",
            table.name
        )),
        _ => TargetError::hostile(&table.name, format!("row {row} is malformed")),
    }
}
