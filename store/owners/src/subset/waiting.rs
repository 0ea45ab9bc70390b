//! Finds the tables and columns that wait for a decision: those that are new, or whose meaning has changed.

use std::{
    cell::OnceCell,
    collections::{BTreeMap, BTreeSet},
};

use tables::schema::{ConstraintKind, Schema, Table};

use super::{
    Scope,
    columns::ColumnId,
    doubts::{ColumnDoubt, TableDoubt},
    moves::Move,
};
use crate::{
    PrivacyError,
    input::Input,
    map::{
        Map, New, Owner, OwnerLine, Reference, ResolvedMap, Role, is_similar,
        seen::{self, Sign},
    },
    model::{Model, constants::has_secret_default, names::short_name, purposes},
};

#[derive(Debug, Default)]
pub(crate) struct Waiting {
    pub tables: BTreeMap<usize, TableDoubt>,
    pub columns: BTreeMap<ColumnId, ColumnDoubt>,
    /// All signs that the database shows for each shared table, also through its parents.
    pub signs: BTreeMap<usize, BTreeSet<Sign>>,
}

impl Waiting {
    /// Lets a table wait as a whole.
    pub(super) fn hold(&mut self, table: usize, doubt: TableDoubt) {
        self.columns.retain(|id, _| id.0 != table);
        self.tables.insert(table, doubt);
    }
}

/// Comparison of a schema with its map.
pub(crate) struct Review<'a> {
    pub(super) schema: &'a Schema,
    pub(super) model: &'a Model<'a>,
    pub(super) declared: &'a Map,
    pub(super) map: &'a ResolvedMap,
    pub(super) scope: &'a Scope,
    pub(super) lines: Vec<Option<(&'a str, &'a OwnerLine)>>,
    by_child: Vec<Vec<usize>>,
    /// Columns that the map names, and so decides on.
    named: BTreeSet<ColumnId>,
    /// Columns that the map calls no reference.
    pub(super) plain: BTreeSet<ColumnId>,
    pub(super) unseen: OnceCell<BTreeSet<ColumnId>>,
    /// Entries of `withhold` and `secret` that name no column.
    gone: Vec<&'a str>,
}

impl<'a> Review<'a> {
    pub(crate) fn new(
        schema: &'a Schema,
        model: &'a Model<'a>,
        declared: &'a Map,
        map: &'a ResolvedMap,
        scope: &'a Scope,
    ) -> Self {
        let mut named = BTreeSet::new();
        let mut gone = Vec::new();
        for (names, hides) in [
            (&declared.withhold, true),
            (&declared.secret, true),
            (&declared.not_secret, false),
        ] {
            for name in names {
                let columns = schema.columns_named(name);
                gone.extend((hides && columns.is_empty()).then_some(name.as_str()));
                named.extend(columns.iter().map(|(table, column)| (table.index, *column)));
            }
        }

        let lines = declared.owner_lines(schema);
        for (table, line) in schema.tables.iter().zip(&lines) {
            let Some((_, line)) = line else { continue };
            let names = line.column.iter().chain(&line.via);
            let columns = names
                .chain(line.columns.iter().flatten())
                .filter_map(|name| table.column(name).ok());
            named.extend(columns.map(|column| (table.index, column)));
        }

        Self {
            schema,
            model,
            declared,
            map,
            scope,
            lines,
            by_child: map.by_child(),
            named,
            plain: declared.plain_columns(schema),
            unseen: OnceCell::new(),
            gone,
        }
    }

    pub(crate) fn waiting(&self, input: &mut Input<'_>) -> Result<Waiting, PrivacyError> {
        let new_types = self.new_types(input)?;
        let mut waiting = Waiting::default();
        for table in self
            .schema
            .user_tables()
            .filter(|table| self.may_leave(table))
        {
            let doubts = self.shared_doubts(input, table, &new_types)?;
            let signs = doubts.iter().filter_map(TableDoubt::sign).cloned();
            waiting.signs.insert(table.index, signs.collect());

            let strongest = doubts.into_iter().min_by_key(|doubt| !doubt.names_owners());
            if let Some(doubt) = strongest.or_else(|| self.table_doubt(table)) {
                waiting.tables.insert(table.index, doubt);
                continue;
            }

            for column in 0..table.columns.len() {
                let doubt = self.column_doubt(table, column);
                waiting
                    .columns
                    .extend(doubt.map(|doubt| ((table.index, column), doubt)));
            }
        }

        self.hold_children(&mut waiting);
        self.inherit_signs(&mut waiting);
        self.hold_for_earlier_signs(&mut waiting);
        self.hold_children(&mut waiting);

        for (at, column) in self.needed(&waiting) {
            let name = self.schema.tables[at].columns[column].name.clone();
            waiting.hold(at, TableDoubt::Needs(name));
        }
        Ok(waiting)
    }

