//! Target that takes the streams of one engine, and passes those of another to the target of that engine.

use std::{
    collections::HashMap,
    io::{self, BufRead, Read},
    ops::Range,
    path::PathBuf,
    sync::Arc,
};

use protocol::manifest::{SourceMeta, Stream, StreamKind, StreamMeta, TableKeys};
use snapshot::target::{
    Conclusion, Content, Deletion, Existing, ImportOptions, StreamReport, Target, TargetError,
};
use tables::rows::{RowSyntax, TableDescription};

use super::{Conversion, rows::LineConverter};

pub(super) struct Adapter {
    /// The source as the target sees it.
    source: SourceMeta,
    inner: Box<dyn Target>,
    syntax: RowSyntax,
    before: Generated,
    /// A stream for each table of the schema. Its content is only the head and the tail.
    tables: Vec<Generated>,
    /// Streams that follow the rows.
    after: Vec<Generated>,
    /// Places of the streams with rows, by the index of their source and their name.
    parts: HashMap<(u32, String), Place>,
    /// Remarks of the target about the generated streams.
    conclusion: Conclusion,
}

#[derive(Clone)]
struct Place {
    conversion: Arc<Conversion>,
    /// Index in the schema of the conversion.
    table: usize,
    part: usize,
    /// Index in [`Adapter::tables`].
    frame: usize,
}

/// Stream that a conversion has in memory.
struct Generated {
    stream: Stream,
    content: Vec<u8>,
}

impl Adapter {
    /// Takes at least one conversion. The first has the SQL of all.
    pub(super) fn new(
        group: Vec<(u32, Arc<Conversion>)>,
        inner: Box<dyn Target>,
    ) -> Result<Self, TargetError> {
        let conversion = &group[0].1;
        let (written, name) = (&conversion.written, &conversion.description.source.name);
        let syntax = (conversion.target.syntax()).expect("an engine with a converter has tables");
        let script = |kind, sql: &str| {
            let name = syntax.script_name(kind, name).unwrap_or_default();
            Generated::new(kind, name, sql.into())
        };
        let internal =
            (written.internal.iter()).map(|(table, lines)| Generated::table(syntax, table, lines));
        let after = internal.chain([Ok(script(StreamKind::After, &written.after))]);
        let (mut tables, mut parts) = (Vec::new(), HashMap::new());
        for (source, member) in &group {
            for (table, written) in member.written.tables.iter().enumerate() {
                for (part, stream) in member.schema.tables[table].parts.iter().enumerate() {
                    let name = member.description.tables[stream.table].name.clone();
                    let place = Place {
                        conversion: member.clone(),
                        table,
                        part,
                        frame: tables.len(),
                    };
                    parts.insert((*source, name), place);
                }
                tables.push(Generated::table(syntax, &written.description, &[])?);
            }
        }
        Ok(Self {
            inner,
            syntax,
            before: script(StreamKind::Before, &written.before),
            tables,
            after: after.collect::<Result<_, _>>()?,
            parts,
            conclusion: Conclusion::default(),
            source: conversion.source_meta(),
        })
    }

    fn place_of(&self, meta: &StreamMeta) -> Option<&Place> {
        let found = self.parts.get(&(meta.source, meta.name.clone()));
        found.filter(|_| meta.kind == StreamKind::Table)
    }

    /// Returns the streams of the target for those of the source.
    fn streams(&self, source: &[&Stream]) -> Vec<Stream> {
        let mut tables = Vec::from_iter(self.tables.iter().map(|table| table.stream.clone()));
        for Stream { meta, .. } in source.iter().copied() {
            if let Some(place) = self.place_of(meta) {
                let rows = tables[place.frame].meta.rows.get_or_insert(0);
                *rows = rows.saturating_add(meta.rows.unwrap_or_default());
            }
        }
        tables.insert(0, self.before.stream.clone());
        tables.extend(self.after.iter().map(|after| after.stream.clone()));
        tables
    }
}

/// Returns the options of the target, whose schema has only the selected tables.
fn whole(options: ImportOptions) -> ImportOptions {
    ImportOptions {
        partial: false,
        has_selected_streams: options.keeps_other_tables(),
        ..options
    }
}

impl Target for Adapter {
    fn protect_files(&mut self, files: &[PathBuf]) {
        self.inner.protect_files(files);
    }

    fn check(&mut self, _: &SourceMeta, options: ImportOptions) -> Result<(), TargetError> {
        self.inner.check(&self.source, whole(options))?;
        for Generated { stream, content } in [&self.before]
            .into_iter()
            .chain(&self.tables)
            .chain(&self.after)
        {
            if stream.meta.kind == StreamKind::Table {
                self.inner.check_table(&stream.meta)?;
            } else if options.existing == Existing::Merge {
                self.inner
                    .check_schema(&stream.meta, &mut InMemory(content))?;
            }
        }
        Ok(())
    }

