//! Finds the references that give the rows of a shared table to tenants, such as `tenant_templates.template_id`.

use std::collections::BTreeSet;

use tables::schema::Table;

use super::{
    columns::ColumnId,
    waiting::{Review, Waiting},
};
use crate::{
    PrivacyError,
    input::Input,
    map::{
        Missing, Owner, OwnerLine,
        seen::{self, Sign},
    },
    model::{TypeInUse, names::short_name, purposes},
};

/// Words in the name of a reference to a row that only its referrer has.
const EXCLUSIVE: &[&str] = &["private", "own", "custom", "personal"];

impl Review<'_> {
    /// Returns the columns of other tables that have linked a shared one to owners since the operator saw it.
    pub(super) fn new_assignments(&self, shared: &Table) -> Vec<Sign> {
        if self.unseen().is_empty() || purposes::is_public_list(shared) {
            return Vec::new();
        }

        let assigns = |&(at, column): &ColumnId| {
            let table = &self.schema.tables[at];
            self.may_assign(table, column, shared)
                && self.is_new_way(table, column)
                && !self.is_decided(table, column)
        };
        let sign =
            |(at, column): ColumnId| self.sign(self.schema.tables[at].label(column), None, true);
        self.referrers(shared).filter(assigns).map(sign).collect()
    }

    /// Reads the types that the map lacks in the polymorphic pairs which can give shared rows to owners.
    pub(super) fn new_types(&self, input: &mut Input<'_>) -> Result<Vec<TypeInUse>, PrivacyError> {
        let can_be_private =
            |table: &Table| self.is_shared(table.index) && !purposes::is_public_list(table);
        let pairs = self.model.pairs.keys().copied();
        let grants: Vec<ColumnId> = pairs
            .filter(|key| {
                self.model.is_grant(&self.schema.tables[key.0]) && !self.plain.contains(key)
            })
            .collect();
        if grants.is_empty() || !self.model.tables().any(can_be_private) {
            return Ok(Vec::new());
        }

        let links = self.declared.link_lines(self.schema);
        let mut types = self.model.read_pairs(input, &grants)?;
        types.retain(|one| {
            let (at, column) = one.key;
            let listed = links.get(&one.key).map(|line| &line.types);
            let mut conditions = self
                .references(&self.schema.tables[at], column)
                .flat_map(|reference| &reference.when);
            let is_known = listed.is_some_and(|types| types.contains_key(&one.value))
                || conditions.any(|(_, value)| *value == one.value);

            // Without a list of types, a value that names no table may be as old as its column.
            let is_suspect = one.parent.is_some()
                || listed.is_some_and(|types| !types.is_empty())
                || (self.declared.seen.is_some() && self.unseen().contains(&one.key));
            !is_known && is_suspect
        });
        Ok(types)
    }

    /// Returns those of the new `types` that name a shared table, or may name it.
    pub(super) fn types_of(&self, shared: &Table, types: &[TypeInUse]) -> Vec<Sign> {
        if purposes::is_public_list(shared) {
            return Vec::new();
        }

        let first = self.model.first(shared).index;
        let sign = |one: &TypeInUse| {
            let link = self.schema.tables[one.key.0].label(one.key.1);
            self.sign(link, Some(one.value.clone()), one.parent.is_some())
        };
        let own = types
            .iter()
            .filter(|one| one.parent.is_none_or(|parent| parent == first));
        own.map(sign).collect()
    }

    /// Returns true if a shared table waits because of this column.
    pub(crate) fn assigns_shared_rows(&self, table: &Table, column: usize) -> bool {
        let label = table.label(column);
        let shared = self.model.tables();
        let shared = shared.filter(|one| self.is_shared(one.index) && self.known(one).is_some());
        let mut signs = shared.flat_map(|one| self.new_assignments(one));
        signs.any(|sign| sign.column == label)
    }

    /// Returns the columns that the operator has not seen, and that can be links.
    pub(super) fn unseen(&self) -> &BTreeSet<ColumnId> {
        self.unseen.get_or_init(|| {
            let mut unseen = BTreeSet::new();
            for table in self.schema.user_tables() {
                let known = self.known(table).unwrap_or_default();
                let known: BTreeSet<&str> = known.iter().map(|one| seen::parts(one).0).collect();
                for (column, own) in table.columns.iter().enumerate() {
                    // The list lacks the credentials of tables that stay behind.
                    if !own.is_rowid
                        && !known.contains(&*own.name)
                        && !self.plain.contains(&(table.index, column))
                        && self.model.secret(table, column).is_none()
                    {
                        unseen.insert((table.index, column));
                    }
                }
            }
            unseen
        })
    }

    /// Returns true if the operator has given a column a line under `[links]` that fits the schema.
    ///
    /// A draft writes such lines too, but only for columns without a foreign key, and it counts these as seen.
    fn is_decided(&self, table: &Table, column: usize) -> bool {
        let id = (table.index, column);
        let links = self.declared.link_lines(self.schema);
        let fits = links.get(&id).is_some_and(|line| {
            self.plain.contains(&id)
                || line
                    .to
                    .iter()
                    .all(|key| !self.schema.columns_named(key).is_empty())
        });
        fits && (self.unseen().contains(&id)
            || self.references(table, column).any(|one| one.is_constraint))
    }

    /// Iterates over the columns that refer to a table, and the unexplained keys whose own name or whose table's names it.
    fn referrers(&self, shared: &Table) -> impl Iterator<Item = ColumnId> {
        let first = self.model.first(shared).index;
        let references = self.map.references.iter();
        let declared = references
            .filter(|one| one.parents.iter().any(|key| key.table == shared.index))
            .filter_map(|one| Some((one.child.table, *one.child.columns.last()?)));
        let guesses = self.model.guesses.iter();
        let guessed = guesses.filter(move |one| one.parent == first);
        let unexplained = self.unseen().iter().copied().filter(|&(at, column)| {
            let table = &self.schema.tables[at];
            (is_named_after(short_name(table), shared)
                || is_named_after(&table.columns[column].name, shared))
                && purposes::looks_like_key(table, column)
                && !self.names_tenant(table, column)
                && self.parents(table, column).is_empty()
        });
        declared
            .chain(guessed.map(|one| one.child))
            .chain(unexplained)
    }

    /// Returns true if a reference can say whose the parent is. Otherwise the row only uses it, as an order uses a colour.
    fn may_assign(&self, table: &Table, column: usize, parent: &Table) -> bool {
        let name = &table.columns[column].name;
        let is_owner = |other: &String| {
            table.column(other).is_ok_and(|other| {
                let mut parents = self.parents(table, other).into_iter();
                self.names_tenant(table, other) || parents.any(|at| self.has_owners_as_rows(at))
            })
        };
        let keys = &table.description.keys;
        let is_once_per_owner = keys.unique.iter().chain([&keys.primary]).any(|key| {
            key.contains(name) && key.iter().all(|other| other == name || is_owner(other))
        });

        let is_grant = is_once_per_owner || is_named_after(short_name(table), parent);
        self.model.is_grant(table)
            || (is_grant && !purposes::is_annotation(table))
            || purposes::is_part(parent)
            || purposes::has_any(name, EXCLUSIVE)
    }

    /// Returns true if a reference is part of a way to an owner, of which the operator has not seen all columns.
    fn is_new_way(&self, table: &Table, reference: usize) -> bool {
        let start = (table.index, reference);
        self.reaches_owner(vec![(table.index, self.unseen().contains(&start))], start)
    }

    /// Returns true if a column of a shared table leads on to an owner, on a way of which the operator has not seen all columns.
    pub(super) fn leads_to_owner(&self, table: &Table, column: usize, is_new: bool) -> bool {
        let parents = self.parents(table, column).into_iter();
        self.reaches_owner(
            parents.map(|at| (at, is_new)).collect(),
            (table.index, column),
        )
    }

    /// Follows the references but `start` from some tables, each with true if the way to it is new.
    fn reaches_owner(&self, mut pending: Vec<(usize, bool)>, start: ColumnId) -> bool {
        let is_unseen = |table: &Table, column| self.unseen().contains(&(table.index, column));
        let mut visited = BTreeSet::new();

        while let Some((at, is_new)) = pending.pop() {
            if self.is_shared(at) || !visited.insert((at, is_new)) {
                continue;
            }
            let own = &self.schema.tables[at];
            let line = self.lines[at].map(|(_, line)| line);
            if let Some(line) = line.filter(|line| line.owner != Owner::Operator) {
                let names = line.column.iter().chain(&line.via);
                let mut columns = names.filter_map(|name| own.column(name).ok());
                if is_new || columns.any(|column| is_unseen(own, column)) {
                    return true;
                }
                continue;
            }
            if is_new && self.scope.is_own(at) {
                return true;
            }

            let others = (0..own.columns.len()).filter(|&other| (at, other) != start);
            for column in others {
                let is_new = is_new || is_unseen(own, column);
                let parents = self.parents(own, column);
                if is_new && self.names_owner(own, column, &parents) {
                    return true;
                }
                pending.extend(parents.into_iter().map(|parent| (parent, is_new)));
            }
        }
        false
    }

    /// Returns the line that follows from the column which has divided a table. Its rows without an owner stay for everybody.
    ///
    /// Returns `None` if only the values can tell.
    pub(crate) fn line_after_division(
        &self,
        table: &Table,
        name: &str,
        waiting: &Waiting,
    ) -> Option<OwnerLine> {
        let column = table.column(name).ok()?;
        let parent = self
            .references(table, column)
            .next()
            .map(|one| one.parents[0].table);
        let line = OwnerLine {
            missing: Some(Missing::BuiltIn),
            ..OwnerLine::default()
        };
        if parent.is_some_and(|at| waiting.tables.contains_key(&at) && self.is_shared(at)) {
            let via = vec![name.to_owned()];
            return Some(OwnerLine { via, ..line });
        }
        // The author of a row need not be its owner, and no line can select rows by their audience.
        if purposes::ends_with(name, &["by"]) || purposes::limits_audience(name) {
            return Some(Owner::Operator.into());
        }

        let has_default = table
            .described(column)
            .is_some_and(|own| own.default.is_some());
        let is_plain = !has_default && !table.columns[column].domain.is_required;
        let column = (is_plain && self.names_tenant(table, column)).then(|| name.to_owned());
        column.is_some().then_some(OwnerLine { column, ..line })
    }

    fn has_owners_as_rows(&self, table: usize) -> bool {
        self.holds_tenants(&self.schema.tables[table])
            || self.lines[table].is_some_and(|(_, line)| line.owner == Owner::Person)
    }
}

fn is_named_after(name: &str, table: &Table) -> bool {
    let noun = purposes::stems(short_name(table)).pop();
    noun.is_some_and(|noun| purposes::stems(name).contains(&noun))
}