    /// Returns the name of a table in a map that serves each tenant.
    pub(crate) fn name(&self, table: &Table) -> String {
        self.scope.name_in_map(self.schema, table)
    }

    /// Returns true if the map has the name of a table, and not only a pattern for it.
    pub(crate) fn is_named(&self, table: &Table) -> bool {
        let own = self.name(table);
        let is_own = |name: &str| {
            let named = self.schema.named(name);
            name == own || named.iter().any(|other| other.index == table.index)
        };
        if self.map.roles[table.index] == Role::Shared {
            let mut names = self.declared.shared.iter().chain(&self.declared.framework);
            return names.any(|name| is_own(name));
        }
        self.lines[table.index].is_some_and(|(name, _)| is_own(name))
    }

    /// Returns true if the map has the name of a column.
    pub(crate) fn names(&self, table: &Table, column: usize) -> bool {
        self.named.contains(&(table.index, column))
    }

    /// Returns true if a new table may be the operator's or a person's, or has rows of single tenants although all would get them.
    pub(crate) fn is_delicate(&self, table: &Table) -> bool {
        purposes::is_operators(table)
            || purposes::is_private(table)
            || self.resembles_hidden(table)
            || (self.is_shared(table.index) && !self.new_ways(table, &[]).is_empty())
    }

    /// Returns the reason why a column of a table that leaves must wait.
    pub(crate) fn column_doubt(&self, table: &Table, column: usize) -> Option<ColumnDoubt> {
        let own = &table.columns[column];
        if own.is_rowid || self.names(table, column) {
            return None;
        }

        let known = self.known(table);
        let is_seen = known.map(|known| known.iter().any(|one| seen::parts(one).0 == own.name));
        let is_suspect = |name: &&str| {
            let (home, old) = name.rsplit_once('.').unwrap_or_default();
            let tables = self.schema.matching(home);
            if tables.iter().any(|other| other.index == table.index) {
                let was_seen =
                    known.is_some_and(|all| all.iter().any(|one| seen::parts(one).0 == old));
                let is_typo = !was_seen && strsim::damerau_levenshtein(old, &own.name) == 1;
                return is_seen != Some(true) || is_typo || is_similar(old, &own.name);
            }
            // A dropped table would still have its line, and a dropped column would have been seen.
            let is_wrong = match tables.first().and_then(|other| self.known(other)) {
                Some(known) => known.iter().all(|one| seen::parts(one).0 != old),
                None => tables.is_empty() && self.declared.line(home).is_none(),
            };
            old == own.name && (is_seen != Some(true) || is_wrong)
        };
        if let Some(name) = self.gone.iter().copied().find(is_suspect)
            && (is_seen == Some(false) || !self.is_link(table, column))
        {
            return Some(ColumnDoubt::Successor(name.to_owned()));
        }

        let place = known.and_then(|known| Move::of(table, column, known));
        let mut hidden = self.declared.withhold.iter().chain(&self.declared.secret);
        let was_here = |name: &&String| {
            let (home, old) = name.rsplit_once('.').unwrap_or_default();
            place.as_ref().is_some_and(|place| place.may_be(old))
                && self
                    .schema
                    .matching(home)
                    .iter()
                    .any(|own| own.index == table.index)
        };
        if let Some(name) = hidden.find(was_here) {
            return Some(ColumnDoubt::Successor(name.clone()));
        }

        match is_seen {
            Some(true) => None,
            // The secrets of shared rows are blank anyway.
            None if self.is_shared(table.index) => None,
            // The key that a column refers to shows if it is a credential.
            _ if (self.model.secret(table, column).is_some()
                || has_secret_default(table, column))
                && self.references(table, column).next().is_none() =>
            {
                Some(ColumnDoubt::Credential)
            }
            None => None,
            _ if purposes::is_operators_column(table, column) => Some(ColumnDoubt::Note),
            _ => (self.declared.new == New::Wait).then_some(ColumnDoubt::New),
        }
    }

