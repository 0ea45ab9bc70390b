//! Finds the table and the column of the target for each one of the source, by their names.

use std::collections::{HashMap, HashSet};

use protocol::manifest;
use tables::{
    convert::{Blueprint, Table},
    values::{TypeKind, type_numbers},
};

use super::{Destination, Load};
use crate::{
    conversion::row_numbers,
    load::{
        catalog::{self, Accepts, Catalog},
        fit::{Origin, Texts},
    },
};

/// Forms in which names are compared, the strictest first.
const FOLDS: [fn(&str) -> String; 3] = [str::to_owned, str::to_lowercase, snake_case];

pub(super) struct TablePair {
    /// Index in [`Load::schema`].
    pub(super) source: usize,
    pub(super) target: catalog::Table,
    pub(super) columns: Vec<ColumnPair>,
    /// Stored columns of the source that the target lacks or computes.
    pub(super) missing: Vec<usize>,
    /// Number of rows that the target had when the load was planned.
    pub(super) old_rows: u64,
    /// The engine of the target would take the two names for those of different tables.
    is_renamed: bool,
    /// Number of columns of the target without its hidden row number.
    declared: usize,
}

pub(super) struct ColumnPair {
    pub(super) source: usize,
    pub(super) target: usize,
    pub(super) origin: Origin,
    /// The user has allowed a loss.
    pub(super) may_change: bool,
}

impl Load {
    /// Returns true if the target has none of the tables.
    #[must_use]
    pub fn is_empty(&self) -> bool {
        self.pairs.is_empty()
    }

    /// Returns true if the target has all tables and columns under their own names.
    #[must_use]
    pub fn is_complete(&self) -> bool {
        self.missing.is_empty()
            && self
                .pairs
                .iter()
                .all(|pair| pair.missing.is_empty() && !pair.is_renamed)
    }

    /// Iterates over the tables of the target whose names only resemble those of the source.
    pub fn namesakes(&self) -> impl Iterator<Item = String> {
        self.pairs
            .iter()
            .filter(|pair| pair.is_renamed)
            .map(|pair| pair.target.name.to_string())
    }

    /// Returns true if the engine of both source and target would have to convert the values of a column.
    #[must_use]
    pub fn changes_types(&self) -> bool {
        let Some(converter) = self.address.connector.converter() else {
            return false;
        };
        let meaning = |sql: &str| {
            let kind = converter.declared_type(&manifest::Column {
                native_type: sql.to_owned(),
                ..manifest::Column::default()
            });
            match kind {
                // Only the server knows what the name of such a type stands for.
                TypeKind::Other | TypeKind::Array(_) | TypeKind::Json | TypeKind::Mixed => None,
                // A catalog can show `?` for the characters of a label.
                TypeKind::Enum { .. } if sql.contains('?') => None,
                TypeKind::Integer { .. } | TypeKind::Decimal { .. } | TypeKind::Enum { .. } => {
                    Some((kind, [None; 2]))
                }
                _ => Some((kind, type_numbers::<u32>(sql))),
            }
        };
        self.pairs.iter().any(|pair| {
            pair.columns.iter().any(|column| {
                let both = meaning(&column.origin.sql).zip(meaning(&pair.accepts(column).sql));
                both.is_some_and(|(source, target)| source != target)
            })
        })
    }

    /// Pairs the tables whose rows were exported. `has_types` is false if all values of the source are texts.
    pub(super) fn pair(&mut self, has_types: bool, destination: &mut Destination) {
        let catalog = &destination.catalog;
        let wanted = Vec::from_iter(
            self.schema
                .tables
                .iter()
                .map(|table| source_names(&self.schema, table)),
        );
        let offered = Vec::from_iter(
            catalog
                .tables
                .iter()
                .map(|table| target_names(catalog, table)),
        );
        // A merge creates a table whose name is free.
        let folds = if self.replaces_rows {
            &FOLDS[..]
        } else {
            &FOLDS[..2]
        };
        let found = match_names(&wanted, &offered, folds, &mut destination.taken);
        for (source, target) in found.into_iter().enumerate() {
            if wanted[source].is_empty() {
                continue;
            }
            let pair = target.map(|target| {
                let other = &catalog.tables[target];
                if other.has_row_numbers && self.migration_columns(source).is_none() {
                    row_numbers::add(&self.description, &mut self.schema.tables[source]);
                }
                let own = &self.schema.tables[source];
                let has_name = wanted[source]
                    .iter()
                    .any(|name| offered[target].contains(name));
                let namespaces = own.namespace.as_ref().zip(other.name.namespace.as_ref());
                TablePair {
                    is_renamed: !(has_name || catalog.ignores_case)
                        || namespaces.is_some_and(|(own, other)| own != other),
                    ..self.pair_columns(source, other, has_types)
                }
            });
            match pair.filter(|pair| !pair.columns.is_empty()) {
                Some(pair) => self.pairs.push(pair),
                None => self.missing.push(source),
            }
        }
    }

    fn pair_columns(&self, source: usize, existing: &catalog::Table, has_types: bool) -> TablePair {
        let table = &self.schema.tables[source];
        let target = with_row_number(existing, table);
        let wanted = Vec::from_iter(
            table
                .stored()
                .iter()
                .map(|column| vec![column.name.clone()]),
        );
        let offered = Vec::from_iter(
            target
                .columns
                .iter()
                .map(|column| vec![column.name.clone()]),
        );
        let mut pair = TablePair {
            source,
            target: target.clone(),
            columns: Vec::new(),
            missing: Vec::new(),
            old_rows: 0,
            is_renamed: false,
            declared: existing.columns.len(),
        };
        for (own, other) in match_names(&wanted, &offered, &FOLDS, &mut HashSet::new())
            .into_iter()
            .enumerate()
        {
            match other.filter(|other| !target.columns[*other].is_generated) {
                Some(other) => pair.columns.push(ColumnPair {
                    source: own,
                    target: other,
                    origin: self.origin(table, own, &target.columns[other].accepts, has_types),
                    may_change: false,
                }),
                None => pair.missing.push(own),
            }
        }
        pair
    }

