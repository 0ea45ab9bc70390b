//! Records the forms of values on their way to a writer.

use std::io;

use protocol::manifest::StreamMeta;
use snapshot::target::TableFormat;
use tables::values::Value;

use super::{
    Ambiguity, ColumnForms, Form, Forms, RUNS_MAX, Runs,
    spelling::{self, TimeStyle},
};
use crate::plain::{
    fields::Field,
    rows::{RowWriter, Values},
};

/// Forms of the rows so far.
pub(in crate::plain) struct Recorder {
    columns: Vec<Option<ColumnForms>>,
    /// True for each column that has more runs than the limit.
    is_full: Vec<bool>,
    /// Forms of the current row, which can still be removed, with their columns.
    row: Vec<(usize, Form)>,
    column: usize,
}

/// Writer that shows each value to a recorder, and passes it on.
pub(in crate::plain) struct Recording<'a> {
    recorder: &'a mut Recorder,
    writer: &'a mut dyn RowWriter,
}

impl Recorder {
    /// Returns `None` if the format describes all values of the fields exactly.
    pub(in crate::plain) fn new(fields: &[Field], format: TableFormat) -> Option<Self> {
        let column = |field| {
            let (cells, runs) = (Ambiguity::of(field, format)?, Runs::default());
            Some(ColumnForms { cells, runs })
        };
        let columns: Vec<_> = fields.iter().map(column).collect();
        columns.iter().any(Option::is_some).then(|| Self {
            columns,
            is_full: vec![false; fields.len()],
            row: Vec::new(),
            column: 0,
        })
    }

    pub(in crate::plain) fn before<'a>(
        &'a mut self,
        writer: &'a mut dyn RowWriter,
    ) -> Recording<'a> {
        Recording {
            recorder: self,
            writer,
        }
    }

    pub(in crate::plain) fn finish(self, table: &StreamMeta) -> Forms {
        let named = table.row_columns().zip(self.columns);
        let named = named.filter_map(|(column, forms)| Some((column.name.clone(), forms?)));
        let is_needed = |forms: &ColumnForms| {
            !matches!(
                (forms.cells, &forms.runs.0[..]),
                (_, []) | (Ambiguity::Labels, [(_, Form::Text)])
            )
        };
        named.filter(|(_, forms)| is_needed(forms)).collect()
    }

    /// `is_malformed` is true for binary data that is a text, and for a text that is no label.
    fn note(&mut self, value: Value<'_>, is_malformed: bool) {
        let column = self.column;
        self.column += 1;
        let Some(forms) = self.columns[column]
            .as_ref()
            .filter(|forms| forms.cells.covers(value))
        else {
            return;
        };
        let form = match (forms.cells, value, forms.runs.0.last()) {
            _ if is_malformed => Form::Malformed,
            (Ambiguity::Numbers, Value::Decimal(text) | Value::Text(text), last) => {
                Form::Scale(match last {
                    Some((_, Form::Scale(last))) => spelling::scale(text, *last),
                    _ => spelling::scale(text, 0),
                })
            }
            (Ambiguity::Times, Value::Text(text), last) => Form::Time(match last {
                Some((_, Form::Time(last))) => TimeStyle::of(text, *last),
                _ => TimeStyle::of(text, TimeStyle::default()),
            }),
            (Ambiguity::Documents, Value::Json(json), _) if json.trim_ascii() == "null" => {
                Form::Text
            }
            (Ambiguity::Nulls, Value::Json(_), _) | (_, Value::Text(_), _) => Form::Text,
            _ => Form::Usual,
        };
        self.row.push((column, form));
    }

    fn end_row(&mut self) {
        for (column, form) in self.row.drain(..) {
            let Some(forms) = self.columns[column]
                .as_mut()
                .filter(|_| !self.is_full[column])
            else {
                continue;
            };
            let runs = &mut forms.runs.0;
            if let Some((count, _)) = runs.last_mut().filter(|(_, last)| *last == form) {
                *count += 1;
            } else if runs.len() < RUNS_MAX {
                runs.push((1, form));
            } else {
                self.is_full[column] = true;
            }
        }
    }
}

impl Values for Recording<'_> {
    fn value(&mut self, value: Value<'_>) {
        self.recorder.note(value, false);
        self.writer.value(value);
    }

    fn infinity(&mut self, text: &str) {
        self.recorder.note(Value::Decimal(text), false);
        self.writer.infinity(text);
    }

    fn malformed_text(&mut self, bytes: &[u8]) {
        self.recorder.note(Value::Binary(bytes), true);
        self.writer.malformed_text(bytes);
    }

    fn missing_label(&mut self) {
        self.recorder.note(Value::Text(""), true);
        self.writer.missing_label();
    }

    fn object(&mut self, object: &str) -> bool {
        self.writer.object(object)
    }
}

impl RowWriter for Recording<'_> {
    fn begin_row(&mut self) {
        self.recorder.column = 0;
        self.recorder.row.clear();
        self.writer.begin_row();
    }

    fn keep_row(&mut self) {
        self.writer.keep_row();
    }

    fn undo_row(&mut self) {
        self.writer.undo_row();
    }

    fn end_row(&mut self) -> io::Result<()> {
        self.recorder.end_row();
        self.writer.end_row()
    }

    fn end_table(&mut self) -> io::Result<()> {
        self.writer.end_table()
    }
}
