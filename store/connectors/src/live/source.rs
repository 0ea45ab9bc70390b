//! Reads only those rows of a source that an update needs.

use std::{collections::HashMap, ops::ControlFlow};

use protocol::manifest::{self, StreamKind, StreamMeta};
use snapshot::{progress::Progress, source::SourceError};
use tables::{
    convert::{Blueprint, Column, Table},
    database::{Database, Description, LineVisitor, Scan},
    rows::RowCodec,
    sql::{Cursor, Element, span},
};

use super::{
    Delivery,
    delta::{Delta, Version},
    extents::{self, Stored},
    lookup::Lookup,
    shape::plain_indexes,
    state::digest,
    target::Target,
};
use crate::database::StoredDatabase;

/// Database that shows only the rows that [`Source::show`] has chosen, and at first all.
pub(super) struct Source<'a> {
    database: StoredDatabase<'a>,
    /// The target has the same engine.
    pub(super) is_native: bool,
    /// Streams in the order of [`Description::tables`].
    streams: Vec<Stream<'a>>,
    delivery: Delivery<'a>,
    progress: Progress,
    positions: HashMap<String, usize>,
}

struct Stream<'a> {
    stored: &'a manifest::Stream,
    /// Digest of the columns, and of the rows after all erasures.
    digest: String,
    rows: u64,
    delta: Delta,
    shown: Rows,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Rows {
    None,
    Removed,
    Added,
    /// The added rows, and some of the unchanged ones.
    Sample,
    All,
}

impl<'a> Source<'a> {
    pub(super) fn open(
        delivery: Delivery<'a>,
        index: usize,
        target: &Target,
        progress: &Progress,
    ) -> Result<Self, SourceError> {
        let Delivery { blocks, snapshot } = delivery;
        let database = StoredDatabase::open(blocks, snapshot, index, progress)?;
        let Description {
            source,
            syntax,
            tables,
            ..
        } = database.description();
        let is_own =
            |meta: &StreamMeta| meta.source as usize == index && meta.kind == StreamKind::Table;
        let streams = snapshot
            .manifest
            .streams
            .iter()
            .filter(|stream| is_own(&stream.meta));
        let streams = streams.map(|stream| {
            let StreamMeta {
                columns,
                content,
                rows,
                ..
            } = &*snapshot.restored_meta(stream);
            Stream {
                stored: stream,
                digest: digest(&format!("{syntax:?} {columns:?} {content:?} {rows:?}")),
                rows: rows.unwrap_or_default(),
                delta: Delta::default(),
                shown: Rows::All,
            }
        });
        Ok(Self {
            is_native: source.engine == target.connector.about().engine,
            streams: streams.collect(),
            positions: tables
                .iter()
                .map(|table| table.name.clone())
                .zip(0..)
                .collect(),
            database,
            delivery,
            progress: progress.uncounted(),
        })
    }

    pub(super) fn name(&self) -> &str {
        &self.description().source.name
    }

    /// Returns a column as the source declares it. Not each manifest lists the generated ones.
    pub(super) fn declaration(&self, table: &Table, column: &Column) -> Option<manifest::Column> {
        let Description { tables, syntax, .. } = self.description();
        let mut listed = tables[table.parts.first()?.table].columns.iter();
        if let Some(found) = listed.find(|other| other.name == column.name) {
            return Some(found.clone());
        }
        let sql = &column.generated.as_ref()?.sql;
        let tokens = syntax.significant(sql);
        let mut cursor = Cursor(&tokens);
        cursor.find("ADD");
        let element = Element::parse(syntax.features().grammar, cursor.0)?;
        Some(manifest::Column {
            native_type: sql[span(element.declared_type())].to_owned(),
            ..manifest::Column::default()
        })
    }

    pub(super) fn show(&mut self, table: &Table, rows: Rows) {
        for part in &table.parts {
            self.streams[part.table].shown = rows;
        }
    }

    /// Returns for each table a digest of all that decides its shape, other than values.
    pub(super) fn declaration_digests(&self, schema: &Blueprint) -> Vec<String> {
        let mut texts = Vec::from_iter(
            schema
                .tables
                .iter()
                .map(|table| self.describe(schema, table)),
        );
        for pair @ [_, (parent, _)] in schema.referring_columns() {
            let [own, other] =
                pair.map(|(table, column)| &schema.tables[table].columns[column].kind);
            // A reference of another type can widen the key.
            texts[parent].extend((own != other).then(|| format!("{own:?}")));
        }
        texts.iter().map(|text| digest(text)).collect()
    }

