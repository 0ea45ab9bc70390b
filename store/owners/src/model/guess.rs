//! Finds references without a constraint by their names.
//!
//! A wrong reference would give rows to the wrong tenant or person. So a guess counts only if nothing suggests another parent.

use std::collections::BTreeSet;

use tables::{
    schema::Table,
    values::{Type, TypeKind},
};

use super::{
    ColumnId, Guess, Model, Open, TableKind, by_convention,
    names::{KEY_ENDINGS, STAFF, entity, names_person, short_name, singular, words},
};
use crate::{detect::column_name::has_word, map::DeclaredReference};

/// Words before the name of a table that say which of its rows is meant: `source_account_id`.
const QUALIFIERS: &str = "parent child source target from to created updated deleted modified by last first current default \
                          previous prev next original owner primary main root related linked";
/// Maximum number of tables that can be the parent. With more, such as one in each schema, the column is open.
const CANDIDATES_MAX: usize = 32;

/// Result for one column.
enum Parent {
    Clear(ColumnId, String),
    Unclear(Vec<usize>, String),
    None,
}

impl<'a> Model<'a> {
    /// Adds guesses for the columns that have no reference, and are not among the keys of polymorphic pairs.
    pub(super) fn guess_by_names(&mut self, paired: &BTreeSet<ColumnId>) {
        for table in self.index.tables.clone() {
            for column in 0..table.columns.len() {
                let child = (table.index, column);
                if self.index.declared.contains_key(&child)
                    || paired.contains(&child)
                    || !can_be_key(&table.columns[column].domain)
                    || is_flag(table, column)
                    || self.is_external(table, column)
                {
                    continue;
                }
                let parent = self.conventional_parent(table, column);
                match parent.unwrap_or_else(|| self.parent_by_name(table, column)) {
                    Parent::Clear((parent, key), reason) => self.guesses.push(Guess {
                        reference: DeclaredReference::new(
                            table.label(column),
                            self.index.schema.tables[parent].label(key),
                        ),
                        child,
                        parent,
                        reason,
                    }),
                    Parent::Unclear(candidates, reason) => self.open.push(Open {
                        table: table.index,
                        column,
                        reason,
                        candidates,
                        is_unused: false,
                    }),
                    Parent::None => {}
                }
            }
        }
    }

    fn conventional_parent(&self, table: &'a Table, column: usize) -> Option<Parent> {
        let name = &self.index.columns[table.index][column];
        let mut applied = self.index.conventions(table).iter();
        applied.find_map(|(framework, known)| {
            let (parent, key) = known.references.get(name)?.split_once('.')?;
            let [parent] = self.index.named(table, &entity(&words(parent))) else {
                return None;
            };
            let key = self.index.position(parent, key)?;
            Some(Parent::Clear((parent.index, key), by_convention(framework)))
        })
    }

    fn parent_by_name(&self, table: &'a Table, column: usize) -> Parent {
        let mut stem = words(&table.columns[column].name);
        let has_ending = match stem.pop() {
            Some(last) if has_word(KEY_ENDINGS, &last) => true,
            // `customerid`, but not `valid`: the rest must name a table.
            Some(last) => {
                stem.push(last.strip_suffix("id").unwrap_or(&last).to_owned());
                last.ends_with("id")
            }
            None => false,
        };
        let own = entity(&words(short_name(table)));
        let is_own_key = own.ends_with(&entity(&stem)) && table.primary == [column];
        if stem.is_empty() || own == entity(&stem) {
            return Parent::None;
        }
        let qualifiers = stem.iter().take_while(|word| has_word(QUALIFIERS, word));
        let starts = (0..=qualifiers.count().min(stem.len() - 1)).filter(|_| has_ending);
        let found = starts
            .map(|start| self.parent_named(table, column, &entity(&stem[start..]), is_own_key))
            .find(|parent| !matches!(parent, Parent::None));
        match found {
            Some(parent) => parent,
            None if is_own_key || !names_person(table, column) => Parent::None,
            // Text such as `author` or `stripe_customer_id` is a name, or a key of another system.
            None if table.columns[column].domain.is_declared_text()
                && (!has_ending || stem.len() > 1) =>
            {
                Parent::None
            }
            None => Parent::Unclear(
                Vec::new(),
                "it seems to name a person, but its name does not say in which table".to_owned(),
            ),
        }
    }

