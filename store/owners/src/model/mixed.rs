//! Finds a table that holds both organisations and persons.
//!
//! Memberships are the evidence: two columns have keys of this table, and a column such as `type` keeps their rows apart.

use std::collections::{BTreeSet, HashSet};

use tables::schema::Table;

use super::{
    ColumnId, Guess, Model, SecretKind,
    abbreviations::noun,
    names::{GROUPS, names_person},
    purposes,
    values::{self, NULL, Values},
};
use crate::{PrivacyError, detect::column_name::has_word, input::Input};

/// Table in which the rows with one value in a column are organisations, and the others persons.
#[derive(Debug)]
pub(crate) struct Mixed {
    pub key: ColumnId,
    pub column: usize,
    pub value: String,
}

/// Two columns of one table that may say who is a member of which organisation.
struct Membership {
    group: ColumnId,
    person: ColumnId,
    key: ColumnId,
}

impl Model<'_> {
    /// Adds to `found` the references to such a table from columns like `org_id` and `owner_id`.
    pub(crate) fn find_mixed(
        &self,
        input: &mut Input<'_>,
        found: &mut Vec<Guess>,
    ) -> Result<Option<Mixed>, PrivacyError> {
        let tables = &self.index.schema.tables;
        for membership in self.memberships(found) {
            let Some(mixed) = self.separate(input, &membership)? else {
                continue;
            };

            let name = &self.index.columns[membership.group.0][membership.group.1];
            let mut names = self.loose_columns(found);
            names.retain(|(_, own), ids| own == name || names_person(&tables[ids[0].0], ids[0].1));
            let wanted = names.values().flatten().copied().chain([mixed.key]);
            let values = Values::read_columns(input, self, &wanted.collect())?;
            for columns in names.values() {
                let children = self.children_of(mixed.key, columns, &values);
                found.extend(children.iter().map(|&child| self.guess(child, mixed.key)));
            }
            return Ok(Some(mixed));
        }
        Ok(None)
    }

    fn memberships(&self, found: &[Guess]) -> Vec<Membership> {
        let declared = self.index.declared.iter();
        let declared = declared.flat_map(|(id, parents)| parents.iter().map(|to| (*id, *to)));
        let guessed = self.guesses.iter().chain(found);
        let references: BTreeSet<(ColumnId, usize)> = declared
            .chain(guessed.map(|guess| (guess.child, guess.parent)))
            .collect();

        let mut memberships = Vec::new();
        for &(person, parent) in &references {
            let &[key] = &self.index.schema.tables[parent].primary[..] else {
                continue;
            };
            let names = &self.index.columns[person.0];
            let is_named = |name: &str, list| noun(name).is_some_and(|noun| has_word(list, &noun));
            if person.0 == parent || !is_named(&names[person.1], "u user member person") {
                continue;
            }

            for (column, name) in names.iter().enumerate() {
                let group = (person.0, column);
                let mut parents = references.range((group, 0)..=(group, usize::MAX));
                if is_named(name, GROUPS) && parents.all(|(_, other)| *other == parent) {
                    let key = (parent, key);
                    memberships.push(Membership { group, person, key });
                }
            }
        }
        memberships
    }

    /// Returns the column of the parent that has one value for all groups, and others for all their members.
    fn separate(
        &self,
        input: &mut Input<'_>,
        membership: &Membership,
    ) -> Result<Option<Mixed>, PrivacyError> {
        let Membership { group, person, key } = *membership;
        let table = &self.index.schema.tables[key.0];
        let columns = || (0..table.columns.len()).map(|column| (key.0, column));
        let kinds: Vec<ColumnId> = columns().filter(|id| names_kind(table, id.1)).collect();
        if kinds.is_empty() {
            return Ok(None);
        }

        let password = columns().find(|id| {
            self.secret(table, id.1)
                .is_some_and(|kind| kind.value == SecretKind::Password)
        });
        let wanted = kinds.iter().copied().chain([group, person, key]);
        let values = Values::read_columns(input, self, &wanted.chain(password).collect())?;
        let values_at = |column: ColumnId, child: ColumnId| -> HashSet<u64> {
            let keys = values.set(child);
            let rows = values.of(key).iter().zip(values.of(column));
            rows.filter(|(key, _)| keys.contains(key))
                .map(|(_, value)| *value)
                .collect()
        };
        // Nobody logs in as an organisation.
        let logs_in = password.is_some_and(|id| !values_at(id, group).contains(&NULL));
        if logs_in || self.children_of(key, &[group], &values).is_empty() {
            return Ok(None);
        }

        let separating = kinds.into_iter().filter_map(|id| {
            let of_groups = values_at(id, group);
            let of_persons = values_at(id, person);
            let is_apart = !of_persons.is_empty() && of_groups.is_disjoint(&of_persons);
            let value = *of_groups.iter().next()?;
            (is_apart && of_groups.len() == 1 && value != NULL).then_some((id.1, value))
        });
        // A column that separates them by chance also has the value for some persons outside all groups.
        let best = separating.min_by_key(|&(column, value)| {
            let rows = values.of((key.0, column)).iter();
            let name = &table.columns[column].name;
            (rows.filter(|own| **own == value).count(), name.len())
        });
        let Some((column, hash)) = best else {
            return Ok(None);
        };

        let mut texts = values::texts(input, self.index.schema, (key.0, column))?;
        Ok(texts
            .remove(&hash)
            .map(|value| Mixed { key, column, value }))
    }
}

/// Returns true for a column such as `type` or `is_organization`.
fn names_kind(table: &Table, column: usize) -> bool {
    let stems = purposes::stems(&table.columns[column].name);
    stems
        .last()
        .is_some_and(|last| has_word("type kind", last) || has_word(GROUPS, last))
}
