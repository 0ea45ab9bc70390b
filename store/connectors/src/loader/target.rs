//! Target that passes the rows of its streams to a session.

use std::{collections::HashMap, sync::Arc};

use protocol::manifest::{SourceMeta, Stream, StreamKind, StreamMeta};
use snapshot::target::{
    Conclusion, Content, Deletion, ImportOptions, StreamReport, Target, TargetError,
};

use super::{Load, compare::Readback, pairing::TablePair, rows::RowConverter};
use crate::{
    conversion::rows::pipe,
    load::{
        catalog::Table,
        order::parents_first,
        session::{Mode, Session},
    },
};

pub(super) struct Loader {
    tables: Vec<FilledTable>,
    /// Index in `tables` and index of the part, by the source and the name of a stream.
    places: HashMap<(u32, String), (usize, usize)>,
    /// `None` until the import begins, and if no table gets rows.
    session: Option<Box<dyn Session>>,
}

struct FilledTable {
    load: Arc<Load>,
    /// Index among the pairs of the load.
    index: usize,
    readback: Readback,
}

impl Loader {
    pub(super) fn new(group: Vec<(u32, Arc<Load>)>) -> Self {
        let mut tables = Vec::new();
        let mut places = HashMap::new();
        for (source, load) in group {
            for (index, pair) in load.pairs.iter().enumerate() {
                for (at, part) in load.schema.tables[pair.source].parts.iter().enumerate() {
                    let name = load.description.tables[part.table].name.clone();
                    places.insert((source, name), (tables.len(), at));
                }
                tables.push(FilledTable {
                    load: load.clone(),
                    index,
                    readback: Readback::new(pair),
                });
            }
        }
        Self {
            tables,
            places,
            session: None,
        }
    }

    fn place_of(&self, meta: &StreamMeta) -> Option<(usize, usize)> {
        let found = self.places.get(&(meta.source, meta.name.clone()));
        found.copied().filter(|_| meta.kind == StreamKind::Table)
    }

    fn targets(&self) -> Vec<&Table> {
        self.tables
            .iter()
            .map(|table| &table.pair().target)
            .collect()
    }
}

impl FilledTable {
    fn pair(&self) -> &TablePair {
        &self.load.pairs[self.index]
    }

    /// Advances the counters, and fails if the server has changed values without permission. Returns warnings.
    fn finish(&self, session: &mut dyn Session) -> Result<Vec<String>, TargetError> {
        let pair = self.pair();
        let table = &self.load.schema.tables[pair.source];
        for column in &pair.columns {
            if let Some(identity) = &table.columns[column.source].identity {
                session.advance(&pair.target, column.target, identity.next);
            }
        }
        let mut warnings = Vec::new();
        let mut refused = Vec::new();
        for column in self.readback.changed(&self.load, session, pair)? {
            let name = format!(
                "{}.{} ({})",
                table.source_name,
                table.columns[column.source].name,
                pair.accepts(column).sql
            );
            if column.may_change {
                warnings.push(format!(
                    "the server has changed values of {name}, or their spelling"
                ));
            } else {
                refused.push(name);
            }
        }
        if refused.is_empty() {
            return Ok(warnings);
        }
        Err(refusal(
            &pair.target,
            format!(
                "the server would change values of {}, or their spelling",
                refused.join(", ")
            ),
            "give the column the type that it has in the source, or name it with `--allow-loss`",
        ))
    }
}

impl Target for Loader {
    /// Does nothing, because the plan has checked the target.
    fn check(&mut self, _: &SourceMeta, _: ImportOptions) -> Result<(), TargetError> {
        Ok(())
    }

    /// Returns nothing, because [`Load::tables`] has the rows that are replaced.
    fn deletion(
        &mut self,
        _: &[&Stream],
        _: ImportOptions,
    ) -> Result<Option<Deletion>, TargetError> {
        Ok(None)
    }