    /// Chooses among the tables that a name can mean. `is_own_key` is true for a column such as `app_users.user_id`.
    fn parent_named(
        &self,
        table: &'a Table,
        column: usize,
        name: &str,
        is_own_key: bool,
    ) -> Parent {
        let (index, column_name) = (&self.index, &self.index.columns[table.index][column]);
        let exact = index.named(table, name);
        let prefix = words(short_name(table)).into_iter().next();
        // Beside `users`, only `operator_users` is a rival for `operator_sessions.user_id`. A table that has this column
        // itself, and not as its key, is another child.
        let is_rival = |other: &&&Table| {
            let same = index.position(other, column_name);
            other.index != table.index
                && !is_own_key
                && same.is_none_or(|same| {
                    exact.is_empty()
                        && other.primary == [same]
                        && !index.declared.contains_key(&(other.index, same))
                })
                && (exact.is_empty() || words(short_name(other)).into_iter().next() == prefix)
        };
        let mut keys: BTreeSet<ColumnId> = (index.parents_of(table, column_name).into_iter())
            .flat_map(|parents| parents.iter().take(CANDIDATES_MAX).copied())
            .filter(|key| *key != (table.index, column))
            .collect();
        let has_precedent = !keys.is_empty();
        let longer = index.ending_in(table, name).iter().take(CANDIDATES_MAX);
        let longer = longer.filter(is_rival).filter(|other| {
            !has_precedent || words(short_name(other)).into_iter().next() == prefix
        });
        let is_person = exact.iter().any(|other| self.is(other, TableKind::Persons));
        let others = self.other_persons(table).filter(|_| is_person);
        for other in (exact.iter().take(CANDIDATES_MAX).chain(longer).copied()).chain(others) {
            if keys.iter().all(|(known, _)| *known != other.index) {
                keys.extend(
                    self.key_of(other, column_name)
                        .map(|key| (other.index, key)),
                );
            }
        }
        // The key of a table that extends another candidate has the same values.
        let all = keys.clone();
        keys.retain(|&key| {
            index
                .target(key)
                .is_none_or(|above| above == key || !all.contains(&above))
        });
        let tables = &index.schema.tables;
        let labels: Vec<String> = (keys.iter())
            .map(|&(parent, key)| tables[parent].label(key))
            .collect();
        let candidates = keys.iter().map(|(parent, _)| *parent).collect();
        let Some(&(parent, key)) = keys.first() else {
            return Parent::None;
        };
        let (own, other) = (&table.columns[column], &tables[parent].columns[key]);
        // `key_id` is more often a name from elsewhere than the key of `signing_keys`.
        let is_weak = exact.is_empty()
            && !has_precedent
            && words(short_name(&tables[parent])).into_iter().next() != prefix
            && !self.is(&tables[parent], TableKind::Persons)
            && !self.is(&tables[parent], TableKind::Tenants);
        if is_weak && keys.len() == 1 && !fits(&own.domain, &other.domain) {
            Parent::None
        } else if keys.len() > 1 || is_weak {
            Parent::Unclear(candidates, format!("it can mean {}", labels.join(" or ")))
        } else if !fits(&own.domain, &other.domain) {
            let reason = format!("its name suggests {}, but the types differ", labels[0]);
            Parent::Unclear(candidates, reason)
        } else if has_precedent {
            let reason = format!("the other columns named {} refer to it", own.name);
            Parent::Clear((parent, key), reason)
        } else {
            Parent::Clear((parent, key), "only this table has that name".to_owned())
        }
    }

    /// Returns the tables of persons that the first word of a name suggests: `admins` for `admin_sessions`.
    fn other_persons(&self, table: &'a Table) -> impl Iterator<Item = &'a Table> {
        let mut own = words(short_name(table));
        own.pop();
        let start = own.first().map(|word| singular(word)).unwrap_or_default();
        let names = match has_word(STAFF, &start) {
            true => STAFF.split(' ').collect(),
            false => vec![&*start],
        };
        let found = names.into_iter().flat_map(|name| {
            [name.to_owned(), format!("{name}user")].map(|name| self.index.named(table, &name))
        });
        let found: Vec<&Table> = found.flatten().copied().take(CANDIDATES_MAX).collect();
        found
            .into_iter()
            .filter(move |other| other.index != table.index && self.is(other, TableKind::Persons))
    }

    /// Returns the unique column of a table that a column with this name would refer to.
    pub(super) fn key_of(&self, table: &Table, name: &str) -> Option<usize> {
        let unique = (table.description.keys.unique.iter())
            .filter(|key| key.len() == 1)
            .filter_map(|key| table.column(&key[0]).ok());
        let primary = Some(&table.primary).filter(|key| key.len() == 1);
        let keys: Vec<usize> = primary
            .into_iter()
            .flatten()
            .copied()
            .chain(unique)
            .collect();
        let names = &self.index.columns[table.index];
        let ending = name.rsplit('_').next().unwrap_or(name);
        let named = |wanted: &str| keys.iter().copied().find(|&key| names[key] == wanted);
        match (named(name).or_else(|| named(ending)), &keys[..]) {
            (Some(key), _) => Some(key),
            (None, _)
                if ending.ends_with("uid") && self.index.position(table, ending).is_some() =>
            {
                self.index.position(table, ending)
            }
            (None, [key, rest @ ..]) if primary.is_some() || rest.is_empty() => Some(*key),
            _ => None,
        }
    }
}

pub(super) fn can_be_key(domain: &Type) -> bool {
    domain.is_text() || domain.is_number() || domain.kind == TypeKind::Uuid
}

/// Returns true for a number such as `trusted_client`, whose default shows that it is a truth value.
pub(super) fn is_flag(table: &Table, column: usize) -> bool {
    let default = table.described(column).and_then(|own| own.default.as_ref());
    default.is_some_and(|default| has_word("true false 1", &default.to_lowercase()))
        && !super::purposes::looks_like_key(table, column)
}

/// Returns true if the values of a key would be stored in a column of this type.
pub(super) fn fits(child: &Type, key: &Type) -> bool {
    match (&child.kind, &key.kind) {
        (TypeKind::Mixed, _) | (_, TypeKind::Mixed) => true,
        (TypeKind::Text { .. } | TypeKind::Uuid, TypeKind::Text { .. } | TypeKind::Uuid) => true,
        _ => child.is_number() && key.is_number(),
    }
}
