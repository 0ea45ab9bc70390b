//! Finds what a map leaves undecided, as after a migration, and keeps it out of the selection.

use std::{
    borrow::Cow,
    collections::{BTreeSet, HashSet},
};

use protocol::manifest::{SourceWarning, WarningKind};
use tables::{
    database::Scan,
    schema::{Schema, Table},
    values::{TypeKind, is_uuid},
};

use crate::{
    PrivacyError, Problem,
    input::{Input, Row},
    map::{Foreign, Map, NO_TABLE, Owner, ReferenceKind, ResolvedMap, Role},
    subset::{
        Request, Scope, nullable_columns,
        paths::{self, Path},
        scope::exclude,
        waiting::Waiting,
    },
};

/// Maximum number of unknown types to name for one column.
const TYPES_MAX: usize = 20;

/// Number of rows among which a tenant column has the key of a tenant.
const SAMPLE_LEN: u64 = 100;

pub(crate) const DRAFT_HINT: &str = "decide in the map; `souverain plan accept PLAN` proposes how, and so does `souverain export SOURCE --draft --map FILE`";

/// Table, or some types of its rows, that waits for a decision.
#[derive(Clone, Debug, serde::Serialize, serde::Deserialize)]
pub struct Undecided {
    pub table: usize,
    pub types: Vec<String>,
    pub problem: Problem,
}

impl Undecided {
    pub fn table(table: usize, problem: Problem) -> Self {
        Self {
            table,
            types: Vec::new(),
            problem,
        }
    }

    pub(super) fn no_owner(table: &Table) -> Problem {
        Problem::new(
            format!("the map gives the table {} no owner", table.name()),
            DRAFT_HINT,
        )
    }
}

