//! Gives the cells of a plain file the forms that were recorded for them.

use tables::{
    rows::cell::{Origin, decode_hex},
    values::Value,
};

use super::{Ambiguity, Form, Forms, hex_digits, spelling};

/// Forms of the cells that are still to be read.
#[derive(Default)]
pub(crate) struct Replay {
    columns: Vec<Option<Column>>,
    text: String,
    bytes: Vec<u8>,
}

struct Column {
    cells: Ambiguity,
    /// The next run is the last one.
    runs: Vec<(u64, Form)>,
    is_doubtful: bool,
}

impl Replay {
    /// In an edited file the rows can have moved, so only a form that a whole column has still applies.
    pub(crate) fn new<'a>(
        mut forms: Forms,
        names: impl Iterator<Item = &'a str>,
        is_edited: bool,
    ) -> Self {
        let column = |name: &str| {
            let forms = forms.remove(name)?;
            let mut runs = forms.runs.0;
            match &mut runs[..] {
                [(count, _)] => *count = u64::MAX,
                _ if is_edited => runs.clear(),
                several => several.reverse(),
            }
            Some(Column {
                cells: forms.cells,
                runs,
                is_doubtful: false,
            })
        };
        Self {
            columns: names.map(column).collect(),
            ..Self::default()
        }
    }

    pub(crate) fn is_empty(&self) -> bool {
        self.columns.iter().all(Option::is_none)
    }

    /// Returns true if a cell of the column needed a note, and had none.
    pub(crate) fn is_doubtful(&self, column: usize) -> bool {
        matches!(self.columns.get(column), Some(Some(column)) if column.is_doubtful)
    }

    /// Returns the exact value of the next cell of a column if there is a note on it, and otherwise the cell.
    #[inline]
    pub(crate) fn apply<'a>(
        &'a mut self,
        column: usize,
        origin: Origin<'a>,
        cell: Value<'a>,
    ) -> (Origin<'a>, Value<'a>) {
        let noted = match (origin, cell) {
            (_, Value::MalformedText(_)) => None,
            (Origin::Exact, _) | (_, Value::Null | Value::Text(_)) => self.value(column, cell),
            _ => None,
        };
        noted.map_or((origin, cell), |value| (Origin::Exact, value))
    }

    fn value<'a>(&'a mut self, column: usize, cell: Value<'a>) -> Option<Value<'a>> {
        let column = self.columns.get_mut(column)?.as_mut();
        let column = column.filter(|column| column.cells.covers(cell))?;
        while column.runs.pop_if(|(count, _)| *count == 0).is_some() {}
        let Some((count, form)) = column.runs.last_mut() else {
            column.is_doubtful = true;
            return None;
        };
        *count -= 1;
        self.text.clear();
        let value = match (*form, cell) {
            // Labels are numbered from 1.
            (Form::Malformed, _) if column.cells == Ambiguity::Labels => Value::Decimal("0"),
            (Form::Text, Value::Null) => Value::Json("null"),
            (Form::Text, Value::Json(text)) => Value::Text(text),
            (Form::Malformed, Value::Binary(bytes)) => {
                return Some(Value::MalformedText(bytes));
            }
            (Form::Usual, Value::Text(_)) if column.cells == Ambiguity::Documents => return None,
            (Form::Usual, Value::Text(json)) if column.cells == Ambiguity::Json => {
                Value::Json(json)
            }
            (form @ (Form::Usual | Form::Malformed), Value::Text(text) | Value::Json(text)) => {
                let Some(digits) = hex_digits(text) else {
                    return Some(Value::Decimal(text));
                };
                decode_hex(digits.as_bytes(), &mut self.bytes).ok()?;
                if form == Form::Malformed {
                    return Some(Value::MalformedText(&self.bytes));
                }
                Value::Binary(&self.bytes)
            }
            (Form::Scale(scale), Value::Decimal(number)) => {
                spelling::put_scaled(number, scale, &mut self.text);
                Value::Decimal(&self.text)
            }
            (Form::Time(style), Value::Text(time)) => {
                style.put(time, &mut self.text);
                Value::Text(&self.text)
            }
            _ => cell,
        };
        Some(value)
    }
}