    fn describe(&self, schema: &Blueprint, table: &Table) -> String {
        let mut parts = vec![format!("{:?}", self.description().syntax)];
        for column in &table.columns {
            let formula = column.generated.as_ref().map(|formula| &formula.expression);
            let rules = [column.required, column.ignores_case, column.ignores_padding];
            parts.push(format!(
                "{:?} {:?} {rules:?} {formula:?}",
                column.name, column.kind
            ));
        }
        for part in &table.parts {
            parts.push(format!(
                "{:?}",
                self.description().tables[part.table].columns
            ));
        }
        for key in &table.foreign {
            parts.push(format!(
                "{:?} {:?} {:?}",
                key.columns, schema.tables[key.table].name, key.references
            ));
        }
        let keys = Vec::from_iter(table.keys().map(|key| &key.columns));
        let indexes = Vec::from_iter(plain_indexes(table));
        format!("{parts:?} {} {keys:?} {indexes:?}", table.primary.is_some())
    }

    pub(super) fn rows_digest(&self, streams: impl IntoIterator<Item = usize>) -> String {
        digest(&String::from_iter(
            streams.into_iter().map(|at| &*self.streams[at].digest),
        ))
    }

    /// Finds the added and the removed rows of a table, and subtracts their size from `memory`. Returns false if they do not
    /// fit, or if the rows of `old` are not those that the target has `held`.
    pub(super) fn diff(
        &mut self,
        table: &Table,
        old: &mut Source<'_>,
        mut held: Lookup<'_>,
        memory: &mut usize,
    ) -> Result<bool, SourceError> {
        let names = table
            .parts
            .iter()
            .map(|part| &self.description().tables[part.table].name);
        let earlier: Option<Vec<_>> = names.map(|name| old.positions.get(name).copied()).collect();
        let Some(earlier) =
            earlier.filter(|all| old.rows_digest(all.iter().copied()) == held.record.digests.rows)
        else {
            return Ok(false);
        };
        for (part, earlier) in table.parts.iter().zip(earlier) {
            if self.streams[part.table].digest == old.streams[earlier].digest {
                continue;
            }
            let Description { syntax, tables, .. } = self.description();
            let guess = |lines: &[&[u8]], size: u64| {
                let codec = self
                    .is_native
                    .then(|| RowCodec::new(*syntax, &tables[part.table]))?;
                held.same_keys(&codec, lines, size)
            };
            let mut delta =
                extents::find(old.stored(earlier), self.stored(part.table), *memory, guess);
            let stream = &mut self.streams[part.table];
            let before = Version {
                database: &mut old.database,
                table: earlier,
            };
            let after = Version {
                database: &mut self.database,
                table: part.table,
            };
            if delta.is_none() {
                delta = Delta::find(before, after, stream.rows, *memory)?;
            }
            let Some(delta) = delta else {
                return Ok(false);
            };
            *memory -= delta.size();
            stream.delta = delta;
        }
        Ok(true)
    }

    fn stored(&self, table: usize) -> Stored<'_> {
        Stored {
            delivery: self.delivery,
            stream: self.streams[table].stored,
            progress: &self.progress,
        }
    }
}

impl Database for Source<'_> {
    fn description(&self) -> &Description {
        self.database.description()
    }

    fn read_rows(
        &mut self,
        scan: Scan<'_>,
        visit: &mut LineVisitor<'_>,
    ) -> Result<(), SourceError> {
        let Stream { delta, shown, .. } = &self.streams[scan.table];
        let _: ControlFlow<()> = match shown {
            Rows::None => return Ok(()),
            Rows::Removed => delta.removed.lines().try_for_each(visit),
            Rows::Added => delta.added.lines().try_for_each(visit),
            Rows::Sample => delta
                .added
                .lines()
                .chain(delta.sample.lines())
                .try_for_each(visit),
            Rows::All => return self.database.read_rows(scan, visit),
        };
        Ok(())
    }
}
