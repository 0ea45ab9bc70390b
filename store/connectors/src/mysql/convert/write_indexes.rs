//! Writes the keys and indexes of a table.
//!
//! Neither server has partial indexes, and MariaDB has none on expressions. So such a unique index gets invisible columns.

use tables::{
    convert::{
        Index, IndexTerm, LeftOut, Table,
        layout::{Layout, TargetDialect},
        names::Names,
        render::Typed,
    },
    expression::{Constant, Expression},
    values::TypeKind,
};

use super::{
    adapt::reads_counter,
    sizes::{self, KEY_PARTS_MAX, KEY_SIZE_MAX, Lengths, USUAL_LEN},
    types,
    write_expression::Dialect,
};
use crate::mysql::literal::quote;

/// Maximum number of indexes of a table.
const INDEXES_MAX: usize = 64;

/// Writer for the indexes of the table at position `at`.
pub(super) struct Indexes<'a, 'b> {
    layout: &'a mut Layout<'b>,
    at: usize,
    table: &'a Table,
    lengths: &'a Lengths,
    column_names: Names,
    /// Definitions of the invisible columns, and of the indexes.
    columns: Vec<String>,
    keys: Vec<String>,
    /// Whole columns with which each index begins.
    starts: Vec<Vec<usize>>,
}

impl<'a, 'b> Indexes<'a, 'b> {
    pub(super) fn new(
        layout: &'a mut Layout<'b>,
        at: usize,
        table: &'a Table,
        lengths: &'a Lengths,
    ) -> Self {
        let names = layout.tables[at]
            .columns
            .iter()
            .flatten()
            .map(|column| &*column.name);
        Self {
            column_names: Names::new(Dialect.column_names(), names),
            layout,
            at,
            table,
            lengths,
            columns: Vec::new(),
            keys: Vec::new(),
            starts: Vec::new(),
        }
    }

    /// Returns the items of `CREATE TABLE` that follow the columns of the source.
    pub(super) fn write(mut self, indexes: &[Index]) -> Vec<String> {
        let placed = &self.layout.tables[self.at];
        let primary = placed
            .primary
            .iter()
            .map(|own| ("PRIMARY KEY".to_owned(), own));
        let unique = placed
            .unique
            .iter()
            .map(|own| (format!("UNIQUE KEY {}", quote(&own.name)), own));
        for (title, own) in primary.chain(unique) {
            self.keys
                .push(format!("{title} ({})", placed.quoted(&own.key.columns)));
            self.starts.push(own.key.columns.clone());
        }
        // A foreign key and a counter each need an index.
        let counter = self
            .table
            .columns
            .iter()
            .position(|column| column.identity.is_some());
        let needed = placed.foreign.iter().map(|own| own.key.columns.clone());
        let needed = Vec::from_iter(needed.chain(counter.map(|at| vec![at])));
        let (unique, others): (Vec<_>, Vec<_>) = indexes.iter().partition(|index| index.is_unique);
        for index in unique.into_iter().chain(others) {
            let missing = needed.iter().filter(|columns| !self.has(columns)).count();
            if self.keys.len() + missing >= INDEXES_MAX {
                self.list(
                    "index",
                    index,
                    "the target takes no more indexes in one table",
                );
            } else if self.add(index).is_none() {
                self.list(
                    "index",
                    index,
                    "the target cannot index its columns or expressions",
                );
            }
        }
        for columns in needed {
            if !self.has(&columns) {
                let name = quote(&self.layout.index_name(self.at, None, "idx"));
                self.keys.push(format!(
                    "KEY {name} ({})",
                    self.layout.tables[self.at].quoted(&columns)
                ));
                self.starts.push(columns);
            }
        }
        [self.columns, self.keys].concat()
    }

    fn has(&self, columns: &[usize]) -> bool {
        self.starts.iter().any(|start| start.starts_with(columns))
    }

    fn list(&mut self, kind: &str, index: &Index, reason: &str) {
        let columns = Vec::from_iter(
            index
                .terms
                .iter()
                .flat_map(|term| term.expression.columns()),
        );
        let name = index
            .name
            .clone()
            .unwrap_or_else(|| self.table.list(&columns));
        let object = LeftOut::new(kind, name, reason, &index.sql);
        let is_lost = index.is_unique && kind == "index";
        self.layout.leave_out(self.table, object.unique_if(is_lost));
    }

