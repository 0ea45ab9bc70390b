//! Keys and indexes in the SQL of a target.

use super::{IndexLimit, Layout, NO_EQUIVALENT, PlacedIndex, PlacedKey};
use crate::{
    convert::{Index, IndexTerm, LeftOut},
    expression::Expression,
    values::TypeKind,
};

const NOT_INDEXED: &str = "the target cannot index one of its columns";
const TOO_LONG: &str =
    "values are too long for the target, so an index on their hashes takes its place";

impl Layout<'_> {
    /// Returns the name of an index: its own, or one that begins with the name of its table.
    pub fn index_name(&mut self, at: usize, own: Option<&str>, ending: &str) -> String {
        let Some(own) = own else {
            return self
                .names
                .invent(&format!("{}_{ending}", self.tables[at].name));
        };
        let name = self.names.keep(own);
        self.note_name("index", Some(&self.schema.tables[at]), own, &name);
        name
    }

    /// Returns the name of an index. Lists a unique one that has no name in the source as added.
    pub fn name_index(&mut self, at: usize, index: &Index) -> String {
        let name = self.index_name(at, index.name.as_deref(), "idx");
        if index.is_unique && index.name.is_none() {
            self.added_indexes.push(name.clone());
        }
        name
    }

    fn can_index(&self, at: usize, column: usize) -> bool {
        let column = self.tables[at].columns[column].as_ref();
        column.is_some_and(|column| self.dialect.can_index(&column.kind))
    }

    pub(super) fn keys(&mut self, at: usize) {
        let table = &self.schema.tables[at];
        for (number, key) in table.keys().enumerate() {
            let is_primary = number == 0 && table.primary.is_some();
            if !key.columns.iter().all(|&column| self.can_index(at, column)) {
                let name = table.list(&key.columns);
                let object = LeftOut::new("key", name, NOT_INDEXED, &key.sql);
                self.leave_out(table, object.unique_if(true));
                continue;
            }
            let index = key.to_index();
            if self.exceeded_limit(at, &index).is_some() {
                self.add_index(at, &index);
                continue;
            }
            // Some engines have no generated columns in primary keys, and none has a column twice.
            let mut key = key.clone();
            let mut seen = Vec::new();
            (key.columns).retain(|column| {
                !seen.contains(column) && {
                    seen.push(*column);
                    true
                }
            });
            let is_primary = is_primary && seen.iter().all(|&column| column < table.stored().len());
            let ending = match is_primary {
                true => "pkey".to_owned(),
                false => format!("{}_key", self.tables[at].names(&key.columns).join("_")),
            };
            let name = self.index_name(at, key.name.as_deref(), &ending);
            if key.is_index && key.name.is_none() {
                self.added_indexes.push(name.clone());
            }
            match is_primary {
                true => self.tables[at].primary = Some(PlacedKey { name, key }),
                false => self.tables[at].unique.push(PlacedKey { name, key }),
            }
        }
        for index in &table.indexes {
            self.add_index(at, index);
        }
    }

    /// Adds an index to a table, or lists it as not converted.
    pub fn add_index(&mut self, at: usize, index: &Index) {
        let Some(definition) = self.index_definition(at, index) else {
            let is_plain = |term: &IndexTerm| matches!(term.expression, Expression::Column(_));
            let is_plain = index.condition.is_none() && index.terms.iter().all(is_plain);
            let reason = if is_plain { NOT_INDEXED } else { NO_EQUIVALENT };
            let name = index.name.clone().unwrap_or_default();
            let table = &self.schema.tables[at];
            let object = LeftOut::new("index", name, reason, &index.sql);
            return self.leave_out(table, object.unique_if(index.is_unique));
        };
        let name = self.name_index(at, index);
        if self.exceeded_limit(at, index).is_some() {
            let table = &self.schema.tables[at];
            let columns = index
                .terms
                .iter()
                .flat_map(|term| term.expression.columns());
            let title =
                (index.name.clone()).unwrap_or_else(|| table.list(&Vec::from_iter(columns)));
            let kind = if index.is_unique { "key" } else { "index" };
            self.leave_out(table, LeftOut::new(kind, title, TOO_LONG, &index.sql));
        }
        self.tables[at].indexes.push(PlacedIndex {
            name,
            is_unique: index.is_unique,
            definition,
        });
    }

    /// Returns the limit of the target if the longest values of the columns do not fit into an index.
    fn exceeded_limit(&self, at: usize, index: &Index) -> Option<IndexLimit> {
        let len = || {
            index
                .terms
                .iter()
                .map(|term| self.longest(at, term))
                .sum::<usize>()
        };
        (self.dialect.index_limit()).filter(|limit| len() > limit.len_max)
    }

    /// Estimates the number of bytes of the longest value of a term.
    fn longest(&self, at: usize, term: &IndexTerm) -> usize {
        let value = (self.renderer(&self.tables[at].columns, false)).value(&term.expression);
        let is_long = value
            .is_some_and(|value| matches!(value.kind, TypeKind::Text { .. } | TypeKind::Binary));
        let columns = term.expression.columns().into_iter().filter(|_| is_long);
        columns
            .map(|column| self.schema.tables[at].columns[column].longest)
            .sum()
    }

    fn index_definition(&self, at: usize, index: &Index) -> Option<String> {
        let renderer = self.renderer(&self.tables[at].columns, false);
        let limit = self.exceeded_limit(at, index);
        let method = limit.filter(|_| !index.is_unique && index.terms.len() == 1);
        let term = |term: &IndexTerm| {
            let sql = match term.expression {
                Expression::Column(column) => {
                    (self.can_index(at, column)).then(|| self.tables[at].quoted(&[column]))?
                }
                ref other => {
                    let value = renderer
                        .value(other)
                        .filter(|_| !other.columns().is_empty())?;
                    (self.dialect.can_index(&value.kind)).then(|| format!("({})", value.sql))?
                }
            };
            Some(match limit {
                Some(_) if method.is_some() => sql,
                Some(limit) if self.longest(at, term) > limit.len_max / index.terms.len() => {
                    format!("{}({sql})", limit.hash_function)
                }
                _ => sql + if term.is_descending { " DESC" } else { "" },
            })
        };
        let terms = index.terms.iter().map(term).collect::<Option<Vec<_>>>()?;
        let method = method.map_or("", |limit| limit.unlimited_method);
        let sql = format!("{method}({})", terms.join(", "));
        Some(match &index.condition {
            Some(condition) => format!("{sql} WHERE {}", renderer.condition(condition)?),
            None => sql,
        })
    }
}
