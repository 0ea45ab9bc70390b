//! Converts between the lines of a stream and the elements of `rows` and `sql`.

use std::{collections::HashMap, ops::Range};

use protocol::manifest::Column;
use tables::{
    rows::{
        MalformedRow, RowSyntax, TableDescription, TypedRows,
        cell::{
            BYTES, Cursor, Origin, Rewriter, Stop, Style, Unfit, decode_hex, put_bytes, put_string,
        },
    },
    values::Value,
};

use crate::plain::forms::Replay;

/// Converter for the lines of one stream.
pub(super) enum LineCodec {
    /// Lines of SQL, which become strings.
    Script,
    /// Rows that are objects already, and are copied.
    Objects(Rewriter),
    Fields(Box<FieldRows>),
}

/// Converter for rows with a field for each column.
pub(super) struct FieldRows {
    rows: TypedRows,
    /// Text before the value of each column, as in `,"name":`.
    prefixes: Vec<Vec<u8>>,
    positions: HashMap<String, usize>,
    fields: Vec<Range<usize>>,
    buffer: Vec<u8>,
    /// For a plain file, true for each column with a value that the file does not describe exactly.
    pub(super) doubts: Option<Vec<bool>>,
    pub(super) forms: Replay,
    /// Members of a plain file that are no columns of the stream.
    pub(super) skipped: Vec<String>,
}

impl LineCodec {
    pub(super) fn of_table(syntax: RowSyntax, table: &TableDescription) -> Self {
        let columns: Vec<&Column> = table.row_columns().collect();
        if !syntax.features().has_sql {
            return Self::Objects(Rewriter::default());
        }
        let prefix = |(index, column): (usize, &&Column)| {
            let mut prefix = vec![if index == 0 { b'{' } else { b',' }];
            put_string(&column.name, &mut prefix);
            prefix.push(b':');
            prefix
        };
        let names = columns.iter().map(|column| column.name.clone());
        Self::Fields(Box::new(FieldRows {
            rows: TypedRows::new(syntax, table),
            prefixes: columns.iter().enumerate().map(prefix).collect(),
            positions: names.zip(0..).collect(),
            fields: Vec::new(),
            buffer: Vec::new(),
            doubts: None,
            forms: Replay::default(),
            skipped: Vec::new(),
        }))
    }

    /// Appends a line of the stream as JSON.
    pub(super) fn put_json(&mut self, line: &[u8], out: &mut Vec<u8>) -> Result<(), MalformedRow> {
        match self {
            Self::Script => put_bytes(line, out),
            Self::Objects(_) => {
                let object = std::str::from_utf8(line.trim_ascii()).map_err(|_| MalformedRow)?;
                let value = Cursor::new(object, 1).raw_value();
                if !object.starts_with('{') || value != Ok(object) {
                    return Err(MalformedRow);
                }
                out.extend_from_slice(object.as_bytes());
            }
            Self::Fields(rows) => rows.put_json(line, out)?,
        }
        Ok(())
    }

    /// Parses an element, and appends its line of the stream.
    pub(super) fn put_line(
        &mut self,
        cursor: &mut Cursor<'_>,
        out: &mut Vec<u8>,
    ) -> Result<(), Stop> {
        match self {
            Self::Script => put_text(cursor, out),
            Self::Objects(rewriter) => {
                let line = cursor.line;
                if cursor.peek()? != b'{' {
                    return Err(Stop::malformed("expected an object"));
                }
                let object = cursor.raw_value()?;
                out.extend_from_slice(match cursor.line == line {
                    true => object.as_bytes(),
                    false => rewriter.rewrite(object, Style::OneLine)?,
                });
                out.push(b'\n');
                Ok(())
            }
            Self::Fields(rows) => rows.put_line(cursor, out),
        }
    }

    /// Returns the bytes of a line that its check covers. They do not depend on the formatting of the file.
    pub(super) fn checked<'a>(&'a mut self, line: &'a [u8]) -> Result<&'a [u8], Stop> {
        match self {
            Self::Objects(rewriter) => {
                let object = std::str::from_utf8(line.trim_ascii()).map_err(Stop::malformed)?;
                rewriter.rewrite(object, Style::Compact)
            }
            Self::Script | Self::Fields(_) => Ok(line),
        }
    }
}

impl FieldRows {
    fn put_json(&mut self, line: &[u8], out: &mut Vec<u8>) -> Result<(), MalformedRow> {
        self.rows.codec.split(line, &mut self.fields)?;
        for (column, (prefix, field)) in self.prefixes.iter().zip(&self.fields).enumerate() {
            out.extend_from_slice(prefix);
            self.rows
                .codec
                .syntax
                .put_json(self.rows.slot(column), &line[field.clone()], out)?;
        }
        out.extend_from_slice(if self.fields.is_empty() { b"{}" } else { b"}" });
        Ok(())
    }

