//! Writes the rows of one table in a plain format.

use std::{
    collections::HashMap,
    io::{self, Write},
    path::{Path, PathBuf},
};

use protocol::manifest::{SourceMeta, Stream, StreamKind, StreamMeta};
use snapshot::target::{
    Conclusion, Content, Deletion, ImportOptions, StreamReport, TableFormat, Target, TargetError,
};
use tables::{
    rows::RowSyntax,
    schema::{Formulas, GeneratedColumn},
};

use super::{
    fields::{Examiner, Field, NoRows},
    forms::{Forms, Recorder},
    formula,
    generated::{GeneratedColumns, SCHEMA_SIZE_MAX},
    parquet::{self, ParquetRows},
    rows::{RowWriter, TextRows},
    stored_rows::StoredRows,
    tally::Tally,
    workbook::{Column, Sheets, Workbook},
};
use crate::registry;

/// A table as its file has it.
pub(super) struct Described {
    /// The table with its computed columns.
    pub(super) table: StreamMeta,
    /// Generated columns that the file lacks.
    pub(super) left_out: Vec<GeneratedColumn>,
    /// Types of the columns, and the notes on the cells.
    pub(super) fields: Vec<Field>,
    pub(super) forms: Forms,
}

type Typed = (Vec<Field>, Forms);

/// Source whose tables are written, as known from its manifest and its schema.
#[derive(Debug)]
pub(super) struct TableSource {
    pub(super) syntax: RowSyntax,
    pub(super) format: TableFormat,
    pub(super) skip_damaged: bool,
    /// False for a CSV file, whose values are all text.
    has_types: bool,
    /// Workbook that takes all tables, if that is the format.
    workbook: Option<Workbook>,
    formulas: Tally,
    meta: SourceMeta,
    generated: GeneratedColumns,
    /// Fields of the tables that have been examined, and are still to be written, by name.
    examined: HashMap<String, Vec<Field>>,
    cautions: Vec<String>,
    gaps: Vec<String>,
}

/// Use of the output of a table.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Output {
    /// A file, which can be written again, and which `datapackage.json` describes.
    File,
    /// A stream, which takes nothing back.
    Stream,
}

impl TableSource {
    pub(super) fn new(
        source: &SourceMeta,
        format: TableFormat,
        options: ImportOptions,
    ) -> Result<Self, TargetError> {
        let connector = registry::of(&source.engine)?;
        let syntax = connector.syntax().ok_or_else(|| {
            let (name, format) = (&source.name, format.name());
            TargetError::Unsuitable(format!(
                "cannot write {name} as {format}: it is not a table"
            ))
        })?;
        Ok(Self {
            syntax,
            format,
            skip_damaged: options.skip_damaged,
            has_types: connector.about().has_types,
            workbook: (format == TableFormat::Xlsx).then(Workbook::default),
            formulas: Tally::default(),
            meta: source.clone(),
            generated: GeneratedColumns::default(),
            examined: HashMap::new(),
            cautions: Vec::new(),
            gaps: Vec::new(),
        })
    }

    /// Copies a stream of SQL to `out`, which is at `path` for messages. Returns its length.
    pub(super) fn copy_schema(
        &mut self,
        meta: &StreamMeta,
        content: &mut dyn Content,
        out: &mut dyn Write,
        path: &Path,
    ) -> Result<u64, TargetError> {
        let (mut is_first, mut copied) = (meta.kind == StreamKind::Before, 0);
        let mut before = Vec::new();
        loop {
            let sql = content
                .fill_buf()
                .map_err(TargetError::unreadable(&meta.name))?;
            if sql.is_empty() {
                self.find_generated(&before);
                return Ok(copied);
            }
            if meta.kind == StreamKind::Before && before.len() <= SCHEMA_SIZE_MAX {
                before.extend_from_slice(sql);
            }
            if std::mem::take(&mut is_first) {
                self.syntax = self.syntax.for_schema(sql);
            }
            out.write_all(sql).map_err(TargetError::unwritable(path))?;
            let len = sql.len();
            content.consume(len);
            copied += len as u64;
        }
    }

