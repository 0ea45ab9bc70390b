//! Form that a table gets in the target: the types of an import, a primary key, and plain indexes.
//!
//! The source has checked all other rules. In a copy they could only stop a delivery, or carry a change into other tables.

use std::collections::HashSet;

use tables::{
    convert::{Table, WrittenTable, layout::PlacedTable},
    expression::Expression,
    values::TypeKind,
};

use super::{
    source::Source,
    state::{Record, digest},
    target::Target,
};
use crate::load::dialect::Column;

/// Column of a table without stored columns, which some engines refuse.
const PLACEHOLDER: &str = "souverain_no_columns";
/// Maximum number of our indexes of a table, and of the columns of one. The tenant needs room for its own.
const INDEXES_MAX: usize = 32;
const INDEX_COLUMNS_MAX: usize = 16;
/// Number of characters up to which an index of any engine takes all values.
const SHORT_LEN: u64 = 600;

#[derive(Clone, Debug, Default)]
pub(super) struct Shape {
    /// Columns in the order of [`Table::columns`].
    pub(super) columns: Vec<Column>,
    pub(super) key: Vec<String>,
    pub(super) indexes: Vec<Vec<String>>,
}

/// Table of the source, with the parts that an import would give it.
pub(super) struct Draft<'a> {
    pub(super) table: &'a Table,
    pub(super) placed: &'a PlacedTable,
    pub(super) written: &'a WrittenTable,
    pub(super) record: Option<&'a Record>,
}

impl Shape {
    pub(super) fn new(target: &Target, source: &Source<'_>, draft: &Draft<'_>) -> Self {
        let table = draft.table;
        let columns = (0..table.columns.len()).filter_map(|at| draft.column(target, source, at));
        let mut shape = Self {
            columns: columns.collect(),
            ..Self::default()
        };
        let stored = table.stored().len();
        if stored == 0 {
            let sql = target.writer.native_type(&TypeKind::BIGINT);
            shape.columns.push(Column {
                name: PLACEHOLDER.to_owned(),
                sql,
                ..Column::default()
            });
        }
        let names = |positions: &[usize]| {
            let mut seen = HashSet::new();
            let positions = positions.iter().filter(|at| seen.insert(**at));
            let columns: Option<Vec<_>> = positions
                .map(|&at| shape.columns[..stored].get(at))
                .collect();
            let columns = columns.filter(|all| {
                (1..=INDEX_COLUMNS_MAX).contains(&all.len()) && target.dialect.can_index(all)
            })?;
            Some(Vec::from_iter(
                columns.iter().map(|column| column.name.clone()),
            ))
        };
        let limit = target.dialect.layout().index_limit();
        let fits = |positions: &&Vec<usize>| {
            let longest: usize = positions.iter().map(|&at| table.columns[at].longest).sum();
            limit.is_none_or(|limit| longest <= limit.len_max)
        };
        let required = table
            .unique
            .iter()
            .filter(|key| key.columns.iter().all(|&at| table.columns[at].required));
        let keys = table.primary.iter().chain(required).map(|key| &key.columns);
        let key = keys
            .filter(fits)
            .find_map(|columns| names(columns))
            .unwrap_or_default();

        let unique = table.keys().map(|key| &key.columns).filter(fits).cloned();
        let plain =
            plain_indexes(table).filter(|columns| limit.is_none() || is_short(table, columns));
        let mut indexes = Vec::new();
        for index in unique.chain(plain).filter_map(|columns| names(&columns)) {
            if index != key && !indexes.contains(&index) && indexes.len() < INDEXES_MAX {
                indexes.push(index);
            }
        }
        Self {
            key,
            indexes,
            ..shape
        }
    }

    pub(super) fn column(&self, name: &str) -> Option<&Column> {
        self.columns.iter().find(|column| column.name == name)
    }

    pub(super) fn names(&self) -> Vec<String> {
        self.columns
            .iter()
            .map(|column| column.name.clone())
            .collect()
    }

    /// Returns a digest. If another version of the program has another one, that only costs a comparison of all rows.
    pub(super) fn digest(&self) -> String {
        digest(&format!("{self:?}"))
    }
}

impl Draft<'_> {
    /// Returns `None` for a generated column that the target cannot compute.
    fn column(&self, target: &Target, source: &Source<'_>, at: usize) -> Option<Column> {
        let column = &self.table.columns[at];
        let placed = self.placed.columns[at].as_ref()?;
        let written = self
            .written
            .description
            .columns
            .iter()
            .find(|other| other.name == placed.name);
        let sql = match (source.declaration(self.table, column), written) {
            (Some(declared), _) if source.is_native => {
                target.dialect.native_type(&declared, column)
            }
            (_, Some(written)) => target.dialect.converted_type(&written.native_type, column),
            _ => target
                .dialect
                .converted_type(&target.writer.native_type(&placed.kind), column),
        };
        // A column keeps its name if only the case changes, and the engine ignores that.
        let fold = target.dialect.layout().column_names().fold;
        let record = self
            .record
            .filter(|record| !record.columns.contains_key(&placed.name));
        let known = record.and_then(|record| {
            record
                .columns
                .keys()
                .find(|name| fold(name) == fold(&placed.name))
        });
        Some(Column {
            name: known.unwrap_or(&placed.name).clone(),
            sql,
            kind: column.kind.clone(),
            rank: column.rank,
            generated: placed.generated.clone(),
        })
    }
}

/// Iterates over the columns of each index without expressions.
pub(super) fn plain_indexes(table: &Table) -> impl Iterator<Item = Vec<usize>> {
    table.indexes.iter().filter_map(|index| {
        let columns = index.terms.iter().map(|term| match term.expression {
            Expression::Column(at) => Some(at),
            _ => None,
        });
        columns.collect()
    })
}

/// Returns true if no later value can be too long for an index.
fn is_short(table: &Table, columns: &[usize]) -> bool {
    let len = |&at: &usize| match table.columns[at].kind {
        TypeKind::Text { len_max } => len_max.map(u64::from),
        TypeKind::Binary
        | TypeKind::Json
        | TypeKind::Array(_)
        | TypeKind::Other
        | TypeKind::Mixed => None,
        _ => Some(0),
    };
    columns
        .iter()
        .map(len)
        .sum::<Option<u64>>()
        .is_some_and(|len| len <= SHORT_LEN)
}