    fn put_line(&mut self, cursor: &mut Cursor<'_>, out: &mut Vec<u8>) -> Result<(), Stop> {
        let (start, len) = (*cursor, out.len());
        self.rows.codec.begin_row(out);
        // A form can be taken only once, so such a row must not be begun twice.
        let (mut column, may_retry) = (0, self.forms.is_empty());
        while may_retry && (self.prefixes.get(column)).is_some_and(|prefix| cursor.eat_all(prefix))
        {
            self.put_field(column, cursor, out)?;
            column += 1;
        }
        if column == 0 || column < self.prefixes.len() || !cursor.eat_all(b"}") {
            *cursor = start;
            out.truncate(len);
            self.rows.codec.begin_row(out);
            for (column, mut value) in self.find_values(cursor)?.into_iter().enumerate() {
                let put = self.put_field(column, &mut value, out);
                put.inspect_err(|_| *cursor = value)?;
            }
        }
        self.rows.codec.end_row(out);
        Ok(())
    }

    /// Returns the place of the value of each column, in an object with any spaces and any order of its members.
    fn find_values<'a>(&mut self, cursor: &mut Cursor<'a>) -> Result<Vec<Cursor<'a>>, Stop> {
        let (mut values, mut is_first) = (vec![None; self.prefixes.len()], true);
        cursor.expect(b'{')?;
        while cursor.next_element(std::mem::take(&mut is_first), b'}')? {
            let name = cursor.name(&mut self.buffer)?;
            match self.positions.get(name).map(|column| &mut values[*column]) {
                Some(value @ None) => *value = Some(*cursor),
                Some(_) => return Err(Stop::malformed(format!("the row has {name:?} twice"))),
                None if self.skipped.iter().any(|skipped| skipped == name) => {}
                None => {
                    return Err(Stop::malformed(format!(
                        "the table has no column {name:.100?}"
                    )));
                }
            }
            cursor.raw_value()?;
        }
        let lacking = |name| Stop::malformed(format!("the row has no value for {name:?}"));
        let found = values.into_iter().zip(&self.rows.codec.names);
        found
            .map(|(value, name)| value.ok_or_else(|| lacking(name)))
            .collect()
    }

    #[inline]
    fn put_field(
        &mut self,
        column: usize,
        cursor: &mut Cursor<'_>,
        out: &mut Vec<u8>,
    ) -> Result<(), Stop> {
        self.rows.codec.write_field(column, b"", out);
        let put = match &mut self.doubts {
            None => {
                let (tag, value) = cursor.cell(&mut self.buffer)?;
                self.rows
                    .codec
                    .syntax
                    .put_field(self.rows.slot(column), tag, value, out)
            }
            Some(doubts) => {
                cursor.peek()?;
                let start = cursor.at;
                let cell = cursor.untagged_cell(&mut self.buffer)?;
                let (origin, value) =
                    self.forms
                        .apply(column, Origin::Json(cursor.since(start)), cell);
                let put =
                    self.rows
                        .codec
                        .syntax
                        .put_plain(self.rows.slot(column), origin, value, out);
                put.map(|is_doubtful| doubts[column] |= is_doubtful)
            }
        };
        put.map_err(|unfit| self.unfit(column, unfit))
    }

    /// Appends the field for a cell of a CSV or Parquet file.
    pub(super) fn put_plain(
        &mut self,
        column: usize,
        origin: Origin<'_>,
        cell: Value<'_>,
        out: &mut Vec<u8>,
    ) -> Result<(), Stop> {
        self.rows.codec.write_field(column, b"", out);
        let (origin, value) = self.forms.apply(column, origin, cell);
        let put = self
            .rows
            .codec
            .syntax
            .put_plain(self.rows.slot(column), origin, value, out);
        let is_doubtful = put.map_err(|unfit| self.unfit(column, unfit))?;
        if let Some(doubts) = &mut self.doubts {
            doubts[column] |= is_doubtful;
        }
        Ok(())
    }

    fn unfit(&self, column: usize, Unfit(expected): Unfit) -> Stop {
        let name = &self.rows.codec.names[column];
        Stop::malformed(format!("the value of {name:?} must be {expected}"))
    }
}

/// Parses the result of [`put_bytes`], and appends the bytes.
pub(super) fn put_text(cursor: &mut Cursor<'_>, out: &mut Vec<u8>) -> Result<(), Stop> {
    let mut bytes = Vec::new();
    match cursor.cell(&mut Vec::new())? {
        (None, Value::Text(text)) => out.extend_from_slice(text.as_bytes()),
        (Some(BYTES), Value::Text(digits)) if decode_hex(digits.as_bytes(), &mut bytes).is_ok() => {
            out.append(&mut bytes);
        }
        _ => return Err(Stop::malformed("expected a string")),
    }
    Ok(())
}