    fn find_generated(&mut self, before: &[u8]) {
        if before.is_empty() {
            return;
        }
        match GeneratedColumns::read(&self.meta, before) {
            Some(generated) => self.generated = generated,
            None => self.gaps.push(format!(
                "cannot read the schema of {}, so its files may lack generated columns",
                self.meta.name
            )),
        }
    }

    fn note_generated(&mut self, table: &str, columns: &[GeneratedColumn]) {
        self.cautions
            .extend(GeneratedColumn::remark(table, columns));
        if let Some(workbook) = &mut self.workbook {
            workbook.note_generated(table, columns);
        }
    }

    /// Writes all rows of a table to `out`, which is at `path` for messages. A workbook needs the same `out` each time.
    ///
    /// Also returns the fields, unless [`TableSource::needs_again`]. They describe the values only for an [`Output::File`].
    pub(super) fn write_rows(
        &mut self,
        stored: &StreamMeta,
        content: &mut dyn Content,
        output: (&mut dyn Write, Output),
        path: &Path,
    ) -> Result<(StreamReport, Option<Described>), TargetError> {
        let mut formulas = self.generated.formulas(stored);
        let mut table = stored.clone();
        let mut left_out = Vec::new();
        if let Some(formulas) = &formulas {
            table.columns.clone_from(&formulas.table.columns);
            left_out.clone_from(&formulas.left_out);
        }

        let mut rows = StoredRows {
            table: stored,
            syntax: self.syntax,
            skip_damaged: self.skip_damaged,
            formulas: formulas.as_mut(),
            content,
            path,
        };
        let (report, typed) = self.write_table(&table, &left_out, &mut rows, output)?;
        let Some((fields, forms)) = typed else {
            return Ok((report, None));
        };

        self.note_generated(&table.name, &left_out);
        let lacking = formulas.iter().flat_map(Formulas::lacking);
        self.gaps.extend(lacking.map(|column| {
            format!(
                "only the database can compute {}.{column}, so the file lacks its values",
                table.name
            )
        }));
        Ok((
            report,
            Some(Described {
                table,
                left_out,
                fields,
                forms,
            }),
        ))
    }

    fn write_table(
        &mut self,
        table: &StreamMeta,
        generated: &[GeneratedColumn],
        stored: &mut StoredRows<'_>,
        (out, output): (&mut dyn Write, Output),
    ) -> Result<(StreamReport, Option<Typed>), TargetError> {
        let path = stored.path;
        let examined = self.examined.remove(&table.name);
        let is_examined = examined.is_some();
        let connector = registry::of(&self.meta.engine)?;
        let mut fields = examined.unwrap_or_else(|| Field::all(connector, table));
        let is_predictable = output == Output::File && fields.iter().all(Field::is_predictable);
        let is_final = self.format != TableFormat::Parquet || is_examined || is_predictable;
        let mut recorder =
            Recorder::new(&fields, self.format).filter(|_| is_final && output == Output::File);
        let mut copy = |writer: &mut dyn RowWriter| match &mut recorder {
            Some(recorder) => stored.copy_to(&mut recorder.before(writer)),
            None => stored.copy_to(writer),
        };
        let forms =
            |recorder: Option<Recorder>| recorder.map_or_else(Forms::new, |all| all.finish(table));
        if self.format != TableFormat::Parquet {
            let report = match &mut self.workbook {
                Some(workbook) => {
                    let sheets = sheets(workbook, table, self.has_types, self.syntax, out);
                    copy(&mut sheets.map_err(TargetError::unwritable(path))?)?
                }
                None => {
                    let mut rows = TextRows::new(table, self.format, out, &mut self.formulas);
                    match output {
                        Output::File => copy(&mut Examiner::new(&mut fields, rows).for_text())?,
                        Output::Stream => copy(&mut rows)?,
                    }
                }
            };
            return Ok((report, Some((fields, forms(recorder)))));
        }
        let (report, is_written) = if is_final {
            let rows = ParquetRows::new(table, generated, &mut fields, out);
            let mut rows = rows.map_err(TargetError::unwritable(path))?;
            (copy(&mut rows)?, rows.is_exact())
        } else {
            (copy(&mut Examiner::new(&mut fields, NoRows))?, false)
        };
        if is_written {
            self.cautions.extend(parquet::caution(table, &fields));
            return Ok((report, Some((fields, forms(recorder)))));
        }
        if is_examined {
            return Err(TargetError::hostile(
                &table.name,
                "a value does not fit its column",
            ));
        }
        self.examined.insert(table.name.clone(), fields);
        Ok((report, None))
    }

