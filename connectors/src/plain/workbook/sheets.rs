//! Writes the rows of one table to as many sheets as they need.

use std::io::{self, Write};

use super::{
    Workbook,
    batch::Batch,
    cell::Cell,
    column::Column,
    style::Style,
    xml::{DECLARATION, MAIN, put, put_cell_text, split_at_units},
};
use crate::plain::{
    encode::Value,
    rows::{RowWriter, Values},
};

/// Maximum number of rows of a sheet, with its header.
const ROWS_MAX: u64 = 1 << 20;
const COLUMNS_MAX: usize = 1 << 14;
/// Maximum length of a text, in units of UTF-16.
const TEXT_LEN_MAX: usize = 32_767;
/// Size in bytes from which a sheet takes no further row. Not all spreadsheets read larger files in a ZIP archive.
const SHEET_LEN_MAX: u64 = 2_000_000_000;
/// Number of bytes of XML to collect before compressing.
const FLUSH_LEN: usize = 64 << 10;

/// Writer of the sheets of one table.
pub(in crate::plain) struct Sheets<'a> {
    workbook: &'a mut Workbook,
    out: &'a mut dyn Write,
    table: &'a str,
    columns: Vec<Column>,
    batch: Batch,
    /// XML that is not yet in the archive.
    xml: String,
    /// Number of the last row of the current sheet, where the header is 1. Zero before the first sheet.
    row: u64,
    /// Number of rows of the table in all its sheets so far.
    rows: u64,
}

impl<'a> Sheets<'a> {
    /// Adds a table to a workbook. Fails if it has too many columns.
    pub(in crate::plain) fn new(
        workbook: &'a mut Workbook,
        table: &'a str,
        columns: Vec<Column>,
        out: &'a mut dyn Write,
    ) -> io::Result<Self> {
        if columns.len() > COLUMNS_MAX {
            let count = columns.len();
            return Err(too_wide(&format!("table {table} has {count} columns")));
        }
        Ok(Self {
            workbook,
            out,
            table,
            batch: Batch::new(columns.len()),
            columns,
            xml: String::new(),
            row: 0,
            rows: 0,
        })
    }

    fn write_batch(&mut self) -> io::Result<()> {
        let mut batch = std::mem::take(&mut self.batch);
        if self.row == 0 {
            for (index, column) in self.columns.iter_mut().enumerate() {
                let values = (0..batch.rows()).map(|row| batch.value(row, index));
                column.fit(&values.collect::<Vec<_>>());
            }
            self.begin_sheet()?;
        }
        let mut cells = Vec::with_capacity(self.columns.len());
        for row in 0..batch.rows() {
            if self.row == ROWS_MAX || self.workbook.archive.file_len() >= SHEET_LEN_MAX {
                self.end_sheet()?;
                self.begin_sheet()?;
            }
            let columns = self.columns.iter().enumerate();
            cells.clear();
            cells.extend(columns.map(|(index, column)| column.cell(batch.value(row, index))));
            self.rows += 1;
            self.write_row(&cells, Style::TEXT)?;
        }
        batch.clear();
        self.batch = batch;
        Ok(())
    }

