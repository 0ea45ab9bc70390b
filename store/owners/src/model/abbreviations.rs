//! Finds the parents of columns such as `repo_id` and `uid`, whose names only hint at a table. The values decide.
//!
//! All columns with one name count together, since small numbers are keys of many tables by chance.

use std::collections::{BTreeMap, BTreeSet, HashSet};

use tables::schema::Table;

use super::{
    ColumnId, Guess, Model, TableKind,
    guess::{can_be_key, fits, is_flag},
    names::{KEY_ENDINGS, abbreviates, namespace, short_name, singular},
    purposes,
    values::Values,
};
use crate::{PrivacyError, detect::column_name::has_word, input::Input};

/// Columns by their schema and their name.
pub(super) type Namesakes<'m> = BTreeMap<(&'m str, &'m str), Vec<ColumnId>>;

impl<'a> Model<'a> {
    /// Returns a guess for each column whose values leave only one of the tables that its name can abbreviate.
    pub(crate) fn guess_abbreviations(
        &self,
        input: &mut Input<'_>,
    ) -> Result<Vec<Guess>, PrivacyError> {
        let tables = &self.index.schema.tables;
        let names = self.loose_columns(&[]);
        let mut cases = Vec::new();
        for ((_, name), columns) in &names {
            let keys = self.abbreviated_keys(&tables[columns[0].0], name);
            // A whole word, as in `status_id` beside `task_statuses`, means something else in each table.
            let is_whole = |key: &ColumnId| self.index.stems[key.0].last() == noun(name).as_ref();
            if !keys.is_empty() && !keys.iter().any(is_whole) {
                cases.push((columns, keys));
            }
        }

        let wanted = cases
            .iter()
            .flat_map(|(columns, keys)| columns.iter().chain(keys));
        let values = Values::read_columns(input, self, &wanted.copied().collect())?;

        let mut guesses = Vec::new();
        for (columns, keys) in cases {
            let mut fitting = keys
                .iter()
                .map(|&key| (key, self.children_of(key, columns, &values)))
                .filter(|(_, children)| !children.is_empty());
            let (Some((key, children)), None) = (fitting.next(), fitting.next()) else {
                continue;
            };

            // A large table has all small numbers, so the columns must also use most of its keys. `uid` needs no such proof.
            let used: HashSet<u64> = children.iter().flat_map(|&id| values.set(id)).collect();
            let is_user_id = self.index.columns[columns[0].0][columns[0].1] == "uid";
            if used.len() > 1 && (is_user_id || 2 * used.len() > values.len(key.0)) {
                guesses.extend(children.iter().map(|&child| self.guess(child, key)));
            }
        }
        Ok(guesses)
    }

    /// Returns the columns that can hold keys, and for which no reference is known, not even in `found`.
    pub(super) fn loose_columns(&self, found: &[Guess]) -> Namesakes<'_> {
        let guesses = self.guesses.iter().chain(found);
        let guessed: BTreeSet<ColumnId> = guesses.map(|guess| guess.child).collect();

        let mut names = Namesakes::new();
        for table in self.tables() {
            for (column, name) in self.index.columns[table.index].iter().enumerate() {
                let id = (table.index, column);
                if can_be_key(&table.columns[column].domain)
                    && !is_flag(table, column)
                    && table.primary != [column]
                    && !guessed.contains(&id)
                    && !self.index.declared.contains_key(&id)
                    && !self.pairs.contains_key(&id)
                    && !self.is(table, TableKind::Framework)
                    && !self.is_external(table, column)
                {
                    names.entry((namespace(table), name)).or_default().push(id);
                }
            }
        }
        names
    }

    /// Returns the columns that can refer to a key, if most of those with values do.
    pub(super) fn children_of(
        &self,
        key: ColumnId,
        columns: &[ColumnId],
        values: &Values,
    ) -> Vec<ColumnId> {
        let domain = |id: ColumnId| &self.index.schema.tables[id.0].columns[id.1].domain;
        let keys = values.set(key);
        let mut children = Vec::new();
        let mut votes = 0;
        for &id in columns {
            let own = values.set(id);
            // Some rows outlive their parents.
            let is_inside = 5 * own.difference(&keys).count() <= own.len();
            if is_inside && fits(domain(id), domain(key)) {
                children.push(id);
                votes += i32::from(!own.is_empty());
            } else if !own.is_empty() {
                votes -= 1;
            }
        }

        if votes > 0 { children } else { Vec::new() }
    }

    /// Returns the primary keys of the tables that the name of a column of `from` can abbreviate.
    fn abbreviated_keys(&self, from: &'a Table, name: &str) -> Vec<ColumnId> {
        let Some(noun) = noun(name).filter(|noun| self.index.named(from, noun).is_empty()) else {
            return Vec::new();
        };

        let mut keys = Vec::new();
        for table in self.tables() {
            let &[key] = &table.primary[..] else {
                continue;
            };
            if ![namespace(from), ""].contains(&namespace(table)) {
                continue;
            }

            // A table that has the column, and not as its key, is another child.
            let is_meant = match self.index.position(table, name) {
                Some(same) => same == key,
                None if noun == "u" => {
                    self.is(table, TableKind::Persons)
                        && purposes::ends_with(short_name(table), &["user"])
                }
                None => abbreviates(&noun, &self.index.stems[table.index]),
            };
            if is_meant {
                keys.push((table.index, key));
            }
        }
        keys
    }
}

/// Returns `repo` for `repo_id` and for `repoid`.
pub(super) fn noun(name: &str) -> Option<String> {
    let noun = match name.split_once('_') {
        Some((noun, ending)) if has_word(KEY_ENDINGS, ending) => noun,
        Some(_) => return None,
        None => name.strip_suffix("id")?,
    };
    (!noun.is_empty()).then(|| singular(noun))
}