    /// Returns true if a new table has the columns of one that tenants do not get, and so may be that one under another name.
    pub(crate) fn resembles_hidden(&self, table: &Table) -> bool {
        let Some(seen) = self.declared.seen.as_ref() else {
            return false;
        };
        let is_plain = |&column: &usize| {
            !table.columns[column].is_rowid && self.model.secret(table, column).is_none()
        };
        let plain: Vec<usize> = (0..table.columns.len()).filter(is_plain).collect();
        let is_twin = |(name, entries): (&String, &Vec<String>)| {
            let mut columns = entries.iter().map(|one| table.column(seen::parts(one).0));
            entries.len() >= plain.len()
                && columns.all(|column| column.is_ok())
                && (self.schema.named(name).iter())
                    .any(|own| self.has_line(own) && !self.may_leave(own))
        };
        self.known(table).is_none() && seen.tables.iter().any(is_twin)
    }

    /// Returns true if a tenant can get whole rows of a table, or the map does not say.
    pub(crate) fn may_leave(&self, table: &Table) -> bool {
        let at = table.index;
        match (self.map.roles[at], self.lines[at]) {
            (Role::Excluded, _) => false,
            (Role::Shared, _) => true,
            (_, Some((_, line))) => line.gives_whole_rows(),
            // The tenant uses its own table of that name.
            (_, None) => self.scope.is_own(at) || !self.has_own_twin(table),
        }
    }

    pub(crate) fn has_line(&self, table: &Table) -> bool {
        let at = table.index;
        self.lines[at].is_some() || self.map.roles[at] != Role::Ordinary || self.scope.is_own(at)
    }