    fn deletion(
        &mut self,
        streams: &[&Stream],
        options: ImportOptions,
    ) -> Result<Option<Deletion>, TargetError> {
        let own = self.streams(streams);
        self.inner.deletion(&Vec::from_iter(&own), whole(options))
    }

    fn begin(&mut self, _: &SourceMeta, options: ImportOptions) -> Result<(), TargetError> {
        self.inner.begin(&self.source, whole(options))
    }

    /// Also creates the tables, because a plain file has no stream before its rows.
    fn arrange(&mut self, streams: &mut [&Stream]) -> Result<(), TargetError> {
        let own = self.streams(streams);
        let mut arranged = Vec::from_iter(&own);
        self.inner.arrange(&mut arranged)?;
        let tables = arranged
            .iter()
            .filter(|stream| stream.meta.kind == StreamKind::Table);
        let ranks: HashMap<&str, usize> =
            tables.map(|stream| &*stream.meta.name).zip(0..).collect();
        streams.sort_by_cached_key(|stream| {
            let place = self.place_of(&stream.meta)?;
            ranks.get(&*self.tables[place.frame].stream.meta.name)
        });
        self.before.send(&mut *self.inner, &mut self.conclusion)
    }

    fn stream(
        &mut self,
        meta: &StreamMeta,
        content: &mut dyn Content,
    ) -> Result<StreamReport, TargetError> {
        let Some(place) = self.place_of(meta).cloned() else {
            return Ok(StreamReport {
                rows: meta.rows.unwrap_or_default(),
                ..StreamReport::default()
            });
        };
        let (conversion, frame) = (&*place.conversion, &self.tables[place.frame]);
        let tables = (
            &conversion.schema.tables[place.table],
            &conversion.written.tables[place.table],
        );
        let part = &tables.0.parts[place.part];
        let converter = LineConverter::new(conversion, self.syntax, tables, part);
        let own = StreamMeta {
            bytes: meta.bytes,
            rows: meta.rows,
            ..frame.stream.meta.clone()
        };
        let (head, tail) = frame.content.split_at(own.head as usize);
        converter.pipe(meta, content, (head.into(), tail.into()), |rows| {
            self.inner.stream(&own, rows)
        })
    }

    fn finish(&mut self) -> Result<Conclusion, TargetError> {
        for stream in &self.after {
            stream.send(&mut *self.inner, &mut self.conclusion)?;
        }
        let mut conclusion = self.inner.finish()?;
        conclusion.skipped.append(&mut self.conclusion.skipped);
        conclusion.warnings.append(&mut self.conclusion.warnings);
        Ok(conclusion)
    }

    fn commit(self: Box<Self>) -> Result<(), TargetError> {
        self.inner.commit()
    }
}

impl Generated {
    fn new(kind: StreamKind, name: String, content: Vec<u8>) -> Self {
        let meta = StreamMeta {
            source: 0,
            kind,
            name,
            head: 0,
            tail: 0,
            bytes: content.len() as u64,
            rows: None,
            columns: Vec::new(),
            keys: TableKeys::default(),
            content: String::new(),
        };
        let stream = Stream {
            file: String::new(),
            meta,
            lists: Vec::new(),
            index: Vec::new(),
        };
        Self { stream, content }
    }

    fn table(
        syntax: RowSyntax,
        table: &TableDescription,
        lines: &[Vec<u8>],
    ) -> Result<Self, TargetError> {
        let malformed = || TargetError::hostile(&table.name, "its names are malformed");
        let (head, tail) = (syntax.head_and_tail(table, &table.name)).ok_or_else(malformed)?;
        let content = [head.as_bytes(), &lines.concat(), &tail].concat();
        let mut generated = Self::new(StreamKind::Table, table.name.clone(), content);
        let meta = &mut generated.stream.meta;
        meta.head = head.len().try_into().map_err(|_| malformed())?;
        meta.tail = tail.len().try_into().map_err(|_| malformed())?;
        meta.rows = Some(lines.len() as u64);
        (meta.columns, meta.keys) = (table.columns.clone(), table.keys.clone());
        Ok(generated)
    }

    fn send(
        &self,
        target: &mut dyn Target,
        conclusion: &mut Conclusion,
    ) -> Result<(), TargetError> {
        let report = target.stream(&self.stream.meta, &mut InMemory(&self.content))?;
        conclusion.skipped.extend(report.skipped);
        conclusion.warnings.extend(report.notes);
        Ok(())
    }
}

struct InMemory<'a>(&'a [u8]);

impl Read for InMemory<'_> {
    fn read(&mut self, out: &mut [u8]) -> io::Result<usize> {
        self.0.read(out)
    }
}

impl BufRead for InMemory<'_> {
    fn fill_buf(&mut self) -> io::Result<&[u8]> {
        Ok(self.0)
    }

    fn consume(&mut self, len: usize) {
        self.0.consume(len);
    }
}

impl Content for InMemory<'_> {
    fn gaps(&self) -> &[Range<u64>] {
        &[]
    }
}
