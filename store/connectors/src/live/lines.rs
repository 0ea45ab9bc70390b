//! Converts rows on a second thread, while the target loads them.

use std::{mem, ops::Range, thread};

use crossbeam_channel::{Sender, bounded};
use snapshot::target::TargetError;
use tables::{
    convert::{Part, RowReader, Table, ValueWriter},
    database::{Database, Scan},
    rows::{MalformedRow, RowCodec, RowSyntax},
    values::{TypeKind, Value},
};

use super::{
    LiveError,
    delta::proceed,
    plan::Planned,
    source::{Rows, Source},
    target::Target,
};
use crate::load::{
    catalog::{self, TableName},
    session::BATCH_SIZE,
};

/// Inserts some rows of a planned table into the table `name`, and returns their number.
pub(super) fn load(
    target: &mut Target,
    source: &mut Source<'_>,
    planned: &Planned,
    rows: Rows,
    name: TableName,
) -> Result<u64, LiveError> {
    let stored = planned
        .shape
        .columns
        .iter()
        .filter(|column| column.generated.is_none());
    let columns = Vec::from_iter(stored.map(|column| catalog::Column {
        name: column.name.clone(),

        ..catalog::Column::default()
    }));
    let positions = Vec::from_iter(0..columns.len());
    let into = catalog::Table {
        name,
        columns,
        ..catalog::Table::default()
    };
    let Target { syntax, writer, .. } = *target;
    source.show(&planned.table, rows);
    let (sender, batches) = bounded(2);
    thread::scope(|scope| {
        let reader = scope.spawn(move || {
            let mut parts = planned.table.parts.iter();
            parts.try_for_each(|part| {
                Converter::new(source, &planned.table, part, syntax, writer).send(source, &sender)
            })
        });
        let inserted = target
            .session
            .insert(&into, &positions, &mut || Ok(batches.recv().ok()));
        drop(batches);
        reader.join().expect("converting does not panic")?;
        Ok(inserted?)
    })
}

/// Converter for the lines of one stream.
struct Converter<'a> {
    table: &'a Table,
    part: &'a Part,
    syntax: RowSyntax,
    separator: u8,
    writer: &'static dyn ValueWriter,
    /// `None` if the fields pass unchanged.
    reader: Option<RowReader>,
    codec: RowCodec,
    fields: Vec<Range<usize>>,
    replacement: String,
}

impl<'a> Converter<'a> {
    fn new(
        source: &Source<'_>,
        table: &'a Table,
        part: &'a Part,
        syntax: RowSyntax,
        writer: &'static dyn ValueWriter,
    ) -> Self {
        let description = source.description();
        let described = &description.tables[part.table];
        let kinds = table.stored().iter().map(|column| {
            if source.is_native {
                TypeKind::Mixed
            } else {
                column.kind.clone()
            }
        });
        let columns = Vec::from_iter(kinds.enumerate());
        let is_verbatim = source.is_native && syntax.features().is_strict;
        Self {
            table,
            part,
            syntax,
            separator: syntax.frame(described).separator,
            writer,
            reader: (!is_verbatim)
                .then(|| RowReader::for_table(description, table, part, &columns)),
            codec: RowCodec::new(description.syntax, described),
            fields: Vec::new(),
            replacement: String::new(),
        }
    }

    /// Sends all rows. If the receiver has gone, it reports the reason.
    fn send(mut self, source: &mut Source<'_>, sender: &Sender<Vec<u8>>) -> Result<(), LiveError> {
        let mut batch = Vec::new();
        let mut converted = Ok(());
        source.read_rows(Scan::all(self.part.table), &mut |line| {
            converted = self.convert(line, &mut batch);
            proceed(
                converted.is_ok()
                    && (batch.len() < BATCH_SIZE || sender.send(mem::take(&mut batch)).is_ok()),
            )
        })?;
        converted.map_err(|MalformedRow| {
            TargetError::hostile(&self.table.source_name, "a row is malformed")
        })?;
        if !batch.is_empty() {
            drop(sender.send(batch));
        }
        Ok(())
    }

    fn convert(&mut self, line: &[u8], out: &mut Vec<u8>) -> Result<(), MalformedRow> {
        if let Some(reader) = &mut self.reader {
            reader.read(line, |column, value| {
                // The plan has examined each new row, and the user has allowed its losses.
                let replaced = self.writer.replace(value, &mut self.replacement);
                let value = replaced.map_or(value, |(_, other)| other);
                self.syntax
                    .write(value, &self.table.columns[column].kind, out);
                out.push(self.separator);
            })?;
        } else {
            self.codec.split(line, &mut self.fields)?;
            for &position in &self.part.positions {
                out.extend_from_slice(&line[self.fields[position].clone()]);
                out.push(self.separator);
            }
        }
        if self.part.positions.is_empty() {
            self.syntax.write(Value::Null, &TypeKind::Mixed, out);
        } else {
            out.pop();
        }
        out.push(b'\n');
        Ok(())
    }
}
