//! Questions about keys that several engines ask.

use super::{Blueprint, Column, Index, IndexTerm, Key, LeftOut, Table};
use crate::{
    expression::{Expression, Function},
    values::TypeKind,
};

impl Blueprint {
    /// Returns the indexes of the table and of the column at both ends of each part of a foreign key, the child first.
    pub fn referring_columns(&self) -> Vec<[(usize, usize); 2]> {
        let mut pairs = Vec::new();
        for (index, table) in self.tables.iter().enumerate() {
            for key in &table.foreign {
                let columns = key.columns.iter().zip(&key.references);
                pairs.extend(columns.map(|(own, other)| [(index, *own), (key.table, *other)]));
            }
        }
        pairs
    }
}

impl Table {
    /// Returns true if a column is part of a primary, unique or foreign key.
    pub fn is_in_key(&self, column: usize) -> bool {
        let foreign = self.foreign.iter().map(|key| &key.columns);
        self.keys()
            .map(|key| &key.columns)
            .chain(foreign)
            .any(|all| all.contains(&column))
    }

    /// Lets a column have NULL. A primary key with it becomes a unique key.
    pub fn allow_null(&mut self, column: usize) {
        self.columns[column].required = false;
        self.unique
            .extend(self.primary.take_if(|key| key.columns.contains(&column)));
    }

    /// Lists the columns that ignore case, for a target without such a collation.
    pub fn caseless_columns(&self) -> impl Iterator<Item = LeftOut> {
        let reason = "the column ignored case, and now only its keys do";
        let columns = self.columns.iter().filter(|column| is_caseless(column));
        columns.map(|column| LeftOut::new("collation of column", &column.name, reason, ""))
    }

    /// Returns a unique index on the texts in lower case for each key that ignores case.
    pub fn caseless_keys(&self) -> Vec<Index> {
        let index = |key: &Key| {
            let mut index = Index {
                name: None,
                ..key.to_index()
            };
            for (term, &at) in index.terms.iter_mut().zip(&key.columns) {
                if is_caseless(&self.columns[at]) {
                    term.expression =
                        Expression::Call(Function::Lower, vec![Expression::Column(at)]);
                }
            }
            index
        };
        let ignores_case =
            |key: &&Key| key.columns.iter().any(|&at| is_caseless(&self.columns[at]));
        self.keys().filter(ignores_case).map(index).collect()
    }
}

impl Key {
    pub fn to_index(&self) -> Index {
        let term = |column: &usize| IndexTerm {
            expression: Expression::Column(*column),
            is_descending: false,
        };
        Index {
            name: self.name.clone(),
            is_unique: true,
            terms: self.columns.iter().map(term).collect(),
            condition: None,
            sql: self.sql.clone(),
        }
    }
}

fn is_caseless(column: &Column) -> bool {
    column.ignores_case && matches!(column.kind, TypeKind::Text { .. })
}