impl Scope {
    /// Returns the map with the waiting tables as the operator's, so that tenants get at most the keys that their rows need.
    pub(in crate::subset) fn hold_back<'m>(
        &mut self,
        schema: &Schema,
        declared: &'m Map,
        map: &mut ResolvedMap,
        waiting: &Waiting,
    ) -> Cow<'m, Map> {
        let mut declared = Cow::Borrowed(declared);
        for (&at, doubt) in &waiting.tables {
            let table = &schema.tables[at];
            let lines = declared.to_mut().owners.get_or_insert_default();
            lines.retain(|name, _| schema.named(name).iter().all(|own| own.index != at));
            lines.insert(table.name().to_owned(), Owner::Operator.into());
            map.roles[at] = Role::Ordinary;
            self.undecided
                .push(Undecided::table(at, doubt.problem(table)));
        }
        declared
    }

    /// Excludes the tables of which a tenant gets no rows. Fails if anything is undecided, unless the request allows that.
    pub(in crate::subset) fn decide(
        &mut self,
        input: &mut Input<'_>,
        schema: &Schema,
        map: &mut ResolvedMap,
        request: &Request,
        waiting: &Waiting,
    ) -> Result<(), PrivacyError> {
        let declared = &request.map;
        self.cautions.extend(declared.drift(schema).note());
        if !request.skips_unlinked_tables {
            self.find_new_types(input, schema, map, declared)?;
            self.find_cycles(schema, map);
            self.find_wrong_columns(input, schema, map)?;
        }

        // A link in a waiting column brings in no parent.
        map.references.retain(|one| {
            let waits = |&column: &usize| waiting.columns.contains_key(&(one.child.table, column));
            one.is_owned || !one.child.columns.iter().any(waits)
        });
        self.exclude_unneeded(schema, map);
        self.choose_withheld(schema, map, request, waiting)?;

        if request.skips_unlinked_tables {
            self.unlinked
                .extend(self.undecided.iter().map(|one| one.table));
        } else if !declared.is_lenient {
            PrivacyError::check(self.open_decisions())?;
        }
        Ok(())
    }

    pub(crate) fn open_decisions(&self) -> Vec<Problem> {
        let of_tables = self.undecided.iter().map(|one| &one.problem);
        let mut all: Vec<Problem> = of_tables.chain(&self.open).cloned().collect();
        // The partitions of a table have the same.
        let mut texts = HashSet::new();
        all.retain(|one| texts.insert(one.what.clone()));
        all
    }

    pub(crate) fn undecided_warnings(&self) -> Vec<SourceWarning> {
        let text =
            |one: &Problem| format!("{}, so tenants do not get its data; {}", one.what, one.hint);
        let texts = BTreeSet::from_iter(self.open_decisions().iter().map(text));
        texts
            .into_iter()
            .map(|text| WarningKind::Undecided.with(text))
            .collect()
    }

    /// Finds the tables of tenants' rows that only own each other.
    fn find_cycles(&mut self, schema: &Schema, map: &ResolvedMap) {
        let paths = paths::trace(map, self);
        let owning =
            Vec::from_iter(map.references.iter().filter(|one| {
                one.is_owned && !paths[one.child.table].is_some_and(Path::has_owners)
            }));
        let mut left = BTreeSet::from_iter(owning.iter().map(|one| one.child.table));
        while let Some(exit) = owning
            .iter()
            .find(|one| left.contains(&one.child.table) && !left.contains(&one.parents[0].table))
        {
            left.remove(&exit.child.table);
        }
        let names = Vec::from_iter(left.iter().map(|&at| schema.tables[at].name())).join(", ");
        let problem = Problem::new(
            format!("the owners of {names} lead only to each other"),
            "give one of these tables a line that leads to the tenant",
        );
        self.undecided.extend(
            left.into_iter()
                .map(|at| Undecided::table(at, problem.clone())),
        );
    }

    /// Finds each `column` with names, although the tenants have numbers or UUIDs. Its rows would seem to be those of others.
    fn find_wrong_columns(
        &mut self,
        input: &mut Input<'_>,
        schema: &Schema,
        map: &ResolvedMap,
    ) -> Result<(), PrivacyError> {
        for reference in map
            .references
            .iter()
            .filter(|one| one.kind == ReferenceKind::TenantColumn && one.path.is_none())
        {
            let table = &schema.tables[reference.child.table];
            let column = reference.child.columns[0];
            let key =
                &schema.tables[reference.key().table].columns[reference.key().columns[0]].domain;
            if !table.columns[column].domain.is_declared_text()
                || !(key.is_number() || (key.is_strict && key.kind == TypeKind::Uuid))
            {
                continue;
            }
            let scan = Scan {
                table: table.index,
                columns: Some(&[column]),
                limit: Some(SAMPLE_LEN),
            };
            let mut fields = Vec::new();
            let mut has_keys = None;
            input.lines(scan, |number, line| {
                let text = self
                    .tenant_in(Row::split(table, number, line, &mut fields)?, column)?
                    .filter(|text| !text.is_empty());
                has_keys = has_keys.max(text.map(|text| {
                    is_uuid(&text.to_lowercase()) || text.trim().parse::<f64>().is_ok()
                }));
                Ok(())
            })?;
            if has_keys == Some(false) {
                let problem = Problem::new(
                    format!("{} has no keys of tenants", table.label(column)),
                    "for another column of the tenants, such as a slug, write `via` with a line under [links]",
                );
                self.undecided.push(Undecided::table(table.index, problem));
            }
        }
        Ok(())
    }

    /// Reads the types of each polymorphic pair that decides on an owner.
    fn find_new_types(
        &mut self,
        input: &mut Input<'_>,
        schema: &Schema,
        map: &ResolvedMap,
        declared: &Map,
    ) -> Result<(), PrivacyError> {
        let links = declared.link_lines(schema);
        let by_child = map.by_child();
        let rules = self.rules.iter().flat_map(|rules| rules.iter().enumerate());
        let via = rules.flat_map(|(table, rule)| {
            rule.owner_columns
                .iter()
                .map(move |&column| (table, column))
        });
        let parts = map
            .references
            .iter()
            .filter(|one| one.kind == ReferenceKind::Part);
        let pointers =
            BTreeSet::from_iter(parts.map(|one| (one.parents[0].table, one.parents[0].columns[0])));
        for (at, key) in BTreeSet::from_iter(
            via.chain(pointers.iter().copied())
                .filter(|id| map.roles[id.0] != Role::Excluded),
        ) {
            let table = &schema.tables[at];
            let link = links.get(&(at, key));
            let own = by_child[at].iter().map(|&index| &map.references[index]);
            let conditions = Vec::from_iter(
                own.filter(|one| one.child.columns == [key])
                    .filter_map(|one| one.when.first()),
            );
            let named = link.and_then(|link| link.type_column.as_ref());
            let column = match (named.map(|name| table.column(name)), conditions.first()) {
                (Some(Ok(column)), _) | (None, Some(&&(column, _))) => column,
                (Some(Err(unknown)), _) => {
                    self.undecided.push(Undecided::table(at, unknown.into()));
                    continue;
                }
                (None, None) => continue,
            };
            let domain = &table.columns[column].domain;
            let known = link
                .into_iter()
                .flat_map(|link| &link.types)
                .filter_map(|(value, to)| (to == NO_TABLE).then_some(value))
                .chain(conditions.iter().map(|(_, value)| value));
            let known: HashSet<String> = known
                .map(|value| domain.canonical(value).into_owned())
                .collect();
            let mut types = BTreeSet::new();
            // A row that names its tenant needs no other owner.
            let named = self.columns.by_table[at].filter(|_| !pointers.contains(&(at, key)));
            input.rows(
                table,
                &Vec::from_iter([key, column].into_iter().chain(named)),
                |row| {
                    if named
                        .map(|column| row.value(column))
                        .transpose()?
                        .flatten()
                        .is_some()
                    {
                        return Ok(());
                    }
                    if let (Some(_), Some(value)) = (row.value(key)?, row.value(column)?)
                        && !value.text.is_empty()
                        && types.len() < TYPES_MAX
                        && !known.contains(&*domain.canonical(&value.text))
                    {
                        types.insert(format!("{:.200}", value.text));
                    }
                    Ok(())
                },
            )?;
            if !types.is_empty() {
                let types = Vec::from_iter(types);
                let what = format!(
                    "the link {} has no table for the type {}",
                    table.label(key),
                    types.join(", ")
                );
                self.undecided.push(Undecided {
                    table: at,
                    types,
                    problem: Problem::new(what, DRAFT_HINT),
                });
            }
        }
        Ok(())
    }

    /// Excludes each table without rows of tenants, unless the map lists its columns, or a foreign key needs its keys.
    fn exclude_unneeded(&mut self, schema: &Schema, map: &mut ResolvedMap) {
        let Some(rules) = self.rules.clone() else {
            return;
        };
        let is_hidden = |at: &usize| {
            self.is_own(*at) && !matches!(rules[*at].owner, Some(Owner::Tenant | Owner::Everybody))
        };
        exclude(map, (0..rules.len()).filter(is_hidden));
        let paths = paths::trace(map, self);
        let mut is_needed = Vec::from_iter(
            paths
                .iter()
                .map(|path| path.is_some_and(|path| path.has_owners() || path == Path::Whole)),
        );
        let mut pending = Vec::from_iter((0..rules.len()).filter(|&at| is_needed[at]));
        for at in (0..rules.len()).filter(|&at| !is_needed[at]) {
            let reason = match rules[at].owner {
                _ if map.roles[at] == Role::Excluded => continue,
                Some(Owner::Person) => "of persons",
                Some(Owner::Tenant) => "its owner leads to no tenant",
                Some(_) => "of the operator",
                None => "undecided",
            };
            self.reasons.insert(at, reason.to_owned());
        }
        let by_child = map.by_child();
        let keys = map.key_columns();
        while let Some(at) = pending.pop() {
            let own = by_child[at].iter().map(|&index| &map.references[index]);
            for link in own.filter(|one| one.kind != ReferenceKind::Part) {
                let is_fixed = link.is_constraint
                    && nullable_columns(schema, &keys, self.columns.by_table[at], link).is_none();
                for parent in link.parents.iter().map(|key| key.table) {
                    let is_wanted = is_fixed
                        || rules[parent].listed.is_some()
                        || link.foreign == Some(Foreign::Key);
                    if is_wanted && !std::mem::replace(&mut is_needed[parent], true) {
                        pending.push(parent);
                    }
                }
            }
        }
        exclude(map, (0..rules.len()).filter(|&at| !is_needed[at]));
    }
}