    fn add(&mut self, index: &Index) -> Option<()> {
        let terms = terms(index)?;
        let values = terms
            .iter()
            .map(|term| self.layout.value(self.at, &term.expression));
        let values = values.collect::<Option<Vec<_>>>()?;
        let is_computable = |term: &IndexTerm| {
            column(term).is_some()
                || index.is_unique && !reads_counter(self.table, &term.expression)
        };
        terms.iter().all(is_computable).then_some(())?;
        let size = |(term, value): (&IndexTerm, &Typed)| {
            sizes::size(&value.kind, column(term).and_then(|at| self.lengths[at]))
        };
        let sizes = Vec::from_iter(terms.iter().zip(&values).map(size));
        let share = match sizes.iter().copied().sum::<Option<u32>>() {
            Some(..=KEY_SIZE_MAX) => KEY_SIZE_MAX,
            _ => KEY_SIZE_MAX / terms.len() as u32,
        };
        let name = self.layout.name_index(self.at, index);
        let (mut parts, mut whole) = (Vec::new(), Vec::new());
        for ((term, value), size) in terms.iter().zip(&values).zip(sizes) {
            let fits = size.is_some_and(|size| size <= share);
            whole.push(column(term).filter(|_| fits));
            let sql = match column(term) {
                Some(at) if fits => self.layout.tables[self.at].quoted(&[at]),
                _ if index.is_unique => self.invisible_column(&name, value),
                _ => format!(
                    "{}({})",
                    value.sql,
                    USUAL_LEN.min(share / types::character_size(&value.kind))
                ),
            };
            parts.push(sql + if term.is_descending { " DESC" } else { "" });
        }
        if index.is_unique && whole.contains(&None) {
            self.list(
                "form of key",
                index,
                "the key arrives on invisible columns, which queries and foreign keys do not use",
            );
        } else if index.condition.is_some() {
            self.list(
                "condition of index",
                index,
                "the index arrives, and has all rows",
            );
        }
        let unique = if index.is_unique { "UNIQUE " } else { "" };
        self.keys.push(format!(
            "{unique}KEY {} ({})",
            quote(&name),
            parts.join(", ")
        ));
        self.starts
            .push(whole.into_iter().map_while(|at| at).collect());
        Some(())
    }

    /// Adds a column with a value or its hash, and returns its name in SQL.
    fn invisible_column(&mut self, index: &str, Typed { sql, kind }: &Typed) -> String {
        let definition = match kind {
            TypeKind::Integer { .. } => format!("bigint AS ({sql})"),
            TypeKind::Decimal { .. } => {
                format!(
                    "{} AS ({sql})",
                    types::native(&TypeKind::decimal(None), None)
                )
            }
            _ => format!("varbinary(32) AS (unhex(sha2({sql}, 256)))"),
        };
        let name = quote(&self.column_names.invent(index));
        self.columns
            .push(format!("{name} {definition} VIRTUAL INVISIBLE"));
        name
    }
}

/// Returns each term once. A unique index gets one more for its condition, which is NULL in the rows that it must ignore.
fn terms(index: &Index) -> Option<Vec<IndexTerm>> {
    let mut terms = Vec::<IndexTerm>::new();
    for term in &index.terms {
        if terms
            .iter()
            .all(|other| other.expression != term.expression)
        {
            terms.push(term.clone());
        }
    }
    if let Some(condition) = index.condition.clone().filter(|_| index.is_unique) {
        let [one, null] = [Constant::Integer(1), Constant::Null].map(Expression::Constant);
        terms.push(IndexTerm {
            expression: Expression::Case(vec![(condition, one)], null.into()),
            is_descending: false,
        });
    }
    (1..=KEY_PARTS_MAX).contains(&terms.len()).then_some(terms)
}

fn column(term: &IndexTerm) -> Option<usize> {
    match term.expression {
        Expression::Column(at) => Some(at),
        _ => None,
    }
}
