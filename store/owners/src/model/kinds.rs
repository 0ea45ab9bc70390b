//! Finds the tables of frameworks, of persons and of tenants.

use std::collections::{BTreeMap, BTreeSet};

use tables::schema::Table;

use super::{
    Model, Reasoned, SecretKind, TableKind, by_convention,
    index::Index,
    names::{
        GROUPS, PERSONS, STAFF, category, describes_person, emails, is_named, namespace,
        short_name, words,
    },
    secrets,
};
use crate::{
    detect::{column::Category, column_name::has_word},
    map::Map,
};

/// Words for tables that many others refer to, although they hold no tenants.
const LOOKUPS: &str = "country language locale currency city region state status role type kind category address plan product \
                       group permission tag unit timezone gender title";
/// Names of columns that name the tenant even if no table has the tenants.
const TENANT_COLUMNS: &str = "tenant_id tenant org_id organization_id organisation_id workspace_id";

/// Returns the kind of each table, at the position of its first partition.
pub(super) fn of_tables(index: &Index<'_>, map: &Map) -> Vec<Option<Reasoned<TableKind>>> {
    let schema = index.schema;
    let mut kinds = vec![None; schema.tables.len()];
    for table in &index.tables {
        let mut applied = index.conventions(table).iter();
        let known = applied.find_map(|(name, known)| Some((known.kind?, by_convention(name))));
        kinds[table.index] = known.or_else(|| by_names(table));
    }
    let persons = map.personal.iter().filter(|(_, rule)| rule.has_persons());
    let tenants = map.tenant.iter().flat_map(|key| schema.columns_named(key));
    let tenants = tenants.filter(|(table, column)| table.primary == [*column]);
    let declared: [(Vec<&Table>, TableKind); 3] = [
        (
            persons.flat_map(|(name, _)| schema.named(name)).collect(),
            TableKind::Persons,
        ),
        (
            tenants.map(|(table, _)| table).collect(),
            TableKind::Tenants,
        ),
        (
            (map.framework.iter().flat_map(|name| schema.matching(name))).collect(),
            TableKind::Framework,
        ),
    ];
    for (tables, kind) in declared {
        for table in tables {
            let own = &mut kinds[index.first(table).index];
            // Each person can be a tenant.
            if kind != TableKind::Tenants || !matches!(own, Some((TableKind::Persons, _))) {
                *own = Some((kind, "the map says so".to_owned()));
            }
        }
    }
    let reasoned = |(value, reason)| Reasoned { value, reason };
    kinds.into_iter().map(|kind| kind.map(reasoned)).collect()
}

/// Returns true if the name of a table suggests a list that all tenants use, such as countries.
pub fn is_lookup(table: &Table) -> bool {
    words(short_name(table)).iter().any(|word| {
        let word = super::names::singular(word);
        LOOKUPS
            .split_whitespace()
            .any(|known| word.ends_with(known))
    })
}

fn by_names(table: &Table) -> Option<(TableKind, String)> {
    let columns = || 0..table.columns.len();
    let has = |wanted| columns().any(|column| category(table, column) == wanted);
    let is_password = |column| {
        matches!(
            secrets::of_column(table, column),
            Some((SecretKind::Password, _))
        )
    };
    let is_plain = words(short_name(table)).len() == 1;
    let is_telling =
        || columns().any(|column| describes_person(table, column) || is_password(column));
    let stands_alone = table.description.keys.foreign.is_empty();
    // Without foreign keys, only such a column shows that `team_user` joins two tables.
    let refers_to_user = columns().any(|column| {
        has_word(
            "userid uid personid",
            &words(&table.columns[column].name).concat(),
        ) && table.columns[column].domain.is_number()
            && table.primary != [column]
    });
    let is_account = is_named(table, "user person")
        && stands_alone
        && !refers_to_user
        && table.primary.len() == 1;
    let (kind, reason) = if is_named(table, GROUPS) {
        (TableKind::Tenants, "its name means organisations")
    } else if (is_named(table, PERSONS) && (is_plain || is_account || is_telling()))
        || (is_named(table, STAFF) && stands_alone && is_telling())
    {
        (TableKind::Persons, "its name means persons")
    } else if !is_named(table, "address") && has(Category::LastName) && has(Category::FirstName) {
        (TableKind::Persons, "it has first and last names")
    } else if columns().any(is_password) && !emails(table).is_empty() {
        (TableKind::Persons, "it has e-mail addresses and passwords")
    } else if is_plain && is_named(table, "account") {
        (TableKind::Tenants, "its name means organisations")
    } else {
        return None;
    };
    Some((kind, reason.to_owned()))
}

