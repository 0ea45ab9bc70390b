//! The tables of a person for spreadsheets: a CSV file for each table, or a workbook for each database.

use std::{borrow::Cow, io, path::Path};

use tables::{
    csv::{put_csv, put_quoted_csv},
    rows::Value,
    schema::GeneratedColumn,
};

use super::{PersonalData, TableData};
use crate::folder;
use owners::{PrivacyError, files::Workbook};

impl PersonalData {
    /// Replaces the CSV files by workbooks. Returns remarks about tables and values that did not fit as they are.
    pub fn make_workbooks<W: Workbook>(&mut self) -> Result<Vec<String>, PrivacyError> {
        let mut remarks = Vec::new();
        for tables in self.tables.chunk_by_mut(|a, b| a.database == b.database) {
            let file = format!("{}.xlsx", tables[0].database);
            let written = write_workbook(W::default(), tables, &file);
            let (content, more) = written.map_err(folder::cannot("write", Path::new(&file)))?;
            remarks.extend(more);
            self.workbooks.push((file, content));
        }
        Ok(remarks)
    }

    /// Returns the name and the content of each file.
    pub(super) fn spreadsheet_files(&self) -> Vec<(String, Vec<u8>)> {
        let csv = |table: &TableData| (table.file.clone(), to_csv(table));
        match self.workbooks.is_empty() {
            true => self.tables.iter().map(csv).collect(),
            false => self.workbooks.clone(),
        }
    }
}

/// Writes a workbook, and records in each table where its rows are.
fn write_workbook(
    mut workbook: impl Workbook,
    tables: &mut [TableData],
    file: &str,
) -> io::Result<(Vec<u8>, Vec<String>)> {
    let mut generated = Vec::new();
    for table in tables {
        generated.extend(
            table
                .generated
                .iter()
                .map(|column| column.sheet_row(&table.table)),
        );
        let columns = table
            .fields
            .iter()
            .map(|field| (&*field.name, &*field.sql_type));
        table.sheet =
            Some(workbook.add_table(&table.table, &Vec::from_iter(columns), &table.rows)?);
        table.file = file.to_owned();
    }
    if !generated.is_empty() {
        workbook.add_table(
            GeneratedColumn::SHEET,
            &GeneratedColumn::SHEET_COLUMNS,
            &generated,
        )?;
    }
    workbook.finish()
}

fn to_csv(table: &TableData) -> Vec<u8> {
    let header = table
        .fields
        .iter()
        .map(|field| Some(Value::text(&field.name)))
        .collect();
    let mut out = Vec::new();
    for row in [&header].into_iter().chain(&table.rows) {
        for (position, value) in row.iter().enumerate() {
            out.extend((position > 0).then_some(b','));
            let Some(value) = value else { continue };
            let text = without_formula(&value.text);
            // Spreadsheets also split at these, and a part could be a formula.
            match text.contains([';', '\t']) {
                true => put_quoted_csv(&mut out, &text),
                false => put_csv(&mut out, &text),
            }
        }
        out.push(b'\n');
    }
    out
}

/// Puts an apostrophe before a text that a spreadsheet would run as a formula. Numbers stay as they are.
fn without_formula(text: &str) -> Cow<'_, str> {
    let is_number = text.parse::<f64>().is_ok_and(f64::is_finite);
    match text.starts_with(['=', '+', '-', '@', '\t', '\r']) && !is_number {
        true => format!("'{text}").into(),
        false => text.into(),
    }
}