    fn begin(&mut self, _: &SourceMeta, _: ImportOptions) -> Result<(), TargetError> {
        const AGAIN: &str = "stop the application, and run the import again";
        let Some(first) = self.tables.first() else {
            return Ok(());
        };
        let mut session = first.load.address.open(Mode::Load)?;
        let catalog = session.catalog()?;
        let present: HashMap<_, _> = catalog
            .tables
            .iter()
            .map(|table| (&table.name, table))
            .collect();
        for pair in self.tables.iter().map(FilledTable::pair) {
            let planned = &pair.target;
            if !present
                .get(&planned.name)
                .is_some_and(|table| pair.has_columns_of(table))
            {
                return Err(refusal(
                    planned,
                    "its columns have changed since the import was planned".into(),
                    AGAIN,
                ));
            }
        }
        session.prepare(&self.targets())?;
        let mut filled = Vec::new();
        for pair in self.tables.iter().map(FilledTable::pair) {
            let rows = session.count(&pair.target)?;
            // The user has not agreed to delete further rows.
            if rows > pair.old_rows {
                return Err(refusal(
                    &pair.target,
                    "it has gained rows since the import was planned".into(),
                    AGAIN,
                ));
            }
            filled.extend((rows > 0).then_some(&pair.target));
        }
        if !filled.is_empty() {
            session.clear(&filled)?;
        }
        self.session = Some(session);
        Ok(())
    }

    fn arrange(&mut self, streams: &mut [&Stream]) -> Result<(), TargetError> {
        let targets = self.targets();
        let indexes: HashMap<_, usize> = targets.iter().map(|table| &table.name).zip(0..).collect();
        let parents = Vec::from_iter(targets.iter().map(|table| {
            Vec::from_iter(
                table
                    .foreign
                    .iter()
                    .filter_map(|key| indexes.get(&key.parent).copied()),
            )
        }));
        let ranks: HashMap<usize, usize> = parents_first(&parents).into_iter().zip(0..).collect();
        streams.sort_by_cached_key(|stream| {
            self.place_of(&stream.meta).map(|(table, _)| ranks[&table])
        });
        Ok(())
    }

    fn stream(
        &mut self,
        meta: &StreamMeta,
        content: &mut dyn Content,
    ) -> Result<StreamReport, TargetError> {
        let report = |rows| StreamReport {
            rows,
            ..StreamReport::default()
        };
        let Some((table, part)) = self.place_of(meta) else {
            return Ok(report(meta.rows.unwrap_or_default()));
        };
        // A server can refuse even no rows, if a further column has no default.
        if meta.bytes <= u64::from(meta.head) + u64::from(meta.tail) {
            return Ok(report(0));
        }
        let session = self.session.as_mut().expect("the import has begun");
        let FilledTable {
            load,
            index,
            readback,
        } = &mut self.tables[table];
        let pair = &load.pairs[*index];
        let part = &load.schema.tables[pair.source].parts[part];
        let columns = Vec::from_iter(pair.columns.iter().map(|column| column.target));
        let mut converter = RowConverter::new(
            load,
            pair,
            part,
            session.encoder(&pair.target, &columns),
            readback,
        );
        let inserted = pipe(
            meta,
            content,
            |line, out| converter.convert_line(line, out),
            |batches| {
                session.insert(&pair.target, &columns, &mut || {
                    batches
                        .next_part()
                        .map_err(TargetError::unreadable(&meta.name))
                })
            },
        )?;
        if inserted != converter.rows {
            let cause = format!("it has taken {inserted} of {} rows", converter.rows);
            return Err(refusal(
                &pair.target,
                cause,
                "drop the triggers and rules that skip rows for the time of the import",
            ));
        }
        Ok(report(inserted))
    }

    fn finish(&mut self) -> Result<Conclusion, TargetError> {
        let mut conclusion = Conclusion::default();
        let Some(session) = &mut self.session else {
            return Ok(conclusion);
        };
        for table in &self.tables {
            conclusion.warnings.extend(table.finish(&mut **session)?);
        }
        // Only plain files share a target, and they have no sequences.
        for (name, next) in &self.tables[0].load.sequences {
            session.advance_sequence(name, *next);
        }
        let remarks = session.finish()?;
        conclusion.warnings.extend(remarks.warnings);
        self.tables[0]
            .load
            .cautions
            .get_or_init(|| remarks.cautions);
        Ok(conclusion)
    }

    fn commit(self: Box<Self>) -> Result<(), TargetError> {
        self.session.map_or(Ok(()), Session::commit)
    }
}

fn refusal(table: &Table, cause: String, remedy: &str) -> TargetError {
    TargetError::Database {
        what: format!("cannot load rows into table {}", table.name),
        hint: Some(format!("{remedy}; the target is unchanged")),
        cause: cause.into(),
    }
}