    /// Returns the entries of the columns that the operator has seen, or `None` if the table is not on that list.
    pub(crate) fn known(&self, table: &Table) -> Option<&'a [String]> {
        let seen = self.declared.seen.as_ref()?;
        seen.tables.get(&self.name(table)).map(Vec::as_slice)
    }

    fn table_doubt(&self, table: &Table) -> Option<TableDoubt> {
        let delivers_new = self.declared.new == New::Deliver;
        if self.holds_tenants(table) {
            return None;
        }
        if !self.has_line(table) {
            return (!delivers_new || self.resembles_hidden(table)).then_some(TableDoubt::NoLine);
        }

        let is_new =
            self.declared.seen.is_some() && self.known(table).is_none() && !self.is_named(table);
        let is_clear = || delivers_new && !self.is_shared(table.index) && !self.is_delicate(table);
        (is_new && !is_clear()).then_some(TableDoubt::New)
    }

    /// Returns the columns of a shared table that can lead to an owner, and did not when it had the `known` entries.
    pub(super) fn new_ways(&self, table: &Table, known: &[String]) -> Vec<usize> {
        let is_way = |&column: &usize| {
            let mut ways = self.references(table, column);
            let own = &table.columns[column].name;
            if self.plain.contains(&(table.index, column)) || purposes::names_editor(own) {
                return false;
            }
            if let Some(entry) = known.iter().find(|entry| seen::parts(entry).0 == own) {
                let was_common = seen::leads_to_everybody(entry);
                let has_changed = ways.any(|way| {
                    (was_common || (way.is_constraint && seen::lacks_parent(entry)))
                        && !self.is_shared(way.parents[0].table)
                });
                return has_changed || self.leads_to_owner(table, column, false);
            }

            purposes::limits_audience(own)
                || self.leads_to_owner(table, column, true)
                || self.names_owner(table, column, &self.parents(table, column))
        };
        (0..table.columns.len()).filter(is_way).collect()
    }

    fn hold_children(&self, waiting: &mut Waiting) {
        while let Some((at, doubt)) = self.child_of_divided(waiting) {
            waiting.hold(at, doubt);
        }
    }

    /// Returns a shared table that refers to one whose rows can now have owners, and the doubt that follows from that.
    fn child_of_divided(&self, waiting: &Waiting) -> Option<(usize, TableDoubt)> {
        if waiting.tables.is_empty() {
            return None;
        }

        let is_open = |table: &&Table| {
            let doubt = waiting.tables.get(&table.index);
            self.is_shared(table.index) && matches!(doubt, None | Some(TableDoubt::New))
        };
        let mut inherited = Vec::new();
        for table in self.schema.user_tables().filter(is_open) {
            let links = (0..table.columns.len())
                .filter(|&column| !self.plain.contains(&(table.index, column)));
            for column in links {
                let parents = self.parents(table, column).into_iter();
                let doubts = parents.filter_map(|parent| waiting.tables.get(&parent));
                let doubts = doubts.filter_map(|one| one.of_child(&table.columns[column].name));
                inherited.extend(doubts.map(|doubt| (table.index, doubt)));
            }
        }
        // An owner goes first, because accepting a filled column changes no line.
        inherited
            .into_iter()
            .min_by_key(|(_, doubt)| !doubt.names_owners())
    }

    /// Returns the tables that a column refers to, by a declaration or by its name.
    pub(super) fn parents(&self, table: &Table, column: usize) -> Vec<usize> {
        let child = (self.model.first(table).index, column);
        let guessed = self.model.guesses.iter().filter(|one| one.child == child);
        let declared = self.references(table, column);
        declared
            .map(|way| way.parents[0].table)
            .chain(guessed.map(|one| one.parent))
            .collect()
    }

    /// Returns true if a column can name an owner in another way than through its `parents`.
    pub(super) fn names_owner(&self, table: &Table, column: usize, parents: &[usize]) -> bool {
        let is_unexplained = parents.is_empty() && !self.plain.contains(&(table.index, column));
        (is_unexplained && self.model.may_name_owner(table, column))
            || (self.model.pairs).contains_key(&(self.model.first(table).index, column))
            || self.names_tenant(table, column)
    }

    /// Returns true if a column has the name of a tenant column.
    pub(super) fn names_tenant(&self, table: &Table, column: usize) -> bool {
        let mut lines = self.lines.iter().flatten();
        table.primary != [column]
            && lines.any(|(_, line)| line.column.as_ref() == Some(&table.columns[column].name))
    }

    /// Returns the waiting columns without which a copy would not load, or its rows would have no owner.
    fn needed(&self, waiting: &Waiting) -> Vec<ColumnId> {
        let waits = |table: usize, column: usize| waiting.columns.contains_key(&(table, column));
        let stays = |reference: &Reference| {
            let child = &reference.child;
            waiting.tables.contains_key(&child.table)
                || !self.may_leave(&self.schema.tables[child.table])
                || child.columns.iter().any(|&own| waits(child.table, own))
        };
        let is_needed = |&(at, column): &ColumnId| {
            let table = &self.schema.tables[at];
            let via = self.lines[at].into_iter().flat_map(|(_, line)| &line.via);
            let via: Vec<usize> = via.filter_map(|name| table.column(name).ok()).collect();
            let is_referred = self.map.references.iter().any(|one| {
                let mut keys = one.parents.iter();
                !stays(one) && keys.any(|key| key.table == at && key.columns.contains(&column))
            });
            let decides = self
                .references(table, column)
                .any(|one| via.iter().any(|own| one.child.columns.contains(own)));

            is_referred || decides || is_structural(self.schema, table, column)
        };
        let columns = waiting.columns.keys().copied().filter(is_needed);
        // Nobody gets anything without the table of tenants, so its column gets a placeholder instead.
        columns
            .filter(|(at, _)| !self.holds_tenants(&self.schema.tables[*at]))
            .collect()
    }

    pub(super) fn references(
        &self,
        table: &Table,
        column: usize,
    ) -> impl Iterator<Item = &Reference> {
        let own = self.by_child[table.index].iter();
        own.map(|&index| &self.map.references[index])
            .filter(move |one| one.child.columns.contains(&column))
    }

    pub(super) fn is_link(&self, table: &Table, column: usize) -> bool {
        table.primary.contains(&column) || self.references(table, column).next().is_some()
    }

    pub(crate) fn is_shared(&self, table: usize) -> bool {
        match self.map.roles[table] {
            Role::Ordinary => self.lines[table].is_some_and(|one| one.1.owner == Owner::Everybody),
            role => role == Role::Shared,
        }
    }

    pub(super) fn holds_tenants(&self, table: &Table) -> bool {
        let asked = self.scope.tenant.as_ref().map(|tenant| &tenant.column);
        let key = self.declared.tenant.as_ref().or(asked);
        let name = key.and_then(|key| key.rsplit_once('.'));
        let tables = name.map(|(name, _)| self.schema.named(name));
        tables.iter().flatten().any(|own| own.index == table.index)
    }

    fn has_own_twin(&self, table: &Table) -> bool {
        self.scope.own_schema.as_ref().is_some_and(|own| {
            let twin = format!("{own}.{}", short_name(table));
            !self.schema.named(&twin).is_empty()
        })
    }
}

/// Returns true if a table cannot be declared without a column.
pub(crate) fn is_structural(schema: &Schema, table: &Table, column: usize) -> bool {
    let mut inheritance = schema.inherits.iter();
    let mut constraints = schema.constraints(table);

    table.primary.contains(&column)
        || table
            .described(column)
            .is_some_and(|own| own.identity.is_some())
        || inheritance.any(|(child, parents)| {
            child == table.own_name() || parents.iter().any(|own| own == table.own_name())
        })
        || constraints.any(|one| {
            matches!(one.kind, ConstraintKind::Partitioning)
                && schema.mentioned(table, &one.expression).contains(&column)
        })
}