    fn begin_sheet(&mut self) -> io::Result<()> {
        self.workbook.begin_sheet(self.table, self.rows, self.out)?;
        put!(self.xml, r#"{DECLARATION}<worksheet xmlns="{MAIN}">"#);
        self.xml.push_str(concat!(
            r#"<sheetViews><sheetView workbookViewId="0">"#,
            r#"<pane ySplit="1" topLeftCell="A2" activePane="bottomLeft" state="frozen"/>"#,
            "</sheetView></sheetViews>",
        ));
        if !self.columns.is_empty() {
            self.xml.push_str("<cols>");
            for (column, number) in self.columns.iter().zip(1..) {
                let width = column.width + 2;
                put!(
                    self.xml,
                    r#"<col min="{number}" max="{number}" width="{width}" customWidth="1"/>"#
                );
            }
            self.xml.push_str("</cols>");
        }
        self.xml.push_str("<sheetData>");
        self.row = 0;
        let names: Vec<String> = self
            .columns
            .iter()
            .map(|column| column.name.clone())
            .collect();
        let header: Vec<Cell<'_>> = names.iter().map(|name| Cell::Text(name)).collect();
        self.write_row(&header, Style::HEADER)
    }

    fn end_sheet(&mut self) -> io::Result<()> {
        let sheet = self.workbook.sheets.last_mut().expect("it has begun");
        sheet.rows = self.rows - sheet.rows_before;
        self.xml.push_str("</sheetData></worksheet>");
        self.flush(0)
    }

    fn write_row(&mut self, cells: &[Cell<'_>], text_style: Style) -> io::Result<()> {
        self.row += 1;
        put!(self.xml, r#"<row r="{}">"#, self.row);
        let mut rests = Vec::new();
        for (column, cell) in cells.iter().enumerate() {
            let Cell::Text(text) = cell else {
                self.write_cell(column, *cell, text_style)?;
                continue;
            };
            let (first, rest) = split_at_units(text, TEXT_LEN_MAX);
            let style = if rest.is_empty() {
                text_style
            } else {
                Style::CONTINUED
            };
            self.write_cell(column, Cell::Text(first), style)?;
            rests.extend((!rest.is_empty()).then_some((column, rest)));
        }
        self.write_rests(&rests)?;
        self.xml.push_str("</row>");
        self.flush(FLUSH_LEN)
    }

    /// Writes the rests of long values after the last column, each behind a cell that names its column.
    ///
    /// The parts stay in their row, so that sorting keeps them with it, and no value has to wait in memory.
    fn write_rests(&mut self, rests: &[(usize, &str)]) -> io::Result<()> {
        let mut next = self.columns.len();
        for &(column, mut rest) in rests {
            self.columns[column].long_values += 1;
            let mut label = "column ".to_owned();
            put_letters(&mut label, column);
            self.write_cell(next, Cell::Text(&(label + ", continued:")), Style::HEADER)?;
            next += 1;
            while !rest.is_empty() {
                let part;
                (part, rest) = split_at_units(rest, TEXT_LEN_MAX);
                self.write_cell(next, Cell::Text(part), Style::CONTINUED)?;
                next += 1;
            }
        }
        Ok(())
    }

    fn write_cell(&mut self, column: usize, cell: Cell<'_>, text_style: Style) -> io::Result<()> {
        if column >= COLUMNS_MAX {
            let (row, table) = (self.rows, self.table);
            let problem = format!("the long values in row {row} of table {table} need more cells");
            return Err(too_wide(&problem));
        }
        let style = match cell {
            Cell::Empty => return Ok(()),
            Cell::Text(_) => text_style,
            Cell::Boolean(_) => Style::GENERAL,
            Cell::Number(_, style) | Cell::Time(_, style) => style,
        };
        self.xml.push_str(r#"<c r=""#);
        put_letters(&mut self.xml, column);
        put!(self.xml, r#"{}" s="{}""#, self.row, style.0);
        match cell {
            Cell::Empty => {}
            Cell::Text(text) => {
                self.xml.push_str(r#" t="inlineStr"><is>"#);
                put_cell_text(&mut self.xml, text);
                self.xml.push_str("</is></c>");
            }
            Cell::Boolean(value) => put!(self.xml, r#" t="b"><v>{}</v></c>"#, u8::from(value)),
            Cell::Number(number, _) => put!(self.xml, "><v>{number}</v></c>"),
            Cell::Time(days, _) => put!(self.xml, "><v>{days}</v></c>"),
        }
        self.flush(FLUSH_LEN)
    }

    /// Moves the XML to the archive, if it has at least `len` bytes.
    fn flush(&mut self, len: usize) -> io::Result<()> {
        if self.xml.len() >= len {
            self.workbook.archive.write(&self.xml, self.out)?;
            self.xml.clear();
        }
        Ok(())
    }
}

impl Values for Sheets<'_> {
    fn value(&mut self, value: Value<'_>) {
        self.batch.push(value);
    }
}

impl RowWriter for Sheets<'_> {
    fn begin_row(&mut self) {}

    fn undo_row(&mut self) {
        self.batch.undo_row();
    }

    fn end_row(&mut self) -> io::Result<()> {
        self.batch.end_row();
        match self.batch.is_full() {
            true => self.write_batch(),
            false => Ok(()),
        }
    }

    fn end_table(&mut self) -> io::Result<()> {
        self.write_batch()?;
        for column in &self.columns {
            let long_values = &mut self.workbook.long_values;
            long_values.add(self.table, &column.name, column.long_values);
        }
        self.end_sheet()
    }
}

/// Appends the letters of a column: A for 0, AA for 26.
fn put_letters(out: &mut String, column: usize) {
    if column >= 26 {
        put_letters(out, column / 26 - 1);
    }
    out.push(char::from(b'A' + (column % 26) as u8));
}

fn too_wide(problem: &str) -> io::Error {
    io::Error::other(format!(
        "a sheet has at most {COLUMNS_MAX} columns, but {problem}; `--format csv` has no such limit"
    ))
}