    fn origin(&self, table: &Table, index: usize, accepts: &Accepts, has_types: bool) -> Origin {
        let column = &table.columns[index];
        let kind = column.kind.clone();
        if column.cast.is_some() {
            return Origin {
                kind,
                ..Origin::default()
            };
        }
        let features = self.description.syntax.features();
        let part = &table.parts[0];
        let described = self.description.tables[part.table]
            .row_columns()
            .nth(part.positions[index]);
        let sql = described
            .map(|column| column.native_type.clone())
            .unwrap_or_default();
        Origin {
            // A collation only ignores the spaces that the application has written.
            is_padded: column.ignores_padding
                && features.is_strict
                && !self.schema.has_default_collations,
            texts: match (features.has_sql, has_types) {
                (true, _) => Texts::Stored,
                (false, true) => Texts::Strings,
                (false, false) => Texts::Untyped,
            },
            is_verbatim: self.description.source.engine == self.engine()
                && accepts.affinity.is_some()
                && kind != TypeKind::Mixed
                && sql.eq_ignore_ascii_case(&accepts.sql),
            kind,
            sql,
        }
    }
}

impl TablePair {
    pub(super) fn accepts(&self, column: &ColumnPair) -> &Accepts {
        &self.target.columns[column.target].accepts
    }

    /// Returns true if a table still has the columns that were planned for.
    pub(super) fn has_columns_of(&self, table: &catalog::Table) -> bool {
        let [planned, present] = [&self.target.columns[..self.declared], &table.columns[..]]
            .map(|columns| columns.iter().map(|column| (&column.name, &column.accepts)));
        planned.eq(present)
    }

    /// Returns true if a column refuses NULL, or would put the next value of its counter in its place.
    pub(super) fn needs_value(&self, column: &ColumnPair) -> bool {
        let target = &self.target.columns[column.target];
        target.is_required || (target.has_counter && self.target.primary.contains(&column.target))
    }

    /// Returns the pair of the column with this index in the target.
    pub(super) fn source_of(&self, target: usize) -> Option<&ColumnPair> {
        self.columns.iter().find(|column| column.target == target)
    }

    /// Iterates over the stored columns of the target that get no values.
    pub(super) fn further_columns(&self) -> impl Iterator<Item = &catalog::Column> {
        let further = self
            .target
            .stored()
            .filter(|at| self.source_of(*at).is_none());
        further.map(|at| &self.target.columns[at])
    }
}

/// Returns a table with its hidden row number as a last column, if the source brings one.
fn with_row_number(existing: &catalog::Table, source: &Table) -> catalog::Table {
    let mut table = existing.clone();
    let number = source
        .columns
        .last()
        .filter(|column| existing.has_row_numbers && row_numbers::is_added(column));
    table.columns.extend(number.map(|column| catalog::Column {
        name: column.name.clone(),
        accepts: Accepts {
            kind: TypeKind::BIGINT,
            sql: "INTEGER".to_owned(),
            range: Some(i64::MIN.into()..=i64::MAX.into()),
            ..Accepts::default()
        },
        ..catalog::Column::default()
    }));
    table
}

/// Writes `InvoiceLine` and `Invoice line` as `invoice_line`.
fn snake_case(name: &str) -> String {
    let mut words = String::new();
    for letter in name.chars() {
        if letter.is_uppercase()
            && words.ends_with(|last: char| last.is_lowercase() || last.is_numeric())
        {
            words.push('_');
        }
        words.push(if letter == ' ' { '_' } else { letter });
    }
    words.to_lowercase()
}

/// Returns the names that a table can have in the target, the best first. A table without exported rows has none.
fn source_names(schema: &Blueprint, table: &Table) -> Vec<String> {
    if table.parts.is_empty() {
        return Vec::new();
    }
    let mut names = vec![table.source_name.clone()];
    names.extend(
        table
            .namespace
            .iter()
            .map(|namespace| format!("{namespace}.{}", table.name)),
    );
    names.extend((table.namespace.is_none() || !schema.has_namespaces).then(|| table.name.clone()));
    names
}

fn target_names(catalog: &Catalog, table: &catalog::Table) -> Vec<String> {
    let mut names = vec![table.name.to_string()];
    names.extend(
        (table.name.namespace == catalog.default_namespace).then(|| table.name.name.clone()),
    );
    names
}

/// Returns an index in `offered` for each of `wanted`, and adds it to `taken`. Names in another form count only after all exact ones.
fn match_names(
    wanted: &[Vec<String>],
    offered: &[Vec<String>],
    folds: &[fn(&str) -> String],
    taken: &mut HashSet<usize>,
) -> Vec<Option<usize>> {
    let mut found = vec![None; wanted.len()];
    for fold in folds {
        let free = offered
            .iter()
            .enumerate()
            .filter(|(at, _)| !taken.contains(at));
        let indexes: HashMap<String, usize> = free
            .flat_map(|(at, names)| names.iter().map(move |name| (fold(name), at)))
            .collect();
        for (names, place) in wanted
            .iter()
            .zip(&mut found)
            .filter(|(_, place)| place.is_none())
        {
            let mut candidates = names
                .iter()
                .filter_map(|name| indexes.get(&fold(name)).copied());
            *place = candidates.find(|at| taken.insert(*at));
        }
    }
    found
}
