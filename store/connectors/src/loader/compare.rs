//! Reads loaded rows back, and compares them with the values that were sent.

use std::hash::{BuildHasher, RandomState};

use protocol::{content::ContentKey, migration::Content};
use snapshot::target::TargetError;
use tables::{
    database::Database,
    values::{TypeKind, Value},
};

use super::{
    Load, LoadError,
    pairing::{ColumnPair, TablePair},
};
use crate::{
    conversion::compare::ValueHash,
    load::{
        catalog::Accepts,
        fit::{Fitter, Origin, canonical, is_opaque},
        session::{Mode, Session},
    },
};

/// Content of a table on both sides, in the columns that both have.
#[derive(Clone, Debug)]
pub struct Compared {
    /// Name in the snapshot.
    pub table: String,
    /// Name in the target.
    pub name: String,
    /// Indexes of its streams among the tables of the source.
    pub streams: Vec<usize>,
    /// Values of the source in the types of the target, after the losses that were allowed.
    pub source: Content,
    pub target: Content,
}

/// Sums of the hashes of the values that only the server can check, for each column of a pair.
pub(super) struct Readback {
    hasher: RandomState,
    sums: Vec<Option<(Accepts, u64)>>,
    buffer: Vec<u8>,
}

impl Load {
    /// Hashes the rows of each loaded table, in the source and in the target.
    pub fn compare(
        &self,
        database: &mut dyn Database,
        key: &ContentKey,
    ) -> Result<Vec<Compared>, LoadError> {
        let mut session = self.address.open(Mode::Inspect)?;
        let mut compared = Vec::new();
        let mut buffer = Vec::new();
        for pair in &self.pairs {
            let columns = Vec::from_iter(&pair.columns);
            let mut add = |sum: &mut ValueHash<'_>, at: usize, value: Value<'_>| {
                let accepts = pair.accepts(columns[at]);
                sum.add(canonical(accepts, value, &mut buffer));
                if at + 1 == columns.len() {
                    sum.end_row();
                }
            };
            let mut source = ValueHash::new(key);
            self.scan_fitted(database, pair, &columns, |_, at, fitted| {
                add(&mut source, at, fitted.value)
            })?;
            let mut target = ValueHash::new(key);
            self.read_stored(&mut *session, pair, &columns, |at, value| {
                add(&mut target, at, value)
            })?;
            let table = &self.schema.tables[pair.source];
            compared.push(Compared {
                table: table.source_name.clone(),
                name: pair.target.name.to_string(),
                streams: table.parts.iter().map(|part| part.table).collect(),
                source: source.finish(),
                target: target.finish(),
            });
        }
        Ok(compared)
    }

    /// Passes each value of some columns of the target to `visit`, in the spelling in which it would be sent.
    fn read_stored(
        &self,
        session: &mut dyn Session,
        pair: &TablePair,
        columns: &[&ColumnPair],
        mut visit: impl FnMut(usize, Value<'_>),
    ) -> Result<(), TargetError> {
        let mut fitters = Vec::from_iter(columns.iter().map(|column| {
            let accepts = pair.accepts(column);
            let origin = Origin {
                is_verbatim: column.origin.is_verbatim,
                ..Origin::of_stored(accepts)
            };
            Fitter::new(origin, accepts, self.conventions)
        }));
        let mut table = pair.target.clone();
        for column in &mut table.columns {
            // Such a column can have other integers than 0 and 1.
            if column.accepts.kind == TypeKind::Boolean && column.accepts.range.is_some() {
                column.accepts.kind = TypeKind::BIGINT;
            }
        }
        let positions = Vec::from_iter(columns.iter().map(|column| column.target));
        session.read(&table, &positions, &mut |values| {
            for (at, (value, fitter)) in values.iter().zip(&mut fitters).enumerate() {
                let fitted = fitter.fit(*value);
                // A float with a scale stands for its rounded digits. No other replacement may hide a difference.
                let is_same = fitted.loss.is_none()
                    || matches!((value, fitted.value), (Value::Float(_), Value::Float(_)));
                visit(at, if is_same { fitted.value } else { *value });
            }
            Ok(())
        })
    }
}

impl Readback {
    pub(super) fn new(pair: &TablePair) -> Self {
        let accepted = pair.columns.iter().map(|column| pair.accepts(column));
        Self {
            hasher: RandomState::new(),
            sums: accepted
                .map(|accepts| is_opaque(accepts).then(|| (accepts.clone(), 0)))
                .collect(),
            buffer: Vec::new(),
        }
    }

    /// Notes a value of the column with this index in its pair.
    #[inline]
    pub(super) fn add(&mut self, column: usize, value: Value<'_>) {
        if let Some((accepts, sum)) = &mut self.sums[column] {
            let text = canonical(accepts, value, &mut self.buffer).as_str();
            *sum = sum.wrapping_add(self.hasher.hash_one(text));
        }
    }

    /// Returns the columns in which the table has other texts than those that were noted.
    pub(super) fn changed<'a>(
        &self,
        load: &Load,
        session: &mut dyn Session,
        pair: &'a TablePair,
    ) -> Result<Vec<&'a ColumnPair>, TargetError> {
        let indexes = Vec::from_iter((0..self.sums.len()).filter(|at| self.sums[*at].is_some()));
        if indexes.is_empty() {
            return Ok(Vec::new());
        }
        let columns = Vec::from_iter(indexes.iter().map(|at| &pair.columns[*at]));
        let mut stored = Self {
            hasher: self.hasher.clone(),
            ..Self::new(pair)
        };
        load.read_stored(session, pair, &columns, |at, value| {
            stored.add(indexes[at], value)
        })?;
        let changed = indexes
            .into_iter()
            .filter(|at| self.sums[*at] != stored.sums[*at]);
        Ok(changed.map(|at| &pair.columns[at]).collect())
    }
}