impl Model<'_> {
    /// Makes an ordinary table of each that only has the name of a framework's: it has secrets, or may refer to rows of the
    /// application. The remaining tables of frameworks keep no guesses.
    pub(super) fn confirm_frameworks(&mut self, map: &Map) {
        let schema = self.index.schema;
        let in_map = map.framework.iter().flat_map(|name| schema.matching(name));
        let in_map: BTreeSet<usize> = in_map.map(|table| self.first(table).index).collect();
        let tables = self
            .index
            .tables
            .iter()
            .filter(|table| self.is(table, TableKind::Framework));
        let mut frameworks: BTreeSet<usize> = tables.map(|table| table.index).collect();
        // A table with the parent that must be a framework's too, or with `None` if no parent can clear it.
        let mut doubts = Vec::new();
        for ((child, _), parents) in &self.index.declared {
            doubts.extend(parents.iter().map(|parent| (*child, Some(*parent))));
        }
        doubts.extend(
            self.guesses
                .iter()
                .map(|guess| (guess.child.0, Some(guess.parent))),
        );
        for open in &self.open {
            doubts.extend(
                open.candidates
                    .iter()
                    .map(|parent| (open.table, Some(*parent))),
            );
            doubts.extend(open.candidates.is_empty().then_some((open.table, None)));
        }
        for table in frameworks.iter().map(|&table| &schema.tables[table]) {
            let has_secrets =
                (0..table.columns.len()).any(|column| secrets::of_column(table, column).is_some());
            doubts.extend(has_secrets.then_some((table.index, None)));
        }
        doubts.retain(|(table, _)| frameworks.contains(table) && !in_map.contains(table));
        while let Some((table, _)) = doubts.iter().find(|(table, parent)| {
            frameworks.contains(table) && parent.is_none_or(|parent| !frameworks.contains(&parent))
        }) {
            frameworks.remove(table);
            self.kinds[*table] = None;
        }
        self.guesses
            .retain(|guess| !frameworks.contains(&guess.child.0));
        self.open.retain(|open| !frameworks.contains(&open.table));
    }

    /// Returns the key of the organisations that most tables refer to, unless another table is nearly as likely.
    pub(super) fn find_tenant(&self, map: &Map) -> Option<Reasoned<String>> {
        if let Some(key) = &map.tenant {
            return (!key.is_empty()).then(|| Reasoned {
                value: key.clone(),
                reason: "the map says so".to_owned(),
            });
        }
        let tables = &self.index.schema.tables;
        let declared = self.index.declared.iter();
        let declared = declared.flat_map(|(child, parents)| parents.iter().map(|to| (*child, *to)));
        let guessed = self.guesses.iter().map(|guess| (guess.child, guess.parent));
        // Children of each table, each with whether its reference is required.
        let mut children = BTreeMap::<usize, BTreeMap<usize, bool>>::new();
        for ((child, column), parent) in declared.chain(guessed) {
            if child != parent {
                let is_required = tables[child].columns[column].domain.is_required;
                *children
                    .entry(parent)
                    .or_default()
                    .entry(child)
                    .or_default() |= is_required;
            }
        }
        let mut ranked: Vec<(bool, usize, &Table)> = (children.iter())
            .map(|(parent, children)| (&tables[*parent], children))
            .filter(|(table, children)| self.may_hold_tenants(table, children))
            .map(|(table, children)| (self.is(table, TableKind::Tenants), children.len(), table))
            .collect();
        ranked.sort_by_key(|(is_named, count, _)| std::cmp::Reverse((*is_named, *count)));
        let Some(&(is_named, count, table)) = ranked.first() else {
            return self.tenant_column();
        };
        let has_rival =
            (ranked.get(1)).is_some_and(|next| next.0 == is_named && next.1 * 3 > count * 2);
        let key = self.key_of(table, "id").filter(|_| !has_rival)?;
        Some(Reasoned {
            value: table.label(key),
            reason: format!("{count} tables refer to it"),
        })
    }

    fn may_hold_tenants(&self, table: &Table, children: &BTreeMap<usize, bool>) -> bool {
        let tables = &self.index.schema.tables;
        let required = || children.iter().filter(|(_, is_required)| **is_required);
        match self.kind(table).map(|kind| kind.value) {
            Some(TableKind::Tenants) => children.len() >= 2 && !is_named(table, "supplier vendor"),
            Some(_) => false,
            None => {
                !is_lookup(table)
                    && required().count() >= 2
                    && required().count() * 3 >= self.index.tables.len()
                    && required().any(|(child, _)| self.is(&tables[*child], TableKind::Persons))
            }
        }
    }

    /// Returns the only name such as `tenant_id` that several tables of one schema have, or else a table of persons.
    fn tenant_column(&self) -> Option<Reasoned<String>> {
        let mut found = BTreeMap::<(&str, &str), usize>::new();
        let mut of_persons = BTreeSet::new();
        for table in &self.index.tables {
            for (column, name) in table.columns.iter().zip(&self.index.columns[table.index]) {
                if has_word(TENANT_COLUMNS, name) {
                    *found.entry((&column.name, namespace(table))).or_default() += 1;
                    of_persons.extend(
                        self.is(table, TableKind::Persons)
                            .then_some(column.name.as_str()),
                    );
                }
            }
        }
        let has_several = found.values().any(|count| *count >= 2);
        found.retain(|(name, _), count| *count >= 2 || !has_several && of_persons.contains(name));
        let names: BTreeSet<&str> = found.keys().map(|(name, _)| *name).collect();
        let name = names.first().filter(|_| names.len() == 1)?;
        Some(Reasoned {
            value: (*name).to_owned(),
            reason: if has_several {
                format!("{} tables have this column", found.values().sum::<usize>())
            } else {
                "a table of persons has this column".to_owned()
            },
        })
    }
}