    /// Returns true if a table has been examined, and is still to be written.
    pub(super) fn needs_again(&self, table: &StreamMeta) -> bool {
        table.kind == StreamKind::Table && self.examined.contains_key(&table.name)
    }

    /// Completes the workbook in `out`, if that is the format. Returns the remarks about all tables.
    pub(super) fn finish(
        &mut self,
        out: &mut dyn Write,
        path: &Path,
    ) -> Result<Conclusion, TargetError> {
        if let Some(table) = self.examined.keys().next() {
            return Err(TargetError::Unsuitable(format!(
                "cannot write table {table} as Parquet: it must be read twice"
            )));
        }
        let mut cautions = match self.workbook.take() {
            Some(workbook) => workbook
                .finish(out)
                .map_err(TargetError::unwritable(path))?,
            None => formula::warning(&self.formulas).into_iter().collect(),
        };
        cautions.append(&mut self.cautions);
        Ok(Conclusion {
            cautions,
            gaps: std::mem::take(&mut self.gaps),
            ..Conclusion::default()
        })
    }
}

fn sheets<'a>(
    workbook: &'a mut Workbook,
    table: &'a StreamMeta,
    has_types: bool,
    syntax: RowSyntax,
    out: &'a mut dyn Write,
) -> io::Result<impl RowWriter + 'a> {
    let columns = table.row_columns().map(|column| match has_types {
        true if syntax.features().is_strict => Column::declared(&column.name, &column.native_type),
        true => Column::loose(&column.name, &column.native_type),
        false => Column::untyped(&column.name),
    });
    Sheets::new(workbook, &table.name, columns.collect(), out)
}

/// Target that writes the rows of a single table to a [`Write`], such as standard output.
///
/// Import exactly one table with it, or any number as a workbook. It needs the `before` stream of the source too, and
/// ignores all other streams.
#[derive(Debug)]
pub struct TableTarget<W> {
    out: W,
    /// Name of `out` in messages.
    name: PathBuf,
    format: TableFormat,
    source: Option<TableSource>,
}

impl<W: Write> TableTarget<W> {
    /// Creates a target. `name` names `out` in messages.
    pub fn new(out: W, name: &str, format: TableFormat) -> Self {
        Self {
            out,
            name: name.into(),
            format,
            source: None,
        }
    }
}

impl<W: Write> Target for TableTarget<W> {
    fn check(&mut self, source: &SourceMeta, options: ImportOptions) -> Result<(), TargetError> {
        TableSource::new(source, self.format, options).map(drop)
    }

    fn deletion(
        &mut self,
        _: &[&Stream],
        _: ImportOptions,
    ) -> Result<Option<Deletion>, TargetError> {
        Ok(None)
    }

    fn begin(&mut self, source: &SourceMeta, options: ImportOptions) -> Result<(), TargetError> {
        self.source = Some(TableSource::new(source, self.format, options)?);
        Ok(())
    }

    fn stream(
        &mut self,
        meta: &StreamMeta,
        content: &mut dyn Content,
    ) -> Result<StreamReport, TargetError> {
        let source = self.source.as_mut();
        let source =
            source.ok_or_else(|| TargetError::Unsuitable("the import has not begun".to_owned()))?;
        if meta.kind == StreamKind::Table {
            let written =
                source.write_rows(meta, content, (&mut self.out, Output::Stream), &self.name);
            return Ok(written?.0);
        }
        source.copy_schema(meta, content, &mut io::sink(), &self.name)?;
        Ok(StreamReport::default())
    }

    fn needs_again(&self, table: &StreamMeta) -> bool {
        self.source
            .as_ref()
            .is_some_and(|source| source.needs_again(table))
    }

    fn finish(&mut self) -> Result<Conclusion, TargetError> {
        match &mut self.source {
            Some(source) => source.finish(&mut self.out, &self.name),
            None => Ok(Conclusion::default()),
        }
    }

    fn commit(mut self: Box<Self>) -> Result<(), TargetError> {
        self.out
            .flush()
            .map_err(TargetError::unwritable(&self.name))
    }
}
